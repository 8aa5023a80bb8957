import { join } from 'node:path';
import { readBytes } from '../../inspect/log/log-file.ts';
import { readLog } from '../../inspect/log/read-log.ts';
import { Replay } from '../../inspect/log/replay/replay.ts';
import { listSnapshotFiles, loadSnapshot } from '../../inspect/log/snapshot-file.ts';
import { RaftError } from '../../lib/errors.ts';
import { APPEND_BYTES_MAX } from '../../lib/limits.ts';
import { crc32 } from '../../logfmt/crc.ts';
import { encodeSnapshot } from '../../logfmt/snapshot.ts';
import { openDataDirectory, openDataDisk } from '../../node/data-directory.ts';
import { readStartupSettings } from '../../node/startup-settings.ts';
import { INDEX_ZERO, logIndex, term } from '../../raft/model/brands.ts';
import { createConfiguration } from '../../raft/model/configuration.ts';
import { decodePayload, type Entry, encodePayload, getPayloadTime } from '../../raft/model/entry.ts';
import { isDefinedName } from '../../raft/model/machine-name.ts';
import type { Snapshot, SnapshotInfo } from '../../raft/model/snapshot.ts';
import type { LogStore, OpenedStore } from '../../raft/ports.ts';
import type { Disk } from '../../raft/storage/disk.ts';
import { decodeHashFile, HASH_FILE_BYTES_MAX } from '../../raft/storage/hash-file.ts';
import { HASHES_FILE } from '../../raft/storage/layout.ts';
import { readPredecessor, savePredecessor, type TermStart } from '../../raft/storage/predecessor.ts';
import { listKnownMembers, type Survivor } from './read-survivor.ts';

/**
 * Added to the last index by a recovery or a restore. Fencing tokens, lease ids and ETags are log indexes, and those
 * that the old cluster issued later must not be reused.
 */
export const INDEX_JUMP = 2 ** 32;

/** Added to the last term by a recovery, because the term is the fencing token of a leader's task. */
const TERM_JUMP = 2 ** 20;

/** The record of a recovery is part of each report of the node, so it has only the latest terms. */
const RECORDED_TERMS_MAX = 16;

export interface BootstrapOptions {
  /** A node's data directory that is left after a loss of quorum. It is only read. */
  readonly survivor: Survivor;
  /** The new data directory, which must be empty. */
  readonly disk: Disk;
  readonly url: string;
  /** The id of the new cluster. It must differ from the old id, so that nodes of the old cluster are rejected. */
  readonly clusterId: string;
}

/** Bootstraps a one-node cluster that commits the survivor's entire log. Throws the errors of `Replay` and the disk. */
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
  let termStarts: readonly TermStart[] | undefined;
  try {
    const newTerm = term(Number(survivor.lastTerm) + TERM_JUMP);
    await store.persist({
      hardState: { currentTerm: newTerm, votedFor: null, abstainThrough: INDEX_ZERO },
      entries: [],
    });
    // Make this node the only voter. Its incarnation identifies the new data directory.
    const configuration = createConfiguration({ voters: [{ id, url, incarnation: self.incarnation }] });
    let lastIndex = Number(survivor.lastIndex);
    // Only the settings prove that the machine is the store: a user's machine can have its commands and snapshots.
    if ((await readStartupSettings(survivor.directory))?.hasStoreRules === true) {
      lastIndex += INDEX_JUMP;
      const replayed = await replayStore(survivor);
      await seedStoreWithSnapshot(target, { ...replayed.info, index: logIndex(lastIndex), clusterId }, replayed.state);
      termStarts = replayed.termStarts;
    } else {
      await copyEntries(survivor, await copySnapshot(survivor, { store, snapshots, clusterId }), store);
      if (survivor.machine !== undefined && isDefinedName(survivor.machine)) await copyResults(survivor, target);
    }
    const command = encodePayload({ kind: 'configuration', configuration });
    await store.persist({ entries: [{ index: logIndex(lastIndex + 1), term: newTerm, command }] });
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
    termStarts,
    members: listKnownMembers(survivor).flatMap((member) =>
      member.url === null ? [] : { id: member.id, url: member.url },
    ),
  });
}

