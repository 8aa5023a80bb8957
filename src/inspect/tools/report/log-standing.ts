// Classifies each log of a cluster relative to the newest one: up to date, behind or diverged.

import { maxBigInt, minBigInt } from '../../../lib/math.ts';
import type { Position } from '../../../logfmt/frame.ts';
import type { TermRun } from '../../log/log-cursor.ts';
import { type Candidate, isNewerPosition, type Survivor } from '../../model/recovery.ts';

/** What a comparison needs to know about a log that has been read to its end. */
export interface ComparedLog {
  readonly first: Position | undefined;
  readonly last: Position | undefined;
  readonly committedThrough: bigint;
  readonly termRuns: readonly TermRun[];
  /** The files beside a log of Consul, Nomad or Vault. */
  readonly survivor?: Pick<Survivor, 'state' | 'peers'> | undefined;
}

/** How a log relates to the newest one. Every uint64 is a decimal string. */
export interface LogStanding {
  /**
   * One of:
   * - `newest`: the log ends with the newest entry.
   * - `behind`: the log is a prefix of the newest log.
   * - `diverged`: the newest log has different entries at some of its indexes.
   * - `unknown`: the log has no entries, or ends before the newest log starts.
   */
  readonly standing: Candidate['standing'];
  /** The last index up to which this log matches the newest log; null if there is none. */
  readonly agreesThrough: string | null;
  /** Null unless this log has diverged. */
  readonly deposed: DeposedEntries | null;
}

export const UNKNOWN_STANDING: LogStanding = { standing: 'unknown', agreesThrough: null, deposed: null };

/** Entries that the newest log lacks, because their leader was deposed before it had replicated them there. */
export interface DeposedEntries {
  readonly from: string;
  readonly to: string;
  readonly terms: readonly string[];
  /** Whether different entries are known to be committed at these indexes. False means unknown. */
  readonly isReplaced: boolean;
}

/**
 * Returns the standing of each log. The newest log is one that contains all entries known to be committed. Among
 * several, it is the one that would win an election (§5.4.1): highest last term, then highest last index.
 */
export function computeStandings(comparedLogs: readonly ComparedLog[]): readonly LogStanding[] {
  const logs = comparedLogs.map(preferNewerState);
  const [first, ...others] = logs;
  if (first === undefined) return [];
  const logWithHighestCommit = others.reduce((a, b) => (b.committedThrough > a.committedThrough ? b : a), first);
  const commitIndex = logWithHighestCommit.committedThrough;
  const hasAllCommitted = ({ termRuns }: ComparedLog) =>
    (findLastSharedIndex(termRuns, logWithHighestCommit.termRuns) ?? 0n) >= commitIndex;
  const logsWithAllCommitted = logs.filter(hasAllCommitted);
  const newest = (logsWithAllCommitted.length > 0 ? logsWithAllCommitted : logs).reduce((a, b) =>
    isNewerPosition(b.last, a.last) ? b : a,
  );
  return logs.map((log) => computeStanding(log, newest, commitIndex));
}

/** Returns the position of a server's snapshot or database, if that is ahead of its log. */
export function findNewerState({ survivor, last }: ComparedLog): Position | undefined {
  return isNewerPosition(survivor?.state, last) ? survivor?.state : undefined;
}

/** A snapshot or database that is ahead of the log replaces it, and counts as a log of its last entry. */
function preferNewerState(log: ComparedLog): ComparedLog {
  const state = findNewerState(log);
  if (state === undefined) return log;
  return { ...log, first: state, last: state, termRuns: [{ term: state.term, from: state.index, to: state.index }] };
}

/**
 * Whether `other` may have acknowledged entries that `newest` lacks. Raft rules that out, but a recovery with
 * `peers.json` or a restore into a new cluster bypasses Raft, so that a higher term proves nothing.
 */
export function maySplitFrom(newest: ComparedLog, other: ComparedLog): boolean {
  const { first, last, termRuns } = preferNewerState(newest);
  const { last: otherLast, termRuns: otherRuns, survivor } = preferNewerState(other);
  if (first === undefined || last === undefined || otherLast === undefined || survivor === undefined) return false;
  const state = newest.survivor?.state;
  // A saved state is committed, and so is the entire log of a cluster's only server.
  const committed = survivor.peers.length === 1 ? otherLast : survivor.state;
  if (committed !== undefined) {
    const run = termRuns.find(({ from, to }) => from <= committed.index && committed.index <= to);
    if (committed.index > last.index || committed.term > last.term) return true;
    // A log can keep the entries of a deposed leader although a snapshot has replaced them.
    const isReplaced = run !== undefined && state !== undefined && run.term < state.term && run.to >= state.index;
    if (run !== undefined && run.term !== committed.term && !isReplaced) return true;
  }
  if (findLastSharedIndex(termRuns, otherRuns) !== undefined || first.index > otherLast.index + 1n) return false;
  // A recovery empties the log, so the logs share nothing. Only the state from which it began can be compared.
  return state === undefined || state.index > first.index || isNewerPosition(otherLast, state);
}

function computeStanding(
  { first, last, termRuns }: ComparedLog,
  newest: ComparedLog,
  commitIndex: bigint,
): LogStanding {
  if (first === undefined || last === undefined || newest.first === undefined) return UNKNOWN_STANDING;
  const lastSharedIndex = findLastSharedIndex(termRuns, newest.termRuns);
  const agreesThrough = lastSharedIndex === undefined ? null : String(lastSharedIndex);
  if (newest.last?.term === last.term && newest.last.index === last.index)
    return { standing: 'newest', agreesThrough, deposed: null };
  if (lastSharedIndex === last.index) return { standing: 'behind', agreesThrough, deposed: null };
  const overlapStart = maxBigInt(first.index, newest.first.index);
  const firstDivergentIndex = lastSharedIndex === undefined ? overlapStart : lastSharedIndex + 1n;
  if (firstDivergentIndex > last.index) return UNKNOWN_STANDING;
  const deposed = {
    from: String(firstDivergentIndex),
    to: String(last.index),
    terms: termRuns.filter(({ to }) => to >= firstDivergentIndex).map(({ term }) => String(term)),
    isReplaced: commitIndex >= firstDivergentIndex,
  };
  return { standing: 'diverged', agreesThrough, deposed };
}

/**
 * Finds the last index at which two logs have the same entry. A leader only appends, so two logs with entries of the
 * same term match up to the end of the shorter run of that term (§5.3, Log Matching).
 */
function findLastSharedIndex(one: readonly TermRun[], other: readonly TermRun[]): bigint | undefined {
  let otherRunNumber = other.length - 1;
  for (const { term, to } of one.toReversed()) {
    while ((other[otherRunNumber]?.term ?? 0n) > term) otherRunNumber--;
    const otherRun = other[otherRunNumber];
    if (otherRun?.term === term) return minBigInt(to, otherRun.to);
  }
  return undefined;
}
