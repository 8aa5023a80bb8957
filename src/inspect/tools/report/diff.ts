// Compares the logs of several nodes index by index, for `raft log diff`.

import { requirePresent } from '../../../lib/assert.ts';
import { DIFF_RANGES_MAX } from '../../../lib/limits.ts';
import { maxBigInt, minBigInt } from '../../../lib/math.ts';
import type { PayloadKind } from '../../../raft/model/entry.ts';
import { formatPayloadPreview, type OutputRowOptions } from '../../log/entry/output-rows.ts';
import { decodeEntryPayload, getPayloadKind } from '../../log/entry/payload.ts';
import { LogCursor, type NamedLog } from '../../log/log-cursor.ts';
import type { LogEntry } from '../../model/foreign-entry.ts';
import type { Survivor } from '../../model/recovery.ts';
import {
  type ComparedLog,
  computeStandings,
  findNewerState,
  type LogStanding,
  maySplitFrom,
  UNKNOWN_STANDING,
} from './log-standing.ts';

/** A log and, for Consul, Nomad and Vault, what the files beside it show. */
export interface ServerLog extends NamedLog {
  readonly survivor?: Survivor | undefined;
}

/** One of the distinct entries that the logs have at an index. */
export interface DiffVersion {
  readonly term: string;
  readonly kind: PayloadKind;
  readonly size: number;
  readonly preview: string;
  readonly masked?: true;
  /** The names of the logs that have this version. */
  readonly logs: readonly string[];
}

/** The comparison of the logs at one index. */
export interface DiffEntry {
  readonly type: 'entry';
  readonly index: string;
  readonly versions: readonly DiffVersion[];
  /** Logs that end before this index. */
  readonly ended: readonly string[];
  /** Logs that are damaged at this index, or start after it. */
  readonly unreadable: readonly string[];
  /** Whether two versions have the same term or are both committed. If so, a log is damaged or from another cluster. */
  readonly isConflict: boolean;
}

/** Consecutive entries of one term that are in the same set of logs. */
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
  /** The log's first index; `last` is its last. Null if it has no entries. */
  readonly first: string | null;
  readonly last: string | null;
  readonly lastTerm: string | null;
  /** The last entry in the server's snapshot or `vault.db`, if that is ahead of its log. */
  readonly newerState: { readonly index: string; readonly term: string } | null;
  readonly entries: number;
  /** The number of problems, such as damaged byte ranges, found in the log. */
  readonly problems: number;
  /** Whether the log is so damaged that its server would not start. */
  readonly isDamaged: boolean;
  /** The entries of this log up to this index are known to be committed; "0" if none is. */
  readonly committedThrough: string;
  /** Whether damage follows the last readable entry, so that there may have been more entries. */
  readonly endsInDamage: boolean;
  /** The lowest index that occurs twice in the log; null if there is none. */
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
  /** The number of indexes before `divergeAt` that could not be read in every log. */
  readonly notCompared: number;
  /** The entries from `divergeAt` on, in at most `DIFF_RANGES_MAX` ranges. */
  readonly ranges: readonly DiffRange[];
  readonly rangesLeftOut: number;
  /** The number of indexes with a conflict (`isConflict`). */
  readonly conflicts: number;
  /** The logs that end with the newest entry. Empty if the logs conflict, may have split, or have no entries. */
  readonly newest: readonly string[];
  /** Logs that may each have acknowledged entries that another of them lacks. */
  readonly split: readonly string[];
}

type PreviewOptions = Pick<OutputRowOptions, 'secrets' | 'members'>;

/** Compares a cluster's logs. Yields an entry for each index from the first difference on, and returns a summary. */
export async function* diffLogs(
  logs: readonly ServerLog[],
  options: PreviewOptions = {},
): AsyncGenerator<DiffEntry, DiffSummary> {
  const cursors: LogCursor[] = [];
  try {
    for (const log of logs) cursors.push(await LogCursor.open(log));
    const comparison = new LogComparison(cursors, options);
    for (let index = findLowestIndex(cursors); index !== undefined; index = findLowestIndex(cursors)) {
      const entry = comparison.compareAt(index);
      if (entry !== undefined) yield entry;
      for (const cursor of cursors) if (cursor.current?.index === index) await cursor.advance();
    }
    return comparison.summarize(logs);
  } finally {
    for (const cursor of cursors) await cursor.close();
  }
}

/** Whether no index could be compared, although the logs are not empty. */
export function isNothingCompared({ logs, divergeAt, agreeThrough }: DiffSummary): boolean {
  const areEmpty = logs.every(({ first, problems }) => first === null && problems === 0);
  return divergeAt === null && agreeThrough === null && !areEmpty;
}

