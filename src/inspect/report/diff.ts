import { requirePresent } from '../../lib/assert.ts';
import { DIFF_RANGES_MAX } from '../../lib/limits.ts';
import type { PayloadKind } from '../../raft/model/entry.ts';
import { decodeEntryPayload, getPayloadKind } from '../entry/payload.ts';
import { formatPayloadPreview, type RowOptions } from '../entry/rows.ts';
import type { SecretMasker } from '../entry/secrets.ts';
import { LogCursor, type NamedLog } from '../source/log-cursor.ts';
import type { LogEntry } from '../systems/foreign-entry.ts';
import { type LogStanding, standingsOf, UNKNOWN } from './diff-verdict.ts';

export interface DiffVersion {
  readonly term: string;
  readonly kind: PayloadKind;
  readonly size: number;
  readonly preview: string;
  /** The logs that have this version. */
  readonly logs: readonly string[];
}

/** Compares the logs at one index. */
export interface DiffEntry {
  readonly type: 'entry';
  readonly index: string;
  readonly versions: readonly DiffVersion[];
  /** Logs that end before this index. */
  readonly ended: readonly string[];
  /** Logs that are damaged at this index, or begin after it. */
  readonly unreadable: readonly string[];
  /**
   * The logs have different entries of the same term, or different committed entries. With Raft that is impossible, so
   * a log is damaged or belongs to another cluster.
   */
  readonly isConflict: boolean;
}

/** Consecutive entries of one term that the same logs have. */
export interface DiffRange {
  readonly from: string;
  readonly to: string;
  readonly term: string;
  readonly logs: readonly string[];
  readonly unreadable: readonly string[];
  /** The last of these entries that is known to be committed; null if none is. */
  readonly committedThrough: string | null;
}

export interface DiffLogSummary extends LogStanding {
  readonly log: string;
  readonly first: string | null;
  readonly last: string | null;
  readonly lastTerm: string | null;
  readonly entries: number;
  readonly problems: number;
  /** The damage is such that its server would not start. */
  readonly isDamaged: boolean;
  /** The entries of this log up to this index are known to be committed; "0" if none is. */
  readonly committedThrough: string;
  /** After the last entry, the log is damaged. There may have been more entries. */
  readonly endsInDamage: boolean;
  /** The lowest index that the log has twice; null if there is none. */
  readonly twoHistoriesFrom: string | null;
}

/** The result as `raft log diff --json` prints it. Every uint64 is a decimal string. */
export interface DiffSummary {
  readonly type: 'summary';
  readonly logs: readonly DiffLogSummary[];
  /** The last index before `divergeAt` at which all logs have the same entry; null if there is none. */
  readonly agreeThrough: string | null;
  /** The first index at which the logs differ, or at which one of them has ended; null if there is none. */
  readonly divergeAt: string | null;
  /** Indexes before `divergeAt` that could not be read in every log. */
  readonly notCompared: number;
  /** The entries from `divergeAt` on, in at most `DIFF_RANGES_MAX` ranges. */
  readonly ranges: readonly DiffRange[];
  readonly rangesLeftOut: number;
  /** The number of indexes with a conflict (`isConflict`). */
  readonly conflicts: number;
  /** The logs that end with the newest entry. None if they contradict each other, or have no entries. */
  readonly newest: readonly string[];
}

/**
 * Compares the logs of a cluster. It yields an entry for each index from the first difference on, and returns a
 * summary.
 */
export async function* diffLogs(
  logs: readonly NamedLog[],
  { secrets }: Pick<RowOptions, 'secrets'> = {},
): AsyncGenerator<DiffEntry, DiffSummary> {
  const cursors: LogCursor[] = [];
  try {
    for (const log of logs) cursors.push(await LogCursor.open(log));
    const comparison = new Comparison(cursors, secrets);
    for (let index = lowest(cursors); index !== undefined; index = lowest(cursors)) {
      const entry = comparison.compareAt(index);
      if (entry !== undefined) yield entry;
      for (const cursor of cursors) if (cursor.current?.index === index) await cursor.advance();
    }
    return comparison.summary();
  } finally {
    for (const cursor of cursors) await cursor.close();
  }
}

/** Whether no index could be compared, although the logs are not empty. */
export function isNothingCompared({ logs, divergeAt, agreeThrough }: DiffSummary): boolean {
  const areEmpty = logs.every(({ first, problems }) => first === null && problems === 0);
  return divergeAt === null && agreeThrough === null && !areEmpty;
}

interface Version {
  readonly frame: LogEntry;
  /** See `LogCursor.isOwnCurrent`. Such entries count as the same, whatever is in them. */
  readonly isOwn: boolean;
  readonly holders: LogCursor[];
}

interface Range {
  readonly from: bigint;
  to: bigint;
  readonly term: bigint;
  readonly holders: readonly LogCursor[];
  readonly unreadable: readonly string[];
}

class Comparison {
  readonly #cursors: readonly LogCursor[];
  readonly #secrets: SecretMasker | undefined;
  readonly #ranges: Range[] = [];
  /** Ranges that the next index may extend. */
  #open: readonly Range[] = [];
  #rangesLeftOut = 0;
  #agreeThrough: bigint | undefined;
  #divergeAt: bigint | undefined;
  #notCompared = 0;
  #conflicts = 0;

  constructor(cursors: readonly LogCursor[], secrets: SecretMasker | undefined) {
    this.#cursors = cursors;
    this.#secrets = secrets;
  }

