// Filters the entries of a log by index, term, time, kind, `--grep` and `--where`.

import { getErrorMessage, RaftError } from '../../lib/errors.ts';
import type { LogTimes, TimedIndexRange } from '../source/foreign/log-times.ts';
import type { LogLocation } from '../source/locate.ts';
import type { LogItem } from '../source/log-file.ts';
import type { LogEntry } from '../systems/foreign-entry.ts';
import type { TimeHint } from '../systems/foreign-replay.ts';
import { listSearchableTexts } from './entry-summary.ts';
import { EntryValues, WHERE_SUBJECT } from './expression/entry-values.ts';
import { Expression } from './expression/expression.ts';
import { decodeEntryPayload, getPayloadTime } from './payload.ts';

/** The filters for a log. An entry is selected if it passes all that are given. */
export interface SelectionRequest {
  /** The first index, inclusive. */
  readonly from?: bigint | undefined;
  /** The last index, inclusive. */
  readonly to?: bigint | undefined;
  readonly term?: bigint | undefined;
  /** The earliest time, inclusive. See `EntryClock` for entries without a timestamp. */
  readonly since?: Date | undefined;
  /** The latest time, inclusive. */
  readonly until?: Date | undefined;
  /** The entry kinds to include. */
  readonly kind?: readonly string[] | undefined;
  /** A regular expression that must match one of the entry's searchable texts. */
  readonly grep?: string | undefined;
  /** A CEL condition over the variables of `WHERE_SUBJECT`. */
  readonly where?: string | undefined;
}

/** A description of a selection, for display. */
export interface SelectionLabel {
  /** The selection as command-line flags. */
  readonly flagsText: string;
  /** Whether the selection has an index range, in which case entries outside it may not have been read. */
  readonly hasIndexRange: boolean;
}

export interface SelectorDecision {
  readonly isShown: boolean;
  /** Whether reading can stop, because no later item can be selected. */
  readonly shouldStop: boolean;
}

const UINT64_MAX = 2n ** 64n - 1n;

/** Counts the entries that were read and those that were selected. */
export class MatchCount {
  read = 0;
  shown = 0;

  observe(item: LogItem, { isShown }: Pick<SelectorDecision, 'isShown'>): void {
    if (item.type !== 'entry') return;
    this.read++;
    if (isShown) this.shown++;
  }
}

/** A validated and compiled `SelectionRequest`. */
export class Selection {
  readonly from: bigint;
  readonly to: bigint;
  readonly #term: bigint | undefined;
  readonly #sinceMs: number;
  readonly #untilMs: number;
  readonly #kinds: readonly string[] | undefined;
  readonly #grep: RegExp | undefined;
  readonly #where: Expression<EntryValues> | undefined;
  /** The estimated times, for a log whose entries have no timestamps. */
  readonly #estimatedTimes: LogTimes | undefined;
  /** The indexes that may fall in the time range, for a log whose entries have no timestamps. */
  readonly indexesInTimeRange: TimedIndexRange | undefined;

