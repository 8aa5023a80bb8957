// Classifies each log of a cluster relative to the newest one: up to date, behind or diverged.

import type { Position } from '../../logfmt/frame.ts';

/** Consecutive entries of one term. */
export interface TermRun {
  readonly term: bigint;
  readonly from: bigint;
  to: bigint;
}

/** The summary of a fully read log that a comparison needs. */
export interface ComparedLog {
  readonly first: Position | undefined;
  readonly last: Position | undefined;
  readonly committedThrough: bigint;
  /** The runs of terms, in log order. */
  readonly terms: readonly TermRun[];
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
  readonly standing: 'newest' | 'behind' | 'diverged' | 'unknown';
  /** The last index up to which this log matches the newest log; null if there is none. */
  readonly agreesThrough: string | null;
  /** The entries that the newest log lacks; null unless this log has diverged. */
  readonly deposed: DeposedEntries | null;
}

export const UNKNOWN_STANDING: LogStanding = { standing: 'unknown', agreesThrough: null, deposed: null };

/** Entries from leaders that were deposed before they replicated them to the newest log. */
export interface DeposedEntries {
  readonly from: string;
  readonly to: string;
  readonly terms: readonly string[];
  /** Whether other entries are known to be committed at these indexes. False means that the logs do not show it. */
  readonly isReplaced: boolean;
}

/**
 * Returns the standing of each log. The newest log is one that contains all entries known to be committed. Among
 * several, it is the one that would win an election (§5.4.1): highest last term, then highest last index.
 */
export function computeStandings(logs: readonly ComparedLog[]): readonly LogStanding[] {
  const [first, ...others] = logs;
  if (first === undefined) return [];
  const mostCommitted = others.reduce((a, b) => (b.committedThrough > a.committedThrough ? b : a), first);
  const committed = mostCommitted.committedThrough;
  const hasAllCommitted = ({ terms }: ComparedLog) =>
    (findLastSharedIndex(terms, mostCommitted.terms) ?? 0n) >= committed;
  const completeLogs = logs.filter(hasAllCommitted);
  const newest = (completeLogs.length > 0 ? completeLogs : logs).reduce((a, b) =>
    isNewerPosition(b.last, a.last) ? b : a,
  );
  return logs.map((log) => computeStanding(log, newest, committed));
}

export function isNewerPosition(one: Position | undefined, other: Position | undefined): boolean {
  if (one === undefined || other === undefined) return one !== undefined;
  return one.term === other.term ? one.index > other.index : one.term > other.term;
}

function computeStanding(
  { first, last, terms }: ComparedLog,
  newest: ComparedLog,
  committed: bigint,
): LogStanding {
  if (first === undefined || last === undefined || newest.first === undefined) return UNKNOWN_STANDING;
  const shared = findLastSharedIndex(terms, newest.terms);
  const agreesThrough = shared === undefined ? null : String(shared);
  if (newest.last?.term === last.term && newest.last.index === last.index)
    return { standing: 'newest', agreesThrough, deposed: null };
  if (shared === last.index) return { standing: 'behind', agreesThrough, deposed: null };
  const overlapStart = first.index > newest.first.index ? first.index : newest.first.index;
  const from = shared === undefined ? overlapStart : shared + 1n;
  if (from > last.index) return UNKNOWN_STANDING;
  const deposed = {
    from: String(from),
    to: String(last.index),
    terms: terms.filter(({ to }) => to >= from).map(({ term }) => String(term)),
    isReplaced: committed >= from,
  };
  return { standing: 'diverged', agreesThrough, deposed };
}

/**
 * Finds the last index at which two logs have the same entry. A leader only appends, so two logs with entries of the
 * same term match up to the end of the shorter run of that term (§5.3, Log Matching).
 */
function findLastSharedIndex(one: readonly TermRun[], other: readonly TermRun[]): bigint | undefined {
  let at = other.length - 1;
  for (const { term, to } of one.toReversed()) {
    while ((other[at]?.term ?? 0n) > term) at--;
    const run = other[at];
    if (run?.term === term) return to < run.to ? to : run.to;
  }
  return undefined;
}