/** A log has no gaps, so the index can jump only in a snapshot. It keeps the sessions, leases and locks. */
async function replayStore(survivor: Survivor) {
  const snapshot = await loadStartSnapshot(survivor);
  const replay = new Replay(snapshot, () => false);
  const termStarts: TermStart[] = [];
  let timeMs = snapshot?.info.timeMs ?? null;
  for await (const { index, term: entryTerm, command } of readEntries(survivor, 0n)) {
    if (entryTerm !== termStarts.at(-1)?.term) termStarts.push({ index, term: entryTerm, checksum: crc32(command) });
    if (index < replay.nextIndex) continue;
    if (index > replay.nextIndex) break;
    replay.reserveFor(command);
    replay.apply({ offset: 0, index: BigInt(index), term: BigInt(entryTerm), command });
    const entryTimeMs = getPayloadTime(decodePayload(command));
    if (entryTimeMs !== undefined) timeMs = Math.max(timeMs ?? 0, entryTimeMs);
  }
  if (replay.nextIndex <= survivor.lastIndex)
    throw new RaftError('damaged', `The log of ${survivor.name} is damaged: it lacks entry ${replay.nextIndex}.`);
  // The sessions of data format 1 cannot be saved until a leader's no-op has converted them.
  const noop = encodePayload({ kind: 'noop', timeMs: Date.now() });
  replay.apply({ offset: 0, index: replay.nextIndex, term: survivor.lastTerm, command: noop });
  const voters = survivor.identity.peers.map(({ id, url }) => ({ id, url: url ?? null, incarnation: null }));
  const configuration = survivor.configurations.at(-1) ?? {
    index: INDEX_ZERO,
    configuration: createConfiguration({ voters }),
  };
  const info = { term: term(Math.max(1, Number(survivor.lastTerm))), timeMs, level: replay.level, configuration };
  // A log that ends before its snapshot does not show where its last term ends.
  const recorded = survivor.isBehindSnapshot ? undefined : termStarts.slice(-RECORDED_TERMS_MAX);
  return { info, state: replay.serializeState(), termStarts: recorded };
}

/** Returns undefined if the log needs no snapshot. */
async function loadStartSnapshot({ name, snapshotPath }: Survivor): Promise<Snapshot | undefined> {
  if (snapshotPath === undefined) return undefined;
  const snapshot = await loadSnapshot(snapshotPath);
  if (snapshot === undefined) throw new RaftError('damaged', `The snapshot of ${name} is damaged.`);
  return snapshot;
}

/** Returns the index of the copied snapshot, or 0 if the log needs none. */
async function copySnapshot(
  survivor: Survivor,
  target: Pick<OpenedStore, 'store' | 'snapshots'> & { readonly clusterId: string },
): Promise<bigint> {
  const snapshot = await loadStartSnapshot(survivor);
  if (snapshot === undefined) return 0n;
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

async function copyEntries(survivor: Survivor, afterIndex: bigint, store: LogStore): Promise<void> {
  let entries: Entry[] = [];
  let batchBytes = 0;
  for await (const entry of readEntries(survivor, afterIndex)) {
    entries.push(entry);
    batchBytes += entry.command.length;
    if (batchBytes < APPEND_BYTES_MAX) continue;
    await store.persist({ entries });
    entries = [];
    batchBytes = 0;
  }
  if (entries.length > 0) await store.persist({ entries });
}

async function* readEntries({ location, name, lastIndex }: Survivor, afterIndex: bigint): AsyncGenerator<Entry, void> {
  if (location === undefined) return;
  for await (const { item } of readLog(location)) {
    if (item.type === 'problem') {
      if (!item.problem.fatal) continue;
      throw new RaftError('damaged', `The log of ${name} is damaged: ${item.problem.detail}.`);
    }
    const { index, term: entryTerm, command } = item.frame;
    if (index <= afterIndex || index > lastIndex) continue;
    // Copy the command: the frame (the log record) is a view of a buffer that is reused.
    yield { index: logIndex(Number(index)), term: term(Number(entryTerm)), command: command.slice() };
  }
}
