import { getErrorMessage, RaftError } from '../../lib/errors.ts';
import type { DatedRange, LogTimes } from '../source/foreign/log-times.ts';
import type { LogLocation } from '../source/locate.ts';
import type { LogItem } from '../source/log-file.ts';
import type { LogEntry } from '../systems/foreign-entry.ts';
import type { TimeHint } from '../systems/foreign-replay.ts';
import { EntryClock } from './entry-clock.ts';
import { searchableTexts } from './entry-words.ts';
import { EntryValues, WHERE_SUBJECT } from './expression/entry-values.ts';
import { Expression } from './expression/expression.ts';

/** An entry is selected if it meets all conditions that are given. */
export interface SelectionRequest {
  /** The first index. */
  readonly from?: bigint | undefined;
  /** The last index. */
  readonly to?: bigint | undefined;
  readonly term?: bigint | undefined;
  /** The first time. See `EntryClock` for entries without one. */
  readonly since?: Date | undefined;
  /** The last time. */
  readonly until?: Date | undefined;
  /** Any of these kinds. */
  readonly kind?: readonly string[] | undefined;
  /** A regular expression over `searchableTexts`. */
  readonly grep?: string | undefined;
  /** A condition over `WHERE_SUBJECT`. */
  readonly where?: string | undefined;
}

/** A selection for people. */
export interface SelectionWords {
  /** The flags as they can be typed. */
  readonly words: string;
  /** It has a range of indexes, so entries outside it may not have been read. */
  readonly isRange: boolean;
}

export interface ItemVerdict {
  readonly isShown: boolean;
  /** No later item can be selected. */
  readonly isOver: boolean;
}

const UINT64_MAX = 2n ** 64n - 1n;

/** Counts the entries that were read and those that were selected. */
export class MatchCount {
  read = 0;
  shown = 0;

  see(item: LogItem, { isShown }: Pick<ItemVerdict, 'isShown'>): void {
    if (item.type !== 'entry') return;
    this.read++;
    if (isShown) this.shown++;
  }
}

/** A parsed request. */
export class Selection {
  readonly from: bigint;
  readonly to: bigint;
  readonly #term: bigint | undefined;
  readonly #sinceMs: number;
  readonly #untilMs: number;
  readonly #kinds: readonly string[] | undefined;
  readonly #grep: RegExp | undefined;
  readonly #where: Expression<EntryValues> | undefined;
  /** Only of a log whose entries have no times. */
  readonly #times: LogTimes | undefined;
  /** Which entries of it may have been written in the span of time. */
  readonly dated: DatedRange | undefined;

  private constructor(
    { from = 0n, to = UINT64_MAX, term, since, until, kind, grep }: SelectionRequest,
    where: Expression<EntryValues> | undefined,
    times: LogTimes | undefined,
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
    this.#grep = grep === undefined ? undefined : regularExpression(grep);
    this.#where = where;
    this.#times = times;
    this.dated = times?.between(this.#sinceMs, this.#untilMs);
  }

  /**
   * `times` are needed for a log whose entries have none. Errors: `usage` for an empty range, an invalid regular expression
   * and an invalid condition.
   */
  static async of(request: SelectionRequest, times?: LogTimes): Promise<Selection> {
    const { where } = request;
    return new Selection(
      request,
      where === undefined ? undefined : await Expression.compile<EntryValues>(where, WHERE_SUBJECT),
      times,
    );
  }

  /** When an entry without a time was written, if that was looked up. */
  timeOf({ index }: LogEntry): TimeHint | undefined {
    return this.#times?.timeOf(index);
  }

  /** Whether entries are selected by their time. */
  get hasTimes(): boolean {
    return this.#sinceMs !== Number.NEGATIVE_INFINITY || this.#untilMs !== Number.POSITIVE_INFINITY;
  }

  /** Whether an entry meets all conditions but the range of indexes. `timeMs` is that of `EntryClock`. */
  matches(frame: LogEntry, timeMs: number | undefined): boolean {
    if (this.hasTimes && !this.#isInTime(frame, timeMs)) return false;
    if (this.#term !== undefined && frame.term !== this.#term) return false;
    // To decode entries takes most of the time.
    if (this.#kinds === undefined && this.#grep === undefined && this.#where === undefined) return true;
    const [values, ...others] = EntryValues.allOf(frame, this.#where?.texts);
    if (values === undefined) return false;
    if (this.#kinds?.includes(values.kind) === false) return false;
    const grep = this.#grep;
    if (grep !== undefined && !searchableTexts(values.payload).some((text) => grep.test(text))) return false;
    const where = this.#where;
    return where === undefined || [values, ...others].some((each) => where.holds(each));
  }

  #isInTime({ index }: LogEntry, timeMs: number | undefined): boolean {
    if (this.dated === undefined)
      return timeMs !== undefined && timeMs >= this.#sinceMs && timeMs <= this.#untilMs;
    const { from, to } = this.dated;
    return index >= from && (to === undefined || index <= to);
  }

  /** The log without the segments that end before the range. */
  segmentsOf(location: LogLocation): LogLocation {
    const { format } = location.segments[0];
    // An entry can have its time from an earlier segment, and replace one of an earlier segment.
    if (this.hasTimes || format?.isAppendOnly === true) return location;
    const { segments } = location;
    const start = segments.findLastIndex(
      ({ firstIndex }, at) => at > 0 && firstIndex !== undefined && firstIndex <= this.from,
    );
    const [first, ...rest] = segments.slice(Math.max(0, start));
    return first === undefined || start <= 0
      ? location
      : { ...location, segments: [first, ...rest], isPart: true };
  }
}

/**
 * Applies a selection to the items of a log in order. All damage in the range is selected, so that nobody overlooks it;
 * its position is that of the entry before it. Reading ends at the first entry after the range. When a log is followed,
 * it ends at the last entry of the range, because the next one may never come.
 */
export class Selector {
  readonly #selection: Selection;
  readonly #isFollowing: boolean;
  /** A new leader overwrites entries by writing others with the same indexes behind them. */
  readonly #canReturn: boolean;
  readonly #clock = new EntryClock();
  #position = 0n;

  constructor(
    selection: Selection,
    { segments }: LogLocation,
    { isFollowing = false }: { readonly isFollowing?: boolean } = {},
  ) {
    this.#selection = selection;
    this.#canReturn = segments[0].format?.isAppendOnly === true;
    this.#isFollowing = isFollowing;
  }

  see(item: LogItem): ItemVerdict {
    const { from, to, hasTimes } = this.#selection;
    // Entries before the range count too: a later one can have its time from them.
    const timeMs = hasTimes && item.type === 'entry' ? this.#clock.see(item.frame) : undefined;
    if (item.type === 'entry') this.#position = item.frame.index;
    if (this.#position > to) return { isShown: false, isOver: !this.#canReturn };
    const isInside = this.#position >= from;
    const isLast = item.type === 'entry' && this.#position === to;
    const isShown = isInside && (item.type === 'problem' || this.#selection.matches(item.frame, timeMs));
    return { isShown, isOver: isLast && this.#isFollowing && !this.#canReturn };
  }
}

function regularExpression(pattern: string): RegExp {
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
