// Filters the entries of a log by index, term, time, kind, `--grep` and `--where`.

import { getErrorMessage, RaftError } from '../../../lib/errors.ts';
import { listOperations } from '../../../machines/kv/operations.ts';
import type { LogEntry } from '../../model/foreign-entry.ts';
import type { TimeHint } from '../../model/foreign-replay.ts';
import type { LogTimes, TimedIndexRange } from '../foreign/log-times.ts';
import type { LogLocation } from '../locate.ts';
import type { LogItem } from '../log-file.ts';
import { listSearchableTexts } from './entry-summary.ts';
import { EntryVariables, WHERE_CONTEXT } from './expression/entry-values.ts';
import { Expression } from './expression/expression.ts';
import { MemberHistory } from './members.ts';
import { decodeEntryPayload, getPayloadKind, getPayloadTimeMs } from './payload.ts';
import { applyIgnoreCase, compileSearchPattern, type SearchOptions, searchItems } from './search-pattern.ts';
import { createWordFilter } from './word-filter.ts';

/** The filters for a log. An entry is selected if it passes all that are given. */
export interface SelectionRequest {
  /** The first index, inclusive. */
  readonly from?: bigint | undefined;
  /** The last index, inclusive. */
  readonly to?: bigint | undefined;
  readonly term?: bigint | undefined;
  /** The earliest time, inclusive. An entry without a timestamp inherits that of the preceding entry. */
  readonly since?: Date | undefined;
  /** The latest time, inclusive. */
  readonly until?: Date | undefined;
  /** Kinds of entry, or operations of the key-value store. */
  readonly kind?: readonly string[] | undefined;
  /** A regular expression that must match one of the entry's searchable texts. */
  readonly grep?: string | undefined;
  readonly 'ignore-case'?: boolean | undefined;
  /** If set, `grep` also searches what a row says about members, with these names. */
  readonly members?: MemberHistory | undefined;
  /** A CEL condition over the variables of `WHERE_CONTEXT`. */
  readonly where?: string | undefined;
  /** Keeps only this many of the entries that pass the filters: the last ones in the log. */
  readonly tail?: number | undefined;
}

/** The last entry that `tail` leaves out. Its index alone does not identify it, because indexes can repeat. */
export interface TailBoundary extends Pick<LogEntry, 'index' | 'offset'> {
  /** The highest index and term up to this entry. If it is removed or moved, a higher one begins the tail. */
  readonly indexMax: bigint;
  readonly termMax: bigint;
}

/** Returns an index before which nothing is selected, in a log without gaps that ends at `lastIndex`. */
export function computeFirstIndex(request: SelectionRequest, lastIndex: number): number {
  const { from = 1, to = Infinity, tail = Infinity, term, since, until, kind, grep, where } = request;
  const isFiltered = [term, since, until, kind, grep, where].some((filter) => filter !== undefined);
  return Math.max(Number(from), isFiltered ? 1 : Math.min(Number(to), lastIndex) + 1 - tail);
}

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

/** An entry that passes if one of `texts` matches `--grep`, and then `matchesRest`. */
interface PendingMatch {
  readonly texts: readonly string[];
  readonly matchesRest: () => boolean;
  /** Set by `Selector.search`. */
  isFound?: boolean | undefined;
}

interface UntimedChange {
  readonly description: string;
  readonly isShown: boolean;
}

const UINT64_MAX = 2n ** 64n - 1n;

const PUTS = [...listOperations(({ kind }) => kind === 'put'), 'set'];

/**
 * The table of `raft log inspect` shows operations in its `kind` column, so `--kind` accepts them too. Each also
 * selects the operations that do the same in etcd, Consul or Nomad, so that a search for deletes misses none.
 */
const SYNONYMS = new Map<string, readonly string[]>([
  ['put', PUTS],
  ['set', PUTS],
  [
    'delete',
    [...listOperations(({ kind }) => kind === 'delete'), 'delete-cas', 'delete-range', 'delete-tree', 'purge'],
  ],
  ['incr', ['increment']],
  ['expire', ['expire', 'expireKeys']],
  ['lock', ['lock', 'lock-acquire']],
  ['release', ['release', 'lock-release', 'unlock']],
]);

export const SELECTABLE_OPERATIONS: ReadonlyMap<string, readonly string[]> = new Map(
  [...SYNONYMS.keys(), ...listOperations(({ kind }) => kind !== 'query')].map((op) => [op, SYNONYMS.get(op) ?? [op]]),
);