interface EntryVersion {
  readonly frame: LogEntry;
  /** Whether the entry bootstraps the cluster. Each server writes such entries itself, so only terms are compared. */
  readonly isBootstrapEntry: boolean;
  /** The cursors of the logs that have this version. */
  readonly cursors: LogCursor[];
}

interface EntryRange {
  readonly from: bigint;
  to: bigint;
  readonly term: bigint;
  readonly cursors: readonly LogCursor[];
  readonly unreadableLogs: readonly string[];
}

class LogComparison {
  readonly #cursors: readonly LogCursor[];
  readonly #options: PreviewOptions;
  readonly #ranges: EntryRange[] = [];
  /** Ranges that the next index may extend. */
  #openRanges: readonly EntryRange[] = [];
  #omittedRangeCount = 0;
  #lastAgreedIndex: bigint | undefined;
  #firstDivergentIndex: bigint | undefined;
  #notComparedCount = 0;
  #conflictCount = 0;

  constructor(cursors: readonly LogCursor[], options: PreviewOptions) {
    this.#cursors = cursors;
    this.#options = options;
  }

  /** Compares the logs at an index that at least one of them has. Returns undefined until the first difference. */
  compareAt(index: bigint): DiffEntry | undefined {
    const versions = collectVersions(index, this.#cursors);
    for (const { frame } of versions) this.#options.members?.learnName(frame.foreign?.payload);
    if (versions.length === 1)
      for (const { frame } of versions) this.#options.members?.observe(Number(index), frame.command);
    const cursorsWithoutEntry = this.#cursors.filter(({ current }) => current?.index !== index);
    const ended = cursorsWithoutEntry.filter(({ hasReachedCleanEnd }) => hasReachedCleanEnd);
    const unreadable = listLogNames(cursorsWithoutEntry.filter(({ hasReachedCleanEnd }) => !hasReachedCleanEnd));
    if (this.#firstDivergentIndex === undefined && versions.length === 1 && ended.length === 0) {
      if (unreadable.length === 0) this.#lastAgreedIndex = index;
      else this.#notComparedCount++;
      return undefined;
    }
    this.#firstDivergentIndex ??= index;
    this.#openRanges = versions.map((version) => this.#extendOrStartRange(version, unreadable));
    const isConflict = areContradictory(
      index,
      versions.map(({ frame, cursors }) => ({ term: frame.term, commitIndex: getHighestCommitIndex(cursors) })),
    );
    if (isConflict) this.#conflictCount++;
    return {
      type: 'entry',
      index: String(index),
      versions: versions.map((version) => toDiffVersion(version, this.#options)),
      ended: listLogNames(ended),
      unreadable,
      isConflict,
    };
  }

  summarize(servers: readonly ServerLog[]): DiffSummary {
    const compared = this.#cursors.map(({ log, first, last, committedThrough, termRuns }, position) => {
      return { name: log.name, first, last, committedThrough, termRuns, survivor: servers[position]?.survivor };
    });
    const { standings, split } = rankLogs(compared, this.#conflictCount > 0);
    const logs = this.#cursors.map((cursor, position) => ({
      ...toLogSummary(cursor, requirePresent(compared[position], 'a compared log')),
      ...(standings[position] ?? UNKNOWN_STANDING),
    }));
    return {
      type: 'summary',
      logs,
      agreeThrough: toStringOrNull(this.#lastAgreedIndex),
      divergeAt: toStringOrNull(this.#firstDivergentIndex),
      notCompared: this.#notComparedCount,
      ranges: this.#ranges.map(toDiffRange),
      rangesLeftOut: this.#omittedRangeCount,
      conflicts: this.#conflictCount,
      newest: logs.filter(({ standing }) => standing === 'newest').map(({ log }) => log),
      split: split.map(({ name }) => name),
    };
  }

  #extendOrStartRange({ frame, cursors }: EntryVersion, unreadable: readonly string[]): EntryRange {
    const { index, term } = frame;
    const previous = this.#openRanges.find(
      (range) =>
        range.to === index - 1n &&
        range.term === term &&
        areArraysEqual(range.cursors, cursors) &&
        areArraysEqual(range.unreadableLogs, unreadable),
    );
    if (previous !== undefined) {
      previous.to = index;
      return previous;
    }
    const range = { from: index, to: index, term, cursors, unreadableLogs: unreadable };
    if (this.#ranges.length < DIFF_RANGES_MAX) this.#ranges.push(range);
    else this.#omittedRangeCount++;
    return range;
  }
}

