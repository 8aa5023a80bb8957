import { readLog } from '../../inspect/source/read-log.ts';
import { loadSnapshot } from '../../inspect/source/snapshot-file.ts';
import { RaftError } from '../../lib/errors.ts';
import { APPEND_BYTES_MAX } from '../../lib/limits.ts';
import { encodeSnapshot } from '../../logfmt/snapshot.ts';
import { createDisk, openDataDirectory } from '../../node/data-directory.ts';
import { INDEX_ZERO, logIndex, term } from '../../raft/model/brands.ts';
import { createConfiguration } from '../../raft/model/configuration.ts';
import { type Entry, encodePayload } from '../../raft/model/entry.ts';
import type { SnapshotInfo } from '../../raft/model/snapshot.ts';
import type { LogStore, OpenedStore } from '../../raft/ports.ts';
import type { Survivor } from './read-survivor.ts';

export interface BeginOptions {
  /** The old data, which is only read. */
  readonly from: Survivor;
  /** An empty directory. */
  readonly to: string;
  /** The address of the node. */
  readonly url: string;
  /** The id of the new cluster. Nodes of the old one are refused because of it. */
  readonly clusterId: string;
}

/**
 * Begins a new cluster with the log of one node, which becomes its only member. All entries of the log count as committed
 * from then on. Errors: `damaged`, and those of the disk.
 */
export async function beginCluster({ from, to, url, clusterId }: BeginOptions): Promise<void> {
  const { id, name, peers } = from.identity;
  const disk = await createDisk(to);
  const nodeData = { disk, directory: to, id, name, clusterId, blankDirectory: 'initialize' } as const;
  // With the old members as the initial ones, the node still accepts the flags of its first start.
  const { store, snapshots, self } = await openDataDirectory(nodeData, peers);
  try {
    const newTerm = term(Number(from.lastTerm) + 1);
    await store.persist({
      hardState: { currentTerm: newTerm, votedFor: null, abstainThrough: INDEX_ZERO },
      entries: [],
    });
    const copied = await copySnapshot(from, { store, snapshots, clusterId });
    await copyEntries(from, copied, store);
    const voters = [{ id, url, incarnation: self.incarnation }];
    const command = encodePayload({ kind: 'configuration', configuration: createConfiguration({ voters }) });
    const index = logIndex(Number(from.lastIndex) + 1);
    await store.persist({ entries: [{ index, term: newTerm, command }] });
  } finally {
    await store.close();
  }
}

/** Copies the newest snapshot if it has entries that the log no longer has. Returns its index, or 0. */
async function copySnapshot(
  { name, snapshotPath }: Survivor,
  to: Pick<OpenedStore, 'store' | 'snapshots'> & { readonly clusterId: string },
): Promise<bigint> {
  if (snapshotPath === undefined) return 0n;
  const found = await loadSnapshot(snapshotPath);
  if (found === undefined) throw new RaftError('damaged', `The snapshot of ${name} is damaged.`);
  await putSnapshot(to, { ...found.info, clusterId: to.clusterId }, found.state);
  return BigInt(found.info.index);
}

/** Gives an empty store the state of a snapshot, as if a leader had sent it. */
export async function putSnapshot(
  { store, snapshots }: Pick<OpenedStore, 'store' | 'snapshots'>,
  info: SnapshotInfo,
  state: Uint8Array,
): Promise<void> {
  let offset = 0;
  for (const part of encodeSnapshot(info, [state])) {
    await snapshots.receive(info.index, offset, part);
    offset += part.length;
  }
  await snapshots.received(info.index);
  await store.persist({ snapshot: info, entries: [] });
}

/** Copies the entries after an index. */
async function copyEntries(
  { location, name, lastIndex }: Survivor,
  after: bigint,
  store: LogStore,
): Promise<void> {
  if (location === undefined) return;
  let entries: Entry[] = [];
  let bytes = 0;
  for await (const { item } of readLog(location)) {
    if (item.type === 'problem') {
      if (!item.problem.fatal) continue;
      throw new RaftError('damaged', `The log of ${name} is damaged: ${item.problem.detail}.`);
    }
    const { index, term: ofEntry, command } = item.frame;
    if (index <= after || index > lastIndex) continue;
    // The frame is a view of a buffer that is used again.
    entries.push({ index: logIndex(Number(index)), term: term(Number(ofEntry)), command: command.slice() });
    bytes += command.length;
    if (bytes < APPEND_BYTES_MAX) continue;
    await store.persist({ entries });
    entries = [];
    bytes = 0;
  }
  if (entries.length > 0) await store.persist({ entries });
}