  /** Compares the logs at an index that at least one of them has; undefined as long as they agree. */
  compareAt(index: bigint): DiffEntry | undefined {
    const versions = versionsAt(index, this.#cursors);
    const others = this.#cursors.filter(({ current }) => current?.index !== index);
    const ended = others.filter(({ hasEnded }) => hasEnded);
    const unreadable = namesOf(others.filter(({ hasEnded }) => !hasEnded));
    if (this.#divergeAt === undefined && versions.length === 1 && ended.length === 0) {
      if (unreadable.length === 0) this.#agreeThrough = index;
      else this.#notCompared++;
      return undefined;
    }
    this.#divergeAt ??= index;
    this.#open = versions.map((version) => this.#rangeWith(version, unreadable));
    const isConflict = areContradictory(versions);
    if (isConflict) this.#conflicts++;
    return {
      type: 'entry',
      index: String(index),
      versions: versions.map((version) => describeVersion(version, this.#secrets)),
      ended: namesOf(ended),
      unreadable,
      isConflict,
    };
  }

  summary(): DiffSummary {
    // Of logs that contradict each other, none can be trusted.
    const standings = this.#conflicts === 0 ? standingsOf(this.#cursors) : [];
    const logs = this.#cursors.map((cursor, at) => describeLog(cursor, standings[at] ?? UNKNOWN));
    return {
      type: 'summary',
      logs,
      agreeThrough: textOrNull(this.#agreeThrough),
      divergeAt: textOrNull(this.#divergeAt),
      notCompared: this.#notCompared,
      ranges: this.#ranges.map(describeRange),
      rangesLeftOut: this.#rangesLeftOut,
      conflicts: this.#conflicts,
      newest: logs.filter(({ standing }) => standing === 'newest').map(({ log }) => log),
    };
  }

  /** Extends the range of the previous entry if the same logs have both, or starts a new range. */
  #rangeWith({ frame, holders }: Version, unreadable: readonly string[]): Range {
    const { index, term } = frame;
    const before = this.#open.find(
      (range) =>
        range.to === index - 1n &&
        range.term === term &&
        areSame(range.holders, holders) &&
        areSame(range.unreadable, unreadable),
    );
    if (before !== undefined) {
      before.to = index;
      return before;
    }
    const range = { from: index, to: index, term, holders, unreadable };
    if (this.#ranges.length < DIFF_RANGES_MAX) this.#ranges.push(range);
    else this.#rangesLeftOut++;
    return range;
  }
}

function versionsAt(index: bigint, cursors: readonly LogCursor[]): readonly Version[] {
  const versions: Version[] = [];
  for (const cursor of cursors) {
    const frame = cursor.current;
    if (frame?.index !== index) continue;
    const isOwn = cursor.isOwnCurrent;
    const same = versions.find(
      (version) =>
        version.frame.term === frame.term &&
        (Buffer.compare(version.frame.command, frame.command) === 0 || (isOwn && version.isOwn)),
    );
    if (same === undefined) versions.push({ frame, isOwn, holders: [cursor] });
    else same.holders.push(cursor);
  }
  return versions;
}

function areContradictory(versions: readonly Version[]): boolean {
  const terms = new Set(versions.map(({ frame }) => frame.term));
  const committed = versions.filter(({ frame, holders }) => committedIn(holders) >= frame.index);
  return terms.size < versions.length || committed.length > 1;
}

/** The highest index up to which one of these logs is known to be committed. */
function committedIn(cursors: readonly LogCursor[]): bigint {
  return cursors.reduce(
    (highest, { committedThrough }) => (committedThrough > highest ? committedThrough : highest),
    0n,
  );
}

function describeVersion({ frame, holders }: Version, secrets: SecretMasker | undefined): DiffVersion {
  const [segment] = requirePresent(holders[0], 'a log with this version').log.location.segments;
  const payload = decodeEntryPayload(secrets?.maskEntry(frame, segment) ?? frame);
  return {
    term: String(frame.term),
    kind: getPayloadKind(payload),
    size: frame.command.length,
    preview: formatPayloadPreview(payload),
    logs: namesOf(holders),
  };
}

function describeRange({ from, to, term, holders, unreadable }: Range): DiffRange {
  const committed = committedIn(holders);
  return {
    from: String(from),
    to: String(to),
    term: String(term),
    logs: namesOf(holders),
    unreadable,
    committedThrough: committed < from ? null : String(committed < to ? committed : to),
  };
}

function describeLog(cursor: LogCursor, standing: LogStanding): DiffLogSummary {
  const { log, first, last, entries, problems, isDamaged, committedThrough } = cursor;
  return {
    log: log.name,
    first: textOrNull(first?.index),
    last: textOrNull(last?.index),
    lastTerm: textOrNull(last?.term),
    entries,
    problems,
    isDamaged,
    committedThrough: String(committedThrough),
    endsInDamage: problems > 0 && !cursor.hasEnded,
    twoHistoriesFrom: textOrNull(cursor.repeatedIndex),
    ...standing,
  };
}

function lowest(cursors: readonly LogCursor[]): bigint | undefined {
  let index: bigint | undefined;
  for (const { current } of cursors) {
    if (current !== undefined && (index === undefined || current.index < index)) index = current.index;
  }
  return index;
}

function areSame<T>(some: readonly T[], others: readonly T[]): boolean {
  return some.length === others.length && some.every((item, at) => item === others[at]);
}

function namesOf(cursors: readonly LogCursor[]): readonly string[] {
  return cursors.map(({ log }) => log.name);
}

function textOrNull(value: bigint | undefined): string | null {
  return value === undefined ? null : String(value);
}