  private constructor(
    { from = 0n, to = UINT64_MAX, term, since, until, kind, grep }: SelectionRequest,
    where: Expression<EntryValues> | undefined,
    estimatedTimes: LogTimes | undefined,
  ) {
    if (from > to) throw new RaftError('usage', `The range from index ${from} to ${to} is empty.`);
    if (since !== undefined && until !== undefined && since > until)
      throw new RaftError('usage', `${since.toISOString()} is after ${until.toISOString()}.`);
    this.from = from;
    this.to = to;
    this.#term = term;
    this.#sinceMs = since?.getTime() ?? Number.NEGATIVE_INFINITY;
    this.#untilMs = until?.getTime() ?? Number.POSITIVE_INFINITY;
    this.#kinds = kind;
    this.#grep = grep === undefined ? undefined : compileGrepPattern(grep);
    this.#where = where;
    this.#estimatedTimes = estimatedTimes;
    this.indexesInTimeRange = estimatedTimes?.findRange(this.#sinceMs, this.#untilMs);
  }

  /**
   * Compiles a request. Pass `estimatedTimes` for a log whose entries have no timestamps. Throws `usage` if a range
   * is empty, or if the regular expression or condition is invalid.
   */
  static async create(request: SelectionRequest, estimatedTimes?: LogTimes): Promise<Selection> {
    const { where } = request;
    return new Selection(
      request,
      where === undefined ? undefined : await Expression.compile<EntryValues>(where, WHERE_SUBJECT),
      estimatedTimes,
    );
  }

  /** Returns the estimated time of an entry without a timestamp, if estimates were loaded. */
  estimateTime({ index }: LogEntry): TimeHint | undefined {
    return this.#estimatedTimes?.estimateTime(index);
  }

  /** Whether entries are selected by their time. */
  get hasTimeRange(): boolean {
    return this.#sinceMs !== Number.NEGATIVE_INFINITY || this.#untilMs !== Number.POSITIVE_INFINITY;
  }

  /** Whether an entry passes all filters except the index range. `timeMs` comes from `EntryClock`. */
  matches(entry: LogEntry, timeMs: number | undefined): boolean {
    if (this.hasTimeRange && !this.#isInTimeRange(entry, timeMs)) return false;
    if (this.#term !== undefined && entry.term !== this.#term) return false;
    // Decoding is the expensive part, so skip it if no filter needs the payload.
    if (this.#kinds === undefined && this.#grep === undefined && this.#where === undefined) return true;
    const [values, ...otherValues] = EntryValues.listForEntry(entry, this.#where?.stringLiterals);
    if (values === undefined) return false;
    if (this.#kinds?.includes(values.kind) === false) return false;
    const grep = this.#grep;
    if (grep !== undefined && !listSearchableTexts(values.payload).some((text) => grep.test(text)))
      return false;
    const where = this.#where;
    return where === undefined || [values, ...otherValues].some((each) => where.evaluate(each));
  }

  #isInTimeRange({ index }: LogEntry, timeMs: number | undefined): boolean {
    if (this.indexesInTimeRange === undefined)
      return timeMs !== undefined && timeMs >= this.#sinceMs && timeMs <= this.#untilMs;
    const { from, to } = this.indexesInTimeRange;
    return index >= from && (to === undefined || index <= to);
  }

  /** Returns the location without the segments that end before the index range. */
  skipEarlierSegments(location: LogLocation): LogLocation {
    const { format } = location.segments[0];
    // Earlier segments still matter if an entry can inherit its time from them or, in an append-only log such as
    // etcd's, overwrite their entries.
    if (this.hasTimeRange || format?.isAppendOnly === true) return location;
    const { segments } = location;
    const start = segments.findLastIndex(
      ({ firstIndex }, position) => position > 0 && firstIndex !== undefined && firstIndex <= this.from,
    );
    const [first, ...rest] = segments.slice(Math.max(0, start));
    return first === undefined || start <= 0
      ? location
      : { ...location, segments: [first, ...rest], omitsEarlierSegments: true };
  }
}

/**
 * Applies a selection to the items of a log, in order. All damage in the index range is selected so that it is not
 * overlooked; it counts as having the index of the preceding entry. Reading stops at the first entry after the range.
 * When following a log, it stops at the last entry of the range, because the next one may never arrive.
 */
export class Selector {
  readonly #selection: Selection;
  readonly #isFollowing: boolean;
  /**
   * Whether the log is append-only, so that a new leader overwrites entries by appending others with the same
   * indexes.
   */
  readonly #canIndexesRepeat: boolean;
  readonly #clock = new EntryClock();
  #currentIndex = 0n;

  constructor(
    selection: Selection,
    { segments }: LogLocation,
    { isFollowing = false }: { readonly isFollowing?: boolean } = {},
  ) {
    this.#selection = selection;
    this.#canIndexesRepeat = segments[0].format?.isAppendOnly === true;
    this.#isFollowing = isFollowing;
  }

  evaluate(item: LogItem): SelectorDecision {
    const { from, to, hasTimeRange } = this.#selection;
    // Feed the clock even before the range: a later entry can inherit its time from these entries.
    const timeMs = hasTimeRange && item.type === 'entry' ? this.#clock.observe(item.frame) : undefined;
    if (item.type === 'entry') this.#currentIndex = item.frame.index;
    if (this.#currentIndex > to) return { isShown: false, shouldStop: !this.#canIndexesRepeat };
    const isInRange = this.#currentIndex >= from;
    const isLast = item.type === 'entry' && this.#currentIndex === to;
    const isShown = isInRange && (item.type === 'problem' || this.#selection.matches(item.frame, timeMs));
    return { isShown, shouldStop: isLast && this.#isFollowing && !this.#canIndexesRepeat };
  }
}

function compileGrepPattern(pattern: string): RegExp {
  try {
    return new RegExp(pattern, 'u');
  } catch (error) {
    const reason = getErrorMessage(error);
    throw new RaftError('usage', `--grep needs a regular expression: ${reason}.`, {
      suggestions: ['To match a special character itself, put a backslash before it: --grep "a\\.b"'],
      cause: error,
    });
  }
}

/** Assigns times to the entries of a log. The entries must arrive in order. */
class EntryClock {
  #timeMs: number | undefined;

  /**
   * Returns the entry's own time, or else the latest time of an earlier entry. Undefined if no entry has had a time
   * yet.
   */
  observe(entry: LogEntry): number | undefined {
    this.#timeMs = getPayloadTime(decodeEntryPayload(entry)) ?? this.#timeMs;
    return this.#timeMs;
  }
}