export class MatchCount {
  readCount = 0;
  selectedCount = 0;

  observe(item: LogItem, { isShown }: Pick<SelectorDecision, 'isShown'>): void {
    if (item.type !== 'entry') return;
    this.readCount++;
    if (isShown) this.selectedCount++;
  }
}

/** A validated and compiled `SelectionRequest`. */
export class Selection {
  readonly fromIndex: bigint;
  readonly toIndex: bigint;
  readonly members: MemberHistory | undefined;
  readonly #term: bigint | undefined;
  readonly #sinceMs: number;
  readonly #untilMs: number;
  readonly #kinds: readonly string[] | undefined;
  readonly grepPattern: RegExp | undefined;
  readonly #mayMatchGrep: ReturnType<typeof createWordFilter>;
  readonly #whereCondition: Expression<EntryVariables> | undefined;
  /** The estimated times, for a log whose entries have no timestamps. */
  readonly #estimatedTimes: LogTimes | undefined;
  /** The indexes that may fall in the time range, for a log whose entries have no timestamps. */
  readonly indexesInTimeRange: TimedIndexRange | undefined;
  /** Where the time range has met entries without a timestamp: those it left out, and commands that inherited one. */
  readonly untimed: Partial<Record<'leftOut' | 'inherited', { readonly first: bigint; readonly last: bigint }>> = {};
  /** The changes of members that may lie on either side of a bound of the time range, by index. */
  readonly untimedChanges = new Map<bigint, UntimedChange>();
  /** The names with which `untimedChanges` are described, if `members` is not set. */
  changeNames: MemberHistory | undefined;
  /** Set once the log has been searched for its last entries. Without a boundary, no entry is left out. */
  tail: { readonly count: number; readonly boundary: TailBoundary | undefined } | undefined;

