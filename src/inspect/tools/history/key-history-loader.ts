import type { RaftError } from '../../../lib/errors.ts';
import { maxBigInt } from '../../../lib/math.ts';
import { decodeEntryPayload } from '../../log/entry/payload.ts';
import { SecretMasker } from '../../log/entry/secrets.ts';
import { classifyRequest } from '../../log/index/row-content.ts';
import { TimeSlice } from '../../log/index/time-slice.ts';
import type { WriterStatus } from '../../log/read-log.ts';
import { ChangeWindow } from '../../log/replay/change-window.ts';
import {
  type ChangeRecorder,
  type ChangeSink,
  type KeyChange,
  type LogReplay,
  LogTruncatedError,
  type RecorderOptions,
  type ReplayedEntry,
  type ReplaySource,
} from '../../log/replay/log-replay.ts';
import type { TimeHint } from '../../model/foreign-replay.ts';
import { BackgroundRun, isPermanentLogError } from './background-run.ts';
import { EntryOutcomes, type Outcome } from './entry-outcomes.ts';

/** An entry, and one of the keys that its command writes. */
export interface KeyAtEntry {
  readonly key: string;
  readonly index: bigint;
}

/** The change that an entry made to a key, with the key's previous and next changes. */
export interface KeyChangeContext {
  readonly type: 'changes';
  readonly key: string;
  /** The change at the entry. Undefined if the entry did not change the key and no rejected write was recorded. */
  readonly change: KeyChange | undefined;
  readonly previous: KeyChange | undefined;
  readonly next: KeyChange | undefined;
  /** The first index after a gap in the log, if there is a gap before the selected entry. */
  readonly resumedAt?: bigint | undefined;
  /** Whether the log is still being read, so that an undefined `next` may yet be found. */
  readonly isReading: boolean;
}

/** When an entry was written, and by which program, as far as that is known. */
export interface EntryOrigin {
  readonly time: TimeHint | undefined;
  readonly program: string | undefined;
}

/** By log index. */
export type EntryOrigins = ReadonlyMap<bigint, EntryOrigin | undefined>;

export interface EntryOutcome {
  readonly type: Outcome;
  /** The keys that the end of a lease deleted. They are known only near the queried entry. */
  readonly leaseKeys?: readonly string[] | undefined;
}

export type KeyHistoryResult =
  KeyChangeContext | { readonly type: 'reading' } | { readonly type: 'unavailable'; readonly reason: string };

type ChangedKeysResult =
  { readonly type: 'keys'; readonly keys: readonly string[] } | Exclude<KeyHistoryResult, KeyChangeContext>;

/** If the snapshot or database of a foreign log is larger than this, only the queried key is loaded from it. */
const FULL_STATE_BYTES_MAX = 128 * 1024 * 1024;

export interface KeyHistoryLoaderOptions extends Pick<RecorderOptions, 'formatValue'> {
  /** Whether a node is writing to the log. Default: `none`. */
  readonly writerStatus?: WriterStatus | undefined;
  readonly areSecretsMasked: boolean;
  /** Enables `findOutcome`. Only the replay of a native log is exact enough. */
  readonly tracksOutcomes?: boolean;
  /** The memory limit for the changes before the queried entry, and for those after it. Default: see `ChangeWindow`. */
  readonly sideBytesMax?: number | undefined;
  /** Called when the result of the latest query may have changed. */
  readonly onUpdate: () => void;
}

/**
 * Finds what an entry did to a key, and the key's previous and next changes. The log is read in the background, once
 * for all keys. It is read again only after a truncation, after appends to a foreign log, or for a distant entry if
 * the changes do not all fit in memory.
 */
export class KeyHistoryLoader {
  readonly #source: ReplaySource;
  readonly #options: KeyHistoryLoaderOptions;
  #pendingQuery: KeyAtEntry | undefined;
  #pass: LogPass | undefined;
  #lastQueriedIndex = 0n;
  #hasTooManyKeys = false;
  /** They outlast a pass, so that the list keeps its marks while the log is read again. */
  #outcomes = new EntryOutcomes();
  #neededOutcomeIndex = 0n;
  /** The latest result. It is cached because the screen is redrawn on every key press. */
  #cachedQuery:
    | {
        readonly pass: LogPass;
        readonly target: KeyAtEntry;
        readonly lastReadIndex: bigint;
        readonly hasEnded: boolean;
        readonly result: KeyHistoryResult;
      }
    | undefined;

  constructor(source: ReplaySource, options: KeyHistoryLoaderOptions) {
    this.#source = source;
    this.#options = options;
  }

