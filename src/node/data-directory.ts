import { randomUUID } from 'node:crypto';
import { readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { RaftError, toRaftError } from '../lib/errors.ts';
import { getSystemErrorCode, isPermissionModelError } from '../lib/fs-errors.ts';
import { APPEND_BYTES_MAX, APPEND_ENTRIES_MAX, SMALL_BODY_BYTES_MAX } from '../lib/limits.ts';
import { decodeIdentity, type NodeIdentity } from '../logfmt/identity.ts';
import { findLogOwner } from '../machines/defined/protocol.ts';
import type { NodeId } from '../raft/model/brands.ts';
import type { PeerAddress } from '../raft/model/configuration.ts';
import { decodePayload } from '../raft/model/entry.ts';
import {
  describeMismatch,
  isDefinedName,
  suggestMachine,
  UNNAMED_MACHINE,
  WrongMachineError,
} from '../raft/model/machine-name.ts';
import type { OpenedStore } from '../raft/ports.ts';
import { createSystemProcessTable } from '../raft/processes.ts';
import type { Disk } from '../raft/storage/disk.ts';
import { requireInitializable } from '../raft/storage/identity.ts';
import { LOG_DIRECTORY, NODE_FILE, STAGING_DIRECTORY, STATE_FILE } from '../raft/storage/layout.ts';
import { acquireLock, type HeldLock } from '../raft/storage/lock.ts';
import { NodeDisk } from '../raft/storage/node-disk.ts';
import { openStorage } from '../raft/storage/open-storage.ts';
import { finishReplacement } from '../raft/storage/replace-files.ts';
import { readSmallFile } from '../raft/storage/small-file.ts';
import { checkClusterId, deriveClusterId } from './cluster-id.ts';

/** The placeholder URL in `node.json` for a peer in the same process. */
const IN_PROCESS_URL = 'local:';

export interface DataDirectoryOptions {
  readonly disk: Disk;
  /** The path of the directory, as the user gave it. */
  readonly directory: string;
  readonly id: NodeId;
  readonly name: string;
  /** The cluster id. If undefined, a new directory derives it from the initial configuration. */
  readonly clusterId: string | undefined;
  /** What to do with an empty directory. Pass `refuse` if the node has run before: empty then means data loss. */
  readonly blankDirectory: 'initialize' | 'refuse';
  /** The store retains this lock until it closes. Not needed if the directory is only being initialized. */
  readonly lock?: HeldLock | undefined;
  /** Whether the caller fills the new directory with the data of an earlier cluster. */
  readonly isRestored?: boolean;
  /** Set only for a joining node: fetches the id of the cluster to join. Called only if there is no `node.json`. */
  readonly findCluster?: (() => Promise<string>) | undefined;
}

/** Creates the directory if it is missing. Errors: `not-permitted`, `cannot-create`. */
export async function openDataDisk(directory: string): Promise<NodeDisk> {
  try {
    return await NodeDisk.create(directory);
  } catch (error) {
    const { code, message, cause } = toRaftError(error);
    // Another directory would not help.
    if (isPermissionModelError(cause)) throw error;
    throw new RaftError(
      code === 'not-permitted' ? code : 'cannot-create',
      `Could not create the data directory: ${message}`,
      {
        cause: error,
        suggestions: [
          ...(code === 'disk-full' ? ['Free up space (df -h) or inodes (df -i).'] : []),
          'Choose a directory that you can write to: --data-dir DIR',
        ],
      },
    );
  }
}

/**
 * Creates and locks a node's directory, unless this process holds `heldLock`. Then finishes an interrupted replacement
 * of its files, and returns it as `finished`. Errors: also those of `acquireLock`, and disk errors.
 */
export async function lockDataDirectory(directory: string, id: string, heldLock?: HeldLock) {
  const disk = await openDataDisk(directory);
  const lock = heldLock ?? (await acquireLock(directory, createSystemProcessTable(), { id }));
  try {
    return { disk, lock, finished: await finishReplacement(disk) };
  } catch (error) {
    if (heldLock === undefined) await lock.release();
    throw error;
  }
}

/**
 * Opens the storage in a node's data directory. If `members` is undefined, uses the members that the directory was
 * created with. Errors: those of `openStorage`, and `usage` for an invalid cluster id.
 */
export async function openDataDirectory(
  options: DataDirectoryOptions,
  members: readonly PeerAddress[] | undefined,
): Promise<OpenedStore> {
  const { disk, directory, id, name, blankDirectory, isRestored, lock } = options;
  // The cluster id is sent in a header of every message, so it must be valid there.
  if (options.clusterId !== undefined) checkClusterId(options.clusterId);
  const isNew = (await readSmallFile(disk, NODE_FILE, SMALL_BODY_BYTES_MAX)) === undefined;
  const isJoining = options.findCluster !== undefined && isNew;
  const peers = members?.map((member) => ({ id: member.id, url: member.url ?? IN_PROCESS_URL }));
  // The incarnation is the random id of a data directory. An existing directory keeps the one that it has.
  const expected = { id, name, incarnation: randomUUID(), isJoining, isRestored, peers };
  // If the peers are down, their error would hide the damage.
  if (isJoining) await requireInitializable(disk, { directory, identity: expected, blankDirectory });
  // Derive the cluster id only for a new directory. After a recovery, the stored id differs from the derived one.
  const clusterId = isJoining
    ? await options.findCluster?.()
    : (options.clusterId ?? (isNew && members !== undefined ? deriveClusterId(members) : undefined));
  const { identity, ...opened } = await openStorage(disk, {
    directory,
    identity: { ...expected, clusterId },
    blankDirectory,
    lock,
  });
  const storedMembers = identity.peers.map((peer) => ({
    id: peer.id,
    url: peer.url === IN_PROCESS_URL ? undefined : peer.url,
  }));
  return { ...opened, self: identity, members: storedMembers };
}

/** True for a missing directory too, but not for one that cannot be read. */
export function hasNoNodeFiles(dataDir: string): Promise<boolean> {
  const isNodeFile = (name: string) => name === LOG_DIRECTORY || name === STATE_FILE || name === NODE_FILE;
  const isMissing = (error: unknown) => getSystemErrorCode(error) === 'ENOENT';
  return readdir(dataDir).then((names) => !names.some(isNodeFile), isMissing);
}

/** Reads the identity from a data directory. Returns undefined if `node.json` is missing or damaged. */
export async function readNodeIdentity(dataDir: string): Promise<NodeIdentity | undefined> {
  const bytes = await readFile(join(dataDir, NODE_FILE)).catch(() => undefined);
  const identity = bytes === undefined ? undefined : decodeIdentity(bytes);
  return identity?.type === 'value' ? identity.value : undefined;
}

/** Like `readNodeIdentity`, for a node that is about to start, and may first finish a replacement of its files. */
export async function readStartingIdentity(dataDir: string): Promise<NodeIdentity | undefined> {
  return (await readNodeIdentity(dataDir)) ?? (await readNodeIdentity(join(dataDir, STAGING_DIRECTORY)));
}

/**
 * Throws `configuration` if `machine` did not write the log. Only a `defineMachine` machine names itself in the log,
 * so two other machines cannot be told apart. Needed only without saved settings. A snapshot is checked when it loads.
 */
export async function requireLogMatchesMachine({ store, recovered }: OpenedStore, machine: string): Promise<void> {
  if (recovered.snapshot !== undefined || recovered.lastIndex === 0) return;
  const entries = await store.read(store.firstIndex(), APPEND_BYTES_MAX, APPEND_ENTRIES_MAX);
  const firstCommand = entries
    .map(({ command }) => decodePayload(command))
    .find((payload) => payload.kind === 'command' || payload.kind === 'session');
  if (firstCommand === undefined) return;
  const owner = findLogOwner(firstCommand.command) ?? UNNAMED_MACHINE;
  if (owner === machine || (owner === UNNAMED_MACHINE && !isDefinedName(machine))) return;
  throw new WrongMachineError(
    `The log of this node was written ${describeMismatch(owner, machine, 'for')}.`,
    suggestMachine(owner),
  );
}