export function collectVersions(index: bigint, cursors: readonly LogCursor[]): readonly EntryVersion[] {
  const versions: EntryVersion[] = [];
  for (const cursor of cursors) {
    const frame = cursor.current;
    if (frame?.index !== index) continue;
    const isBootstrapEntry = cursor.isAtBootstrapEntry;
    const sameVersion = versions.find(
      (version) =>
        version.frame.term === frame.term &&
        (Buffer.compare(version.frame.command, frame.command) === 0 || (isBootstrapEntry && version.isBootstrapEntry)),
    );
    if (sameVersion === undefined) versions.push({ frame, isBootstrapEntry, cursors: [cursor] });
    else sameVersion.cursors.push(cursor);
  }
  return versions;
}

/** Whether the versions of one index violate Raft: two have the same term, or two are committed. */
export function areContradictory(
  index: bigint,
  versions: readonly { readonly term: bigint; readonly commitIndex: bigint }[],
): boolean {
  const terms = new Set(versions.map(({ term }) => term));
  return terms.size < versions.length || versions.filter(({ commitIndex }) => commitIndex >= index).length > 1;
}

/** Says how each log compares with the newest. If the logs conflict or may have split, none has a standing. */
export function rankLogs<Log extends ComparedLog>(
  logs: readonly Log[],
  hasConflict: boolean,
): { readonly standings: readonly LogStanding[]; readonly split: readonly Log[] } {
  const standings = hasConflict ? [] : computeStandings(logs);
  const newest = logs.find((_, position) => standings[position]?.standing === 'newest');
  const rivals = logs.filter((log) => newest !== undefined && maySplitFrom(newest, log));
  return newest === undefined || rivals.length === 0
    ? { standings, split: [] }
    : { standings: [], split: [newest, ...rivals] };
}

export function getHighestCommitIndex(cursors: readonly Pick<LogCursor, 'committedThrough'>[]): bigint {
  return cursors.reduce((highest, { committedThrough }) => maxBigInt(highest, committedThrough), 0n);
}

function toDiffVersion({ frame, cursors }: EntryVersion, { secrets, members }: PreviewOptions): DiffVersion {
  const [segment] = requirePresent(cursors[0], 'a log with this version').log.location.segments;
  const shown = secrets?.maskEntry(frame, segment) ?? frame;
  const payload = decodeEntryPayload(shown);
  return {
    term: String(frame.term),
    kind: getPayloadKind(payload),
    size: frame.command.length,
    preview: members?.describe(frame.index, payload) ?? formatPayloadPreview(payload),
    ...(secrets?.count(shown !== frame) && { masked: true }),
    logs: listLogNames(cursors),
  };
}

function toDiffRange({ from, to, term, cursors, unreadableLogs }: EntryRange): DiffRange {
  const commitIndex = getHighestCommitIndex(cursors);
  return {
    from: String(from),
    to: String(to),
    term: String(term),
    logs: listLogNames(cursors),
    unreadable: unreadableLogs,
    committedThrough: commitIndex < from ? null : String(minBigInt(commitIndex, to)),
  };
}

function toLogSummary(cursor: LogCursor, compared: ComparedLog): Omit<DiffLogSummary, keyof LogStanding> {
  const state = findNewerState(compared);
  const { log, first, last, entryCount, problemCount, isDamaged, committedThrough } = cursor;
  return {
    log: log.name,
    first: toStringOrNull(first?.index),
    last: toStringOrNull(last?.index),
    lastTerm: toStringOrNull(last?.term),
    newerState: state === undefined ? null : { index: String(state.index), term: String(state.term) },
    entries: entryCount,
    problems: problemCount,
    isDamaged,
    committedThrough: String(committedThrough),
    endsInDamage: problemCount > 0 && !cursor.hasReachedCleanEnd,
    twoHistoriesFrom: toStringOrNull(cursor.repeatedIndex),
  };
}

export function findLowestIndex(cursors: readonly LogCursor[]): bigint | undefined {
  let index: bigint | undefined;
  for (const { current } of cursors) {
    if (current !== undefined && (index === undefined || current.index < index)) index = current.index;
  }
  return index;
}

function areArraysEqual<T>(left: readonly T[], right: readonly T[]): boolean {
  return left.length === right.length && left.every((item, position) => item === right[position]);
}

function listLogNames(cursors: readonly LogCursor[]): readonly string[] {
  return cursors.map(({ log }) => log.name);
}

function toStringOrNull(value: bigint | undefined): string | null {
  return value === undefined ? null : String(value);
}
