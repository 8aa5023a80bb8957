import { join } from 'node:path';
import { readBytes } from '../../inspect/log/log-file.ts';
import { readLog } from '../../inspect/log/read-log.ts';
import { listSnapshotFiles, loadSnapshot } from '../../inspect/log/snapshot-file.ts';
import { RaftError } from '../../lib/errors.ts';
import { APPEND_BYTES_MAX } from '../../lib/limits.ts';
import { encodeSnapshot } from '../../logfmt/snapshot.ts';
import { openDataDirectory, openDataDisk } from '../../node/data-directory.ts';
import { INDEX_ZERO, logIndex, term } from '../../raft/model/brands.ts';
import { createConfiguration } from '../../raft/model/configuration.ts';
import { type Entry, encodePayload } from '../../raft/model/entry.ts';
import { isDefinedName } from '../../raft/model/machine-name.ts';
import type { SnapshotInfo } from '../../raft/model/snapshot.ts';
import type { LogStore, OpenedStore } from '../../raft/ports.ts';
import type { Disk } from '../../raft/storage/disk.ts';
import { decodeHashFile, HASH_FILE_BYTES_MAX } from '../../raft/storage/hash-file.ts';
import { HASHES_FILE } from '../../raft/storage/layout.ts';
import { readPredecessor, savePredecessor } from '../../raft/storage/predecessor.ts';
import { listKnownMembers, type Survivor } from './read-survivor.ts';

export interface BootstrapOptions {
  /** A node's data directory that is left after a loss of quorum. It is only read. */
  readonly survivor: Survivor;
  /** The new data directory, which must be empty. */
  readonly disk: Disk;
  readonly url: string;
  /** The id of the new cluster. It must differ from the old id, so that nodes of the old cluster are rejected. */
  readonly clusterId: string;
}

/** Bootstraps a one-node cluster that commits the survivor's entire log. Throws `damaged` or a disk error. */
export async function bootstrapFromSurvivor({ survivor, disk, url, clusterId }: BootstrapOptions): Promise<void> {
  const { id, name, peers } = survivor.identity;
  const directoryOptions = {
    disk,
    directory: survivor.directory,
    id,
    name,
    clusterId,
    blankDirectory: 'initialize',
  } as const;
  // Record the old initial members, so that the node still accepts the flags that it was first started with.
  const target = await openDataDirectory({ ...directoryOptions, isRestored: true }, peers);
  const { store, snapshots, self } = target;
  try {
    const newTerm = term(Number(survivor.lastTerm) + 1);
    await store.persist({
      hardState: { currentTerm: newTerm, votedFor: null, abstainThrough: INDEX_ZERO },
      entries: [],
    });
    const snapshotIndex = await copySnapshot(survivor, { store, snapshots, clusterId });
    await copyEntries(survivor, snapshotIndex, store);
    if (survivor.machine !== undefined && isDefinedName(survivor.machine)) await copyResults(survivor, target);
    // Make this node the only voter. Its incarnation identifies the new data directory.
    const voters = [{ id, url, incarnation: self.incarnation }];
    const configurationPayload = encodePayload({
      kind: 'configuration',
      configuration: createConfiguration({ voters }),
    });
    const index = logIndex(Number(survivor.lastIndex) + 1);
    await store.persist({ entries: [{ index, term: newTerm, command: configurationPayload }] });
  } finally {
    await store.close();
  }
  const earlier = await readPredecessor(await openDataDisk(survivor.directory));
  await savePredecessor(disk, {
    clusterId: survivor.identity.clusterId,
    ...(earlier?.successorId === survivor.identity.clusterId && {
      earlierIds: [earlier.clusterId, ...(earlier.earlierIds ?? [])],
    }),
    successorId: clusterId,
    lastIndex: Number(survivor.lastIndex),
    lastTerm: Number(survivor.lastTerm),
    members: listKnownMembers(survivor).flatMap((member) =>
      member.url === null ? [] : { id: member.id, url: member.url },
    ),
  });
}

/** Returns the index of the copied snapshot, or 0 if the log needs none. */
async function copySnapshot(
  { name, snapshotPath }: Survivor,
  target: Pick<OpenedStore, 'store' | 'snapshots'> & { readonly clusterId: string },
): Promise<bigint> {
  if (snapshotPath === undefined) return 0n;
  const snapshot = await loadSnapshot(snapshotPath);
  if (snapshot === undefined) throw new RaftError('damaged', `The snapshot of ${name} is damaged.`);
  await seedStoreWithSnapshot(target, { ...snapshot.info, clusterId: target.clusterId }, snapshot.state);
  return BigInt(snapshot.info.index);
}

/** Copies the hashes, and the newest snapshot even if the log is complete: the machine's code may have changed. */
async function copyResults({ directory, identity, snapshotPath }: Survivor, target: OpenedStore): Promise<void> {
  const bytes = await readBytes(join(directory, HASHES_FILE), 0, HASH_FILE_BYTES_MAX).catch(() => undefined);
  if (bytes !== undefined) await target.hashes?.open(decodeHashFile(bytes, identity.incarnation));
  const file = snapshotPath === undefined ? (await listSnapshotFiles(directory)).at(-1) : undefined;
  const snapshot = file && (await loadSnapshot(file.path));
  if (snapshot === undefined) return;
  const info = { ...snapshot.info, clusterId: target.self.clusterId };
  await target.snapshots.save(info, [snapshot.state], { kept: () => 1, extra: { logBytes: target.store.logBytes() } });
}

/** Installs a snapshot into an empty store, as if a leader had sent it. */
export async function seedStoreWithSnapshot(
  { store, snapshots }: Pick<OpenedStore, 'store' | 'snapshots'>,
  info: SnapshotInfo,
  state: Uint8Array,
): Promise<void> {
  let offset = 0;
  for (const chunk of encodeSnapshot(info, [state])) {
    await snapshots.receive(info.index, offset, chunk);
    offset += chunk.length;
  }
  await snapshots.received(info.index);
  await store.persist({ snapshot: info, entries: [] });
}

async function copyEntries(
  { location, name, lastIndex }: Survivor,
  afterIndex: bigint,
  store: LogStore,
): Promise<void> {
  if (location === undefined) return;
  let entries: Entry[] = [];
  let batchBytes = 0;
  for await (const { item } of readLog(location)) {
    if (item.type === 'problem') {
      if (!item.problem.fatal) continue;
      throw new RaftError('damaged', `The log of ${name} is damaged: ${item.problem.detail}.`);
    }
    const { index, term: entryTerm, command } = item.frame;
    if (index <= afterIndex || index > lastIndex) continue;
    // Copy the command: the frame (the log record) is a view of a buffer that is reused.
    entries.push({ index: logIndex(Number(index)), term: term(Number(entryTerm)), command: command.slice() });
    batchBytes += command.length;
    if (batchBytes < APPEND_BYTES_MAX) continue;
    await store.persist({ entries });
    entries = [];
    batchBytes = 0;
  }
  if (entries.length > 0) await store.persist({ entries });
}
