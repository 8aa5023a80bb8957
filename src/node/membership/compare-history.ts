// Decides whether a node's old data has writes that a cluster lacks. The caller supplies all I/O.

import { crc32 } from 'node:zlib';
import type { StoredLogPage } from '../../client/stored-log.ts';
import { requirePresent } from '../../lib/assert.ts';
import type { Predecessor } from '../../raft/storage/predecessor.ts';

interface Position {
  readonly index: number;
  readonly term: number;
  /** The CRC-32 of the entry's command. A cluster that was rolled back can reuse an index and a term. */
  readonly checksum?: number;
}

export type OldEntry = Position & { readonly isWrite: boolean };

export interface OldHistory {
  /** A lower bound on the commit index; 0 if it was lost. */
  readonly commitHint: number;
  readonly snapshot: Position | undefined;
  /** The readable entries of each segment, newest segment first. */
  readonly segments: AsyncIterable<readonly OldEntry[]> | Iterable<readonly OldEntry[]>;
}

export interface ClusterHistory {
  /** Whether the old data has another cluster's ID. */
  readonly isOtherCluster: boolean;
  /** Set if this cluster was recovered from that one. */
  readonly recovery: Pick<Predecessor, 'lastIndex' | 'lastTerm' | 'termStarts'> | undefined;
  readonly commitIndex: number;
  /** Fetches the leader's entry at `index`. Undefined if that fails. */
  fetchPage(index: number): Promise<Pick<StoredLogPage, 'entries' | 'lastIndex' | 'snapshots'> | undefined>;
}

export interface Comparison {
  /** Whether the cluster lacks committed writes. With `unknown`, nothing suggests that, but nothing rules it out. */
  readonly verdict: 'none' | 'unknown' | 'possible' | 'certain';
  /** The first log entry with a write that may be missing. */
  readonly fromIndex?: number | undefined;
  /** Set if such writes may be only in the snapshot at this index. */
  readonly snapshotIndex?: number | undefined;
}

/** `unrelated`: the entry could not be compared, and no record shows that this cluster ever had it. */
type Fate = 'kept' | 'unknown' | 'unrelated' | 'missing';

export async function compareHistory(old: OldHistory, cluster: ClusterHistory): Promise<Comparison> {
  const { recovery } = cluster;
  if (recovery?.termStarts === undefined) return await compareEntries(old, cluster);
  // After a rollback, two leaders can have the same term. Their first entries differ, and so does all that follows.
  const segments = await Array.fromAsync(old.segments);
  const fork = recovery.termStarts.find(({ index, checksum }) =>
    segments.some((entries) => entries.some((each) => each.index === index && each.checksum !== checksum)),
  );
  const lastIndex = fork === undefined ? recovery.lastIndex : fork.index - 1;
  return await compareEntries({ ...old, segments }, { ...cluster, recovery: { ...recovery, lastIndex } });
}

async function compareEntries(old: OldHistory, cluster: ClusterHistory): Promise<Comparison> {
  const { snapshot, commitHint } = old;
  const commitIndex = Math.max(commitHint, snapshot?.index ?? 0);
  const { before, first, firstWrite, lastCommittedWrite } = await findSuspectTail(old, commitIndex, cluster);
  const isInLog = first !== undefined && (before !== undefined || first.index === 1);
  const needsSnapshot = snapshot !== undefined && !isInLog && snapshot.index > (before?.index ?? 0);
  const lastOutsideTail = needsSnapshot ? snapshot : before;
  const fate = lastOutsideTail ? await findFate(lastOutsideTail, cluster) : 'kept';
  const snapshotIndex = needsSnapshot && isSuspect(fate) ? snapshot.index : undefined;
  const place = { fromIndex: firstWrite?.index, snapshotIndex };
  if (lastCommittedWrite && (await findFate(lastCommittedWrite, cluster)) === 'missing')
    return { verdict: 'certain', ...place };
  // Within one cluster, a new leader routinely overwrites entries that were never committed.
  const isRoutine = !cluster.isOtherCluster && commitHint > 0 && (first?.index ?? 0) > commitIndex;
  if (snapshotIndex !== undefined || (firstWrite && !isRoutine)) return { verdict: 'possible', ...place };
  return { verdict: fate === 'kept' ? 'none' : 'unknown' };
}

/** Finds the end of the old log that the cluster may lack. Logs that share an entry share all earlier ones (§5.3). */
async function findSuspectTail({ segments }: OldHistory, commitIndex: number, cluster: ClusterHistory) {
  const tail: Partial<Record<'before' | 'first' | 'firstWrite' | 'lastCommittedWrite', OldEntry | undefined>> = {};
  for await (const entries of segments) {
    const start = await findFirstSuspect(entries, cluster);
    const writes = entries.slice(start).filter(({ isWrite }) => isWrite);
    tail.first = entries[start] ?? tail.first;
    tail.firstWrite = writes[0] ?? tail.firstWrite;
    tail.lastCommittedWrite ??= writes.findLast(({ index }) => index <= commitIndex);
    tail.before = entries[start - 1];
    if (tail.before !== undefined) break;
  }
  return tail;
}

/** A binary search that begins with the last entry, which the cluster usually has. */
async function findFirstSuspect(entries: readonly OldEntry[], cluster: ClusterHistory): Promise<number> {
  let [low, high] = [0, entries.length];
  for (let probe = high - 1; low < high; probe = Math.floor((low + high) / 2)) {
    if (isSuspect(await findFate(requirePresent(entries[probe], 'an entry'), cluster))) high = probe;
    else low = probe + 1;
  }
  return low;
}

function isSuspect(fate: Fate): boolean {
  return fate === 'missing' || fate === 'unrelated';
}

async function findFate({ index, term, checksum }: Position, cluster: ClusterHistory): Promise<Fate> {
  const { recovery } = cluster;
  if (recovery && (index > recovery.lastIndex || term > recovery.lastTerm)) return 'missing';
  const termStart = recovery?.termStarts?.findLast((each) => each.index <= index);
  if (termStart !== undefined) return termStart.term === term ? 'kept' : 'missing';
  const page = await cluster.fetchPage(index);
  const entry = page?.entries.find((each) => each.index === index);
  if (entry && entry.term !== term) return 'missing';
  if (entry && checksum !== undefined) return crc32(entry.command) === checksum ? 'kept' : 'missing';
  // A leader can commit an entry before its own disk has it.
  if (page && index > Math.max(page.lastIndex, cluster.commitIndex)) return 'missing';
  if (cluster.isOtherCluster && recovery === undefined) return 'unrelated';
  // Terms never decrease along a log, and the entries of one term come from one leader.
  const laterTerm = (entry ?? page?.snapshots.find((each) => each.index >= index))?.term;
  if (laterTerm !== undefined && laterTerm < term) return 'missing';
  return term === laterTerm || term === recovery?.lastTerm ? 'kept' : 'unknown';
}
