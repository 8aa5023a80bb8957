import { randomUUID } from 'node:crypto';
import { requirePresent } from '../../lib/assert.ts';
import { createOtherVersionError, RaftError, toRaftError } from '../../lib/errors.ts';
import { quoteShellArg } from '../../lib/text/quote.ts';
import { crc32 } from '../../logfmt/crc.ts';
import { decodeIdentity } from '../../logfmt/identity.ts';
import { decodeCheckedJson, encodeCheckedJson } from '../../logfmt/json-file.ts';
import { buildRestoredState } from '../../machines/kv/kv-snapshot.ts';
import { openDataDirectory, openDataDisk } from '../../node/data-directory.ts';
import { INDEX_ZERO, logIndex } from '../../raft/model/brands.ts';
import { createConfiguration, type PeerAddress } from '../../raft/model/configuration.ts';
import { LEVEL_MAX } from '../../raft/model/level.ts';
import type { Snapshot } from '../../raft/model/snapshot.ts';
import { createSystemProcessTable } from '../../raft/processes.ts';
import type { Disk } from '../../raft/storage/disk.ts';
import { ROOT_DIRECTORY } from '../../raft/storage/disk-path.ts';
import { NODE_FILE, RESTORE_FILE, STAGING_DIRECTORY } from '../../raft/storage/layout.ts';
import { acquireLock, type HeldLock } from '../../raft/storage/lock.ts';
import { findFate } from '../../raft/storage/own-files.ts';
import { findPendingReplacement, isBlankName } from '../../raft/storage/pending-replacement.ts';
import { createStaging, finishReplacement, replaceNodeFiles } from '../../raft/storage/replace-files.ts';
import { readIfIntact, replaceFile } from '../../raft/storage/small-file.ts';
import { INDEX_JUMP, seedStoreWithSnapshot } from './bootstrap-cluster.ts';

interface RestoredNode extends PeerAddress {
  readonly name: string;
  readonly dataDir: string;
}

export interface RestoreOptions {
  readonly snapshot: Snapshot;
  /** The id of the new cluster. It must be unique, so that nodes of different clusters reject each other. Default: random. */
  readonly clusterId?: string;
  /** All members of the new cluster. */
  readonly nodes: readonly RestoredNode[];
}

/** Lets a repetition give the remaining nodes the same cluster id, if they would get the same data. */
interface RestoreRecord {
  readonly clusterId: string;
  readonly index: number;
  readonly source: string;
}

export interface Directories {
  /** Creates the directory if it is missing. */
  open(path: string): Promise<Disk>;
  lock(node: RestoredNode): Promise<HeldLock | undefined>;
}

const REAL_DIRECTORIES: Directories = {
  open: openDataDisk,
  lock: ({ dataDir, id }) =>
    acquireLock(dataDir, createSystemProcessTable(), { id }).catch((error: unknown) => {
      // A lock needs hard links. A USB stick without them can carry the data, and no node can run there.
      if (toRaftError(error).code === 'already-running') throw error;
      return undefined;
    }),
};

/**
 * Creates the data directories of a new cluster from a snapshot, or finishes an interrupted attempt. Returns the
 * cluster's id. Errors: `cannot-create` if a directory has other files, `already-running`, and disk errors.
 */