  private constructor(
    {
      from = 0n,
      to = UINT64_MAX,
      term,
      since,
      until,
      kind,
      grep,
      'ignore-case': ignoresCase,
      members,
    }: SelectionRequest,
    where: Expression<EntryVariables> | undefined,
    estimatedTimes: LogTimes | undefined,
  ) {
    if (from > to) throw new RaftError('usage', `The range from index ${from} to ${to} is empty.`);
    if (since !== undefined && until !== undefined && since > until)
      throw new RaftError('usage', `--since (${since.toISOString()}) is after --until (${until.toISOString()}).`);
    this.fromIndex = from;
    this.toIndex = to;
    this.members = members;
    this.#term = term;
    this.#sinceMs = since?.getTime() ?? Number.NEGATIVE_INFINITY;
    this.#untilMs = until?.getTime() ?? Number.POSITIVE_INFINITY;
    this.#kinds = kind?.map((each) => (each === 'config' ? 'configuration' : each));
    const pattern = grep && applyIgnoreCase(grep, ignoresCase);
    this.grepPattern = pattern === undefined ? undefined : compileGrepPattern(pattern);
    this.#mayMatchGrep = pattern === undefined ? undefined : createWordFilter(pattern);
    this.#whereCondition = where;
    this.#estimatedTimes = estimatedTimes;
    this.indexesInTimeRange = estimatedTimes?.findIndexRange(this.#sinceMs, this.#untilMs);
  }

  /** Throws `usage` if a range is empty, or if the regular expression or condition is invalid. */
  static async create(request: SelectionRequest, estimatedTimes?: LogTimes): Promise<Selection> {
    const { where } = request;
    const condition = where === undefined ? undefined : await Expression.compile<EntryVariables>(where, WHERE_CONTEXT);
    return new Selection(request, condition, estimatedTimes);
  }

  estimateTime({ index }: LogEntry): TimeHint | undefined {
    return this.#estimatedTimes?.estimateTime(index);
  }

  get hasTimeRange(): boolean {
    return this.#sinceMs !== Number.NEGATIVE_INFINITY || this.#untilMs !== Number.POSITIVE_INFINITY;
  }

  /** Whether an entry passes all filters except the index range. `timeMs` is its own or its inherited time. */
  matches(entry: LogEntry, timeMs: number | undefined, history?: MemberHistory): boolean | PendingMatch {
    return (!this.hasTimeRange || this.#isInTimeRange(entry, timeMs)) && this.#matchesContent(entry, history);
  }

  settle(match: boolean | PendingMatch): boolean {
    if (typeof match === 'boolean') return match;
    return (match.isFound ?? match.texts.some((text) => this.grepPattern?.test(text))) && match.matchesRest();
  }

  #matchesContent(entry: LogEntry, history: MemberHistory | undefined): boolean | PendingMatch {
    if (this.#term !== undefined && entry.term !== this.#term) return false;
    // Decoding is the expensive part, so skip it if no filter needs the payload.
    if (this.#kinds === undefined && this.grepPattern === undefined && this.#whereCondition === undefined) return true;
    if (entry.foreign === undefined && this.#mayMatchGrep?.(entry.command) === false) return false;
    // `--where` gets one set of variables for each key that the entry changes. All sets share the kind and payload.
    const [firstVars, ...otherVars] = EntryVariables.listPerChangedKey(entry, this.#whereCondition?.stringLiterals);
    if (firstVars === undefined) return false;
    if (![firstVars, ...otherVars].some((each) => this.#hasSelectedKind(each))) return false;
    const where = this.#whereCondition;
    const matchesRest = () => where === undefined || [firstVars, ...otherVars].some((each) => where.evaluate(each));
    if (this.grepPattern === undefined) return matchesRest();
    const { payload } = firstVars;
    const texts =
      this.members && history ? history.listSearchableTexts(entry.index, payload) : listSearchableTexts(payload);
    return { texts, matchesRest };
  }

  #hasSelectedKind(vars: EntryVariables): boolean {
    const isSelected = (kind: string) =>
      SELECTABLE_OPERATIONS.get(kind)?.includes(vars.storedOp) ?? kind === getPayloadKind(vars.payload);
    return this.#kinds?.some(isSelected) ?? true;
  }

  #isInTimeRange({ index }: LogEntry, timeMs: number | undefined): boolean {
    if (this.indexesInTimeRange === undefined)
      return timeMs !== undefined && timeMs >= this.#sinceMs && timeMs <= this.#untilMs;
    const { from, to } = this.indexesInTimeRange;
    return index >= from && (to === undefined || index <= to);
  }

  /** Records an entry without a timestamp. Returns whether it was added to `untimedChanges`. */
  recordUntimed(entry: LogEntry, inheritedTimeMs: number | undefined, history: MemberHistory): boolean {
    if (!this.hasTimeRange || this.#estimatedTimes !== undefined) return false;
    const outcome = inheritedTimeMs === undefined ? 'leftOut' : 'inherited';
    const payload = decodeEntryPayload(entry);
    if (outcome === 'leftOut' || getPayloadKind(payload) === 'command')
      this.untimed[outcome] = { first: this.untimed[outcome]?.first ?? entry.index, last: entry.index };
    if (inheritedTimeMs === undefined || getPayloadKind(payload) !== 'configuration') return false;
    if (!this.hasBoundBetween(inheritedTimeMs, Infinity) || !this.settle(this.#matchesContent(entry, history)))
      return false;
    const description = history.describe(entry.index, payload, Infinity);
    this.untimedChanges.set(entry.index, { description, isShown: this.#isInTimeRange(entry, inheritedTimeMs) });
    return true;
  }

  hasBoundBetween(fromMs: number, toMs: number): boolean {
    return (fromMs < this.#sinceMs && toMs >= this.#sinceMs) || (fromMs <= this.#untilMs && toMs > this.#untilMs);
  }

  /** Returns the location without the segments that end before `startIndex`. */
  skipEarlierSegments(location: LogLocation, startIndex = this.tail?.boundary?.index ?? this.fromIndex): LogLocation {
    const { format } = location.segments[0];
    // Skip nothing if an entry may inherit its time from an earlier segment, or if indexes can repeat, as in etcd.
    if (this.hasTimeRange || format?.canIndexesRepeat === true) return location;
    const { segments } = location;
    const firstNeededSegment = segments.findLastIndex(
      ({ firstIndex }, position) => position > 0 && firstIndex !== undefined && firstIndex <= startIndex,
    );
    const [first, ...rest] = segments.slice(Math.max(0, firstNeededSegment));
    return first === undefined || firstNeededSegment <= 0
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
  readonly #history: MemberHistory;
  readonly #isFollowing: boolean;
  /** True for etcd's log, which is never truncated: a new leader appends the same indexes again. */
  readonly #canIndexesRepeat: boolean;
  /** The latest timestamp so far, which an entry without one inherits. */
  #timeMs: number | undefined;
  /** The indexes added to `untimedChanges` since that timestamp. */
  readonly #openChanges: bigint[] = [];
  readonly #pendingMatches: PendingMatch[] = [];
  #currentIndex = 0n;
  /** Undefined once it is passed, so that the replacements of earlier entries are selected too. */
  #tailBoundary: TailBoundary | undefined;

  constructor(
    selection: Selection,
    { segments }: LogLocation,
    { isFollowing = false }: { readonly isFollowing?: boolean } = {},
  ) {
    this.#selection = selection;
    this.#history = new MemberHistory(selection.members ?? selection.changeNames);
    this.#canIndexesRepeat = segments[0].format?.canIndexesRepeat === true;
    this.#isFollowing = isFollowing;
    this.#tailBoundary = selection.tail?.boundary;
  }

  /** If so, evaluate a batch of items and await `search` before reading `isShown`, which could otherwise block. */
  get needsSearch(): boolean {
    return this.#selection.grepPattern !== undefined;
  }

  /** Runs `--grep` on the entries that were evaluated since the last call. */
  async search(options?: SearchOptions): Promise<void> {
    const [pattern, matches] = [this.#selection.grepPattern, this.#pendingMatches.splice(0)];
    if (pattern === undefined || matches.length === 0) return;
    const results = await searchItems(
      pattern,
      matches.map(({ texts }) => texts),
      options,
    );
    for (const [i, match] of matches.entries()) match.isFound = results[i];
  }

  evaluate(item: LogItem): SelectorDecision {
    const { fromIndex, toIndex, hasTimeRange, members } = this.#selection;
    if (hasTimeRange || members !== undefined) this.#history.observeItem({ item });
    // Track times even before the index range, because an entry in the range can inherit its time from an earlier one.
    const timeMs = hasTimeRange && item.type === 'entry' ? getPayloadTimeMs(decodeEntryPayload(item.frame)) : undefined;
    if (timeMs !== undefined) this.#advanceTime(timeMs);
    if (item.type === 'entry') this.#currentIndex = item.frame.index;
    if (this.#currentIndex > toIndex) return { isShown: false, shouldStop: !this.#canIndexesRepeat };
    const isInRange = this.#advanceToTail(item) && this.#currentIndex >= fromIndex;
    const isUntimed = isInRange && item.type === 'entry' && timeMs === undefined;
    if (isUntimed && this.#selection.recordUntimed(item.frame, this.#timeMs, this.#history))
      this.#openChanges.push(item.frame.index);
    const isLastOfRange = item.type === 'entry' && this.#currentIndex === toIndex;
    const shouldStop = isLastOfRange && this.#isFollowing && !this.#canIndexesRepeat;
    const selection = this.#selection;
    const match = isInRange && (item.type === 'problem' || selection.matches(item.frame, this.#timeMs, this.#history));
    if (typeof match === 'boolean') return { isShown: match, shouldStop };
    this.#pendingMatches.push(match);
    return new PendingDecision(selection, match, shouldStop);
  }

  /** A change of members is not in doubt if the timestamps around it are on the same side of the time range. */
  #advanceTime(timeMs: number): void {
    for (const index of this.#openChanges.splice(0))
      if (!this.#selection.hasBoundBetween(this.#timeMs ?? timeMs, timeMs))
        this.#selection.untimedChanges.delete(index);
    this.#timeMs = timeMs;
  }

  /** Returns whether the item comes after the tail's boundary. */
  #advanceToTail(item: LogItem): boolean {
    const boundary = this.#tailBoundary;
    if (boundary === undefined || item.type !== 'entry') return boundary === undefined;
    const { index, term, offset } = item.frame;
    const isPast = index > boundary.indexMax || term > boundary.termMax;
    if (isPast || (index === boundary.index && offset === boundary.offset)) this.#tailBoundary = undefined;
    return isPast;
  }
}

class PendingDecision implements SelectorDecision {
  readonly shouldStop: boolean;
  readonly #selection: Selection;
  readonly #match: PendingMatch;

  constructor(selection: Selection, match: PendingMatch, shouldStop: boolean) {
    this.#selection = selection;
    this.#match = match;
    this.shouldStop = shouldStop;
  }

  get isShown(): boolean {
    return this.#selection.settle(this.#match);
  }
}

function compileGrepPattern(pattern: string): RegExp {
  try {
    return compileSearchPattern(pattern);
  } catch (error) {
    const reason = getErrorMessage(error);
    throw new RaftError('usage', `--grep needs a regular expression: ${reason}.`, {
      suggestions: ['To match a special character itself, put a backslash before it: --grep "a\\.b"'],
      cause: error,
    });
  }
}
