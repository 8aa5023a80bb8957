import type { Position } from '../../logfmt/frame.ts';

/** Consecutive entries of one term. */
export interface TermRun {
  readonly term: bigint;
  readonly from: bigint;
  to: bigint;
}

/** What a comparison needs to know of a log that was read to its end. */
export interface ComparedLog {
  readonly first: Position | undefined;
  readonly last: Position | undefined;
  readonly committedThrough: bigint;
  /** In the order of the log. */
  readonly terms: readonly TermRun[];
}

/** How a log relates to the newest one. Every uint64 is a decimal string. */
export interface LogStanding {
  /**
   * - `newest`: it ends with the newest entry.
   * - `behind`: the newest log continues it.
   * - `diverged`: it has entries in whose place the newest log has others.
   * - `unknown`: it has no entries, or ends before the newest log begins.
   */
  readonly standing: 'newest' | 'behind' | 'diverged' | 'unknown';
  /** The last index up to which it has the same entries as the newest log; null if there is none. */
  readonly agreesThrough: string | null;
  /** Of a log that has diverged: the entries that the newest log does not have. */
  readonly deposed: DeposedEntries | null;
}

export const UNKNOWN: LogStanding = { standing: 'unknown', agreesThrough: null, deposed: null };

/** Entries of leaders that were deposed before they could copy them to the newest log. */
export interface DeposedEntries {
  readonly from: string;
  readonly to: string;
  readonly terms: readonly string[];
  /** Others were committed in their place. If false, the logs do not show it. */
  readonly isReplaced: boolean;
}

/**
 * The newest log has all entries that are known to be committed. Of several, it is the one that would win an election
 * (§5.4.1), with the latest last term and then the highest last index.
 */
export function standingsOf(logs: readonly ComparedLog[]): readonly LogStanding[] {
  const [first, ...others] = logs;
  if (first === undefined) return [];
  const knower = others.reduce((a, b) => (b.committedThrough > a.committedThrough ? b : a), first);
  const committed = knower.committedThrough;
  const isWhole = ({ terms }: ComparedLog) => (lastShared(terms, knower.terms) ?? 0n) >= committed;
  const whole = logs.filter(isWhole);
  const newest = (whole.length > 0 ? whole : logs).reduce((a, b) => (isNewer(b.last, a.last) ? b : a));
  return logs.map((log) => standingOf(log, newest, committed));
}

export function isNewer(one: Position | undefined, other: Position | undefined): boolean {
  if (one === undefined || other === undefined) return one !== undefined;
  return one.term === other.term ? one.index > other.index : one.term > other.term;
}

function standingOf(
  { first, last, terms }: ComparedLog,
  newest: ComparedLog,
  committed: bigint,
): LogStanding {
  if (first === undefined || last === undefined || newest.first === undefined) return UNKNOWN;
  const shared = lastShared(terms, newest.terms);
  const agreesThrough = shared === undefined ? null : String(shared);
  if (newest.last?.term === last.term && newest.last.index === last.index)
    return { standing: 'newest', agreesThrough, deposed: null };
  if (shared === last.index) return { standing: 'behind', agreesThrough, deposed: null };
  const bothBegin = first.index > newest.first.index ? first.index : newest.first.index;
  const from = shared === undefined ? bothBegin : shared + 1n;
  if (from > last.index) return UNKNOWN;
  const deposed = {
    from: String(from),
    to: String(last.index),
    terms: terms.filter(({ to }) => to >= from).map(({ term }) => String(term)),
    isReplaced: committed >= from,
  };
  return { standing: 'diverged', agreesThrough, deposed };
}

/**
 * The last index at which two logs have the same entry. A leader only appends, so logs with entries of the same term
 * agree up to where the first of them has no more of it (§5.3, Log Matching).
 */
function lastShared(one: readonly TermRun[], other: readonly TermRun[]): bigint | undefined {
  let at = other.length - 1;
  for (const { term, to } of one.toReversed()) {
    while ((other[at]?.term ?? 0n) > term) at--;
    const run = other[at];
    if (run?.term === term) return to < run.to ? to : run.to;
  }
  return undefined;
}