export async function restoreNodes(options: RestoreOptions, directories = REAL_DIRECTORIES): Promise<string> {
  const { snapshot, nodes } = options;
  const { info } = snapshot;
  if ((info.level ?? 0) > LEVEL_MAX) throw createOtherVersionError('Could not use the snapshot');
  const index = logIndex(info.index + INDEX_JUMP);
  const state = buildRestoredState(snapshot.state, index);
  const targets = [];
  for (const node of nodes) targets.push({ node, disk: await directories.open(node.dataDir) });
  // The directories may be mount points under a read-only parent, so the record is in the one that is filled last.
  const lastDisk = requirePresent(targets.at(-1), 'a member').disk;
  const members = nodes.map(({ id, url }) => `${id}=${url}`);
  const source = [info.clusterId, info.index, info.term, crc32(state), ...members].join(' ');
  const earlier = await readIfIntact(lastDisk, RESTORE_FILE, decodeCheckedJson<RestoreRecord>);
  const resumed = earlier?.source === source ? earlier : undefined;
  const record = resumed ?? { clusterId: options.clusterId ?? randomUUID(), index: info.index, source };
  const { clusterId } = record;
  const locks = [];
  try {
    const blanks = [];
    for (const { node, disk } of targets) {
      const progress = resumed && (await readProgress(disk, clusterId));
      if (progress === 'installed') continue;
      if (progress === undefined) await requireBlank(disk, node.dataDir, resumed ? undefined : earlier);
      locks.push(await directories.lock(node));
      if (progress === 'marked') await finishReplacement(disk);
      else blanks.push({ node, disk });
    }
    // With a staging directory, a node refuses to start empty. Until the record exists, a repetition starts afresh.
    const staged = [];
    for (const { node, disk } of blanks) staged.push({ node, disk: await createStaging(disk) });
    try {
      for (const { node, disk } of staged)
        await writeNode(disk, node, nodes, { info: { ...info, index, clusterId }, state });
      await replaceFile(lastDisk, RESTORE_FILE, encodeCheckedJson(record));
    } catch (error) {
      // Give the space back, but keep the staging directories.
      for (const { disk } of blanks) await createStaging(disk).catch(() => {});
      throw error;
    }
    for (const { disk } of blanks) await replaceNodeFiles(disk, { type: 'restore' });
  } finally {
    for (const lock of locks) await lock?.release();
  }
  // A killed attempt may have removed a marker without a sync.
  for (const { disk } of targets) await disk.fsyncDir(ROOT_DIRECTORY);
  await lastDisk.unlink(RESTORE_FILE);
  await lastDisk.fsyncDir(ROOT_DIRECTORY);
  return clusterId;
}

async function readProgress(disk: Disk, clusterId: string): Promise<'marked' | 'installed' | undefined> {
  if ((await findPendingReplacement(disk))?.cause.type === 'restore') return 'marked';
  return (await readIfIntact(disk, NODE_FILE, decodeIdentity))?.clusterId === clusterId ? 'installed' : undefined;
}

async function requireBlank(disk: Disk, directory: string, other: RestoreRecord | undefined): Promise<void> {
  const isNodeFile = (name: string) => findFate(name) === 'moves';
  if ((await disk.list(ROOT_DIRECTORY)).every(isBlankName) && (await disk.list(STAGING_DIRECTORY)).every(isNodeFile))
    return;
  throw new RaftError('cannot-create', `${directory} is not empty.`, {
    suggestions: [
      other === undefined
        ? `ls ${quoteShellArg(directory)}`
        : `A restore of entry ${other.index} was interrupted here. To finish it, restore that state with the same members.`,
      'Choose a new directory.',
    ],
  });
}

async function writeNode(
  disk: Disk,
  { id, name, dataDir: directory }: RestoredNode,
  members: readonly PeerAddress[],
  { info, state }: Pick<Snapshot, 'info' | 'state'>,
): Promise<void> {
  const directoryOptions = {
    disk,
    directory,
    id,
    name,
    clusterId: info.clusterId,
    blankDirectory: 'initialize',
  } as const;
  const opened = await openDataDirectory({ ...directoryOptions, isRestored: true }, members);
  // The incarnation, which identifies a member's data directory, is not known yet.
  const voters = members.map((member) => ({ id: member.id, url: member.url ?? null, incarnation: null }));
  const configuration = { index: INDEX_ZERO, configuration: createConfiguration({ voters }) };
  const hardState = { currentTerm: info.term, votedFor: null, abstainThrough: INDEX_ZERO };
  try {
    await opened.store.persist({ hardState, entries: [] });
    await seedStoreWithSnapshot(opened, { ...info, configuration }, state);
  } finally {
    await opened.store.close();
  }
}