  /** Returns what is known so far, and reads on in the background if needed. Call it again after `onUpdate`. */
  query(target: KeyAtEntry, lastEntryIndex: bigint = target.index): KeyHistoryResult {
    const isNewIndex = target.index !== this.#lastQueriedIndex;
    this.#lastQueriedIndex = target.index;
    this.#pendingQuery = target;
    // In a damaged log, the last entry need not have the highest index.
    const lastLogIndex = maxBigInt(lastEntryIndex, target.index);
    let pass = this.#pass;
    // A selection that rests on an older entry is not refreshed, because its pane would blink with every append.
    const shouldRefresh = pass?.hasEnded === true && (isNewIndex || target.index > pass.lastLogIndexAtStart);
    if (shouldRefresh) pass?.continueTo(lastLogIndex);
    if (pass?.canAnswer(target) !== true || (shouldRefresh && pass.needsReread(target, lastLogIndex))) {
      pass?.backgroundRun.close();
      pass = this.#startPass(target, lastLogIndex);
    }
    const result = this.#getCachedOrCompute(pass, target);
    if (!pass.hasReadEnough(result)) this.#resumePass(pass);
    return result;
  }

  #startPass({ key, index }: KeyAtEntry, lastLogIndex: bigint): LogPass {
    const onlyKey = this.#hasTooManyKeys ? key : undefined;
    const outcomes = this.#options.tracksOutcomes ? this.#outcomes : undefined;
    this.#pass = new LogPass(this.#source, this.#options, { targetIndex: index, onlyKey, lastLogIndex, outcomes });
    return this.#pass;
  }

  /** Reads on in the background until the outcomes up to `index` are known. It shares the pass of `query`. */
  requestOutcomes(index: bigint, lastEntryIndex = index): void {
    this.#neededOutcomeIndex = index;
    if (index <= this.#outcomes.lastIndex) return;
    const pass = this.#pass ?? this.#startPass({ key: '', index }, lastEntryIndex);
    // The next query will be for one of the listed entries.
    if (this.#pendingQuery === undefined) pass.advanceTarget(index);
    if (pass.hasEnded) pass.continueTo(lastEntryIndex, { isQuiet: true });
    if (!pass.hasEnded) this.#resumePass(pass);
  }

  get isReadingOutcomes(): boolean {
    return this.#pass?.hasEnded === false && this.#outcomes.lastIndex < this.#neededOutcomeIndex;
  }

  findOutcome(index: bigint): EntryOutcome {
    return { type: this.#outcomes.find(index), leaseKeys: this.#pass?.leaseKeys.get(index) };
  }

  /** Like `query`, but finds the keys that an entry changed, for an entry that does not name them. */
  queryKeys(index: bigint, lastEntryIndex?: bigint): ChangedKeysResult {
    if (this.#hasTooManyKeys) return { type: 'unavailable', reason: 'Unknown, because the log has too many keys.' };
    // A pass tracks all keys, so a query for any key reads the entry.
    const result = this.query({ key: '', index }, lastEntryIndex);
    return result.type === 'changes' ? { type: 'keys', keys: this.#pass?.listKeys(index) ?? [] } : result;
  }

  #getCachedOrCompute(pass: LogPass, target: KeyAtEntry): KeyHistoryResult {
    const cached = this.#cachedQuery;
    const isSameQuery =
      cached?.pass === pass && cached.target.key === target.key && cached.target.index === target.index;
    const { hasEnded, lastReadIndex } = pass;
    const isCacheCurrent = cached?.lastReadIndex === lastReadIndex && cached.hasEnded === hasEnded;
    if (isSameQuery && isCacheCurrent && pass.hasReadEnough(cached.result)) return cached.result;
    const result = pass.computeResult(target);
    this.#cachedQuery = { pass, target, lastReadIndex, hasEnded, result };
    return result;
  }

  /** Uses only what has been read for `query`, so it may know nothing about a distant entry. */
  findOrigin(target: KeyAtEntry): EntryOrigin | undefined {
    return this.#pass?.findOrigin(target);
  }

  /** Cancels the pending query, which pauses background reading. */
  cancelQuery(): void {
    this.#pendingQuery = undefined;
  }

  /** Discards the results if they depend on entries from `index` on, which are being replaced. */
  invalidateFrom(index: bigint): void {
    if (index <= maxBigInt(this.#pass?.lastReadIndex ?? 0n, this.#outcomes.lastIndex)) this.close();
  }

  close(): void {
    this.cancelQuery();
    this.#pass?.backgroundRun.close();
    this.#pass = undefined;
    this.#cachedQuery = undefined;
    this.#outcomes = new EntryOutcomes();
  }

  /** Reads until the latest query is answered, then reads ahead for later queries until the change window is full. */
  #resumePass(pass: LogPass): void {
    void pass.backgroundRun.resume({
      needsMoreSteps: () =>
        this.isReadingOutcomes ||
        (this.#pendingQuery !== undefined && !pass.hasReadEnough(pass.computeResult(this.#pendingQuery))),
      onStep: ({ value }) => {
        pass.hasEnded = value !== 'reading';
      },
      onProgress: () => this.#options.onUpdate(),
      onPause: (error) => {
        if (error !== undefined) this.#handleFailure(pass, error);
        if (this.#pendingQuery !== undefined || this.#neededOutcomeIndex > 0n) this.#options.onUpdate();
      },
    });
  }

  #handleFailure(pass: LogPass, error: RaftError): void {
    pass.failure = error;
    pass.hasEnded = true;
    if (error instanceof LogTruncatedError) [this.#pass, this.#outcomes] = [undefined, new EntryOutcomes()];
    if (error.code !== 'too-large' || pass.onlyKey !== undefined) return;
    // Too many keys for memory: track only the selected key.
    this.#hasTooManyKeys = true;
    this.#pass = undefined;
  }
}

function describeFailure({ code, message }: RaftError): string {
  return code === 'damaged' ? 'Unknown, because an earlier part of the log is damaged.' : message;
}

interface PassStart {
  readonly targetIndex: bigint;
  readonly onlyKey: string | undefined;
  readonly lastLogIndex: bigint;
  readonly outcomes: EntryOutcomes | undefined;
}

/** One pass over the log from its start. Its `ChangeWindow` keeps the changes near the queried entry. */
class LogPass {
  readonly backgroundRun = new BackgroundRun((signal) => this.#read(signal));
  /** The only key that this pass tracks, to save memory; undefined if it tracks all keys. */
  readonly onlyKey: string | undefined;
  lastReadIndex = 0n;
  /** The last index that the caller knew when the pass started, or last continued. The files may have had more. */
  lastLogIndexAtStart: bigint;
  hasEnded = false;
  failure: RaftError | undefined;
  /** The keys that each end of a lease deleted, by index. Only entries in the window are kept, to bound memory. */
  readonly leaseKeys = new Map<bigint, readonly string[]>();
  readonly #outcomes: EntryOutcomes | undefined;
  readonly #source: ReplaySource;
  readonly #options: KeyHistoryLoaderOptions;
  readonly #window: ChangeWindow<unknown>;
  /** The programs of the entries that were shown, because each redraw asks for all visible ones. */
  readonly #programs = new Map<bigint, string | undefined>();
  #recorder: ChangeRecorder | undefined;
  #canContinue = false;
  /** Whether the pass reads appended entries only for their outcomes. The selected entry's pane must not blink. */
  #isQuiet = false;
  #indexesAfterGaps: readonly bigint[] = [];

  constructor(source: ReplaySource, options: KeyHistoryLoaderOptions, start: PassStart) {
    this.#source = source;
    this.#options = options;
    this.#window = new ChangeWindow(start.targetIndex, options.sideBytesMax);
    this.onlyKey = start.onlyKey;
    this.#outcomes = start.outcomes;
    this.lastLogIndexAtStart = start.lastLogIndex;
  }

  /** Whether this pass has the result for `target`, or will reach it. */
  canAnswer(target: KeyAtEntry): boolean {
    return (this.onlyKey === undefined || this.onlyKey === target.key) && this.#window.containsIndex(target.index);
  }

  advanceTarget(index: bigint): void {
    this.#window.advanceTarget(index);
  }

  /** Goes on if the log has grown, even by entries that were already read: a new leader may have replaced those. */
  continueTo(lastLogIndex: bigint, { isQuiet = false } = {}): void {
    if (!this.#canContinue || this.failure !== undefined || lastLogIndex <= this.lastLogIndexAtStart) return;
    this.lastLogIndexAtStart = lastLogIndex;
    this.hasEnded = false;
    this.#isQuiet = isQuiet;
  }

  /** Whether this pass has ended with a transient error, or appended entries may change its result. */
  needsReread(target: KeyAtEntry, lastLogIndex: bigint): boolean {
    if (!this.hasEnded) return false;
    if (this.failure !== undefined && !isPermanentLogError(this.failure)) return true;
    // Appends do not help a pass that failed at an entry which was complete before it started.
    if (this.failure !== undefined && this.lastReadIndex < this.lastLogIndexAtStart) return false;
    if (lastLogIndex <= this.lastLogIndexAtStart || lastLogIndex <= this.lastReadIndex) return false;
    const result = this.computeResult(target);
    // Appended entries matter only if the key's next change has not been found yet.
    return result.type !== 'changes' || result.next === undefined;
  }

  hasReadEnough(result: KeyHistoryResult): boolean {
    return this.hasEnded || (this.#window.isFull && result.type === 'changes' && !result.isReading);
  }

  computeResult({ key, index }: KeyAtEntry): KeyHistoryResult {
    if (index > this.lastReadIndex) {
      if (this.failure !== undefined) return { type: 'unavailable', reason: describeFailure(this.failure) };
      if (!this.hasEnded) {
        this.#window.advanceTarget(index);
        return { type: 'reading' };
      }
      return { type: 'unavailable', reason: 'Unknown, because the replay did not reach this entry.' };
    }
    const adjacent = this.#window.findAdjacent(key, index);
    const [change, previous, next] = [adjacent.change, adjacent.previous, adjacent.next].map((item) =>
      item === undefined ? undefined : this.#recorder?.toKeyChange(item, key),
    );
    const resumedAt = this.#indexesAfterGaps.findLast((each) => each <= index);
    const gapField = resumedAt === undefined ? {} : { resumedAt };
    return {
      type: 'changes',
      key,
      change,
      previous,
      next,
      ...gapField,
      isReading: next === undefined && !this.hasEnded && !this.#isQuiet,
    };
  }

  listKeys(index: bigint): readonly string[] {
    return this.#window.listKeys(index);
  }

  findOrigin({ key, index }: KeyAtEntry): EntryOrigin | undefined {
    if (index > this.lastReadIndex) return undefined;
    if (!this.#programs.has(index)) {
      const { change } = this.#window.findAdjacent(key, index);
      const program = change === undefined ? undefined : this.#recorder?.toKeyChange(change, key).program;
      this.#programs.set(index, program ?? undefined);
    }
    return { time: this.#recorder?.estimateTime?.(index), program: this.#programs.get(index) };
  }

  #record(entry: ReplayedEntry, sink: ChangeSink<unknown>): void {
    const { frame, effect } = entry;
    // For the outcomes, the replay reports all keys even if the pass tracks one. Recording them all would be slow.
    const isTracked = ({ key }: { readonly key: string }) => key === this.onlyKey;
    const isSkipped =
      this.#outcomes &&
      this.onlyKey !== undefined &&
      !effect.changes.some(isTracked) &&
      !effect.touched?.some(isTracked);
    if (!isSkipped) this.#recorder?.record(entry, sink);
    this.lastReadIndex = frame.index;
    this.#outcomes?.add(entry);
    const mayEndLease =
      this.#outcomes && !isSkipped && effect.changes[0]?.after === null && this.#window.containsIndex(frame.index);
    if (mayEndLease && classifyRequest(decodeEntryPayload(frame)) === 'lease end')
      this.leaseKeys.set(
        frame.index,
        effect.changes.map(({ key }) => key),
      );
  }

  #dropOldLeaseKeys(): void {
    for (const index of this.leaseKeys.keys()) {
      if (this.#window.containsIndex(index)) return;
      this.leaseKeys.delete(index);
    }
  }

  /**
   * Yields after each time slice, and at the log's end. Throws `too-large` if there are too many keys, and may throw
   * if `signal` aborts.
   */
  async *#read(signal: AbortSignal): AsyncGenerator<'reading' | 'at-end', void> {
    const key = this.onlyKey;
    const { writerStatus = 'none', areSecretsMasked, formatValue } = this.#options;
    const stateBytesMax = key === undefined ? FULL_STATE_BYTES_MAX : undefined;
    const replay = await this.#source.replay({
      goal: 'changes',
      key: this.#outcomes ? undefined : key,
      writerStatus,
      stateBytesMax,
      signal,
      isFollowing: true,
    });
    this.#canContinue = replay.readAppended !== undefined;
    this.#recorder = replay.createRecorder({ secrets: new SecretMasker(areSecretsMasked), formatValue });
    this.#indexesAfterGaps = replay.gaps.indexesAfterGaps;
    const sink: ChangeSink<unknown> = {
      // A replay of one key also reports rejected writes of other keys. Drop those, but keep changes of key ranges.
      add: (change) => {
        if (change.coversKey !== undefined || (key ?? change.key) === change.key) this.#window.add(change);
      },
      findLatest: (name) => this.#window.findLatest(name),
    };
    for (let batches: LogReplay['batches'] | undefined = replay.batches; batches; batches = replay.readAppended?.()) {
      const slice = new TimeSlice();
      for await (const batch of batches) {
        for (const entry of batch) this.#record(entry, sink);
        if (!slice.isExpired) continue;
        this.#dropOldLeaseKeys();
        yield 'reading';
        slice.restart();
      }
      if (this.#canContinue) yield 'at-end';
    }
  }
}
