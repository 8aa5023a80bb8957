import type { RaftError } from '../../lib/errors.ts';
import { TimeSlice } from '../browse/time-slice.ts';
import { SecretMasker } from '../entry/secrets.ts';
import type { WriterStatus } from '../source/read-log.ts';
import { BackgroundRun, isPermanentLogError } from './background-run.ts';
import { type AdjacentChanges, ChangeWindow } from './change-window.ts';
import type { ChangeRecorder, ChangeSink, KeyChange, ReplaySource } from './log-replay.ts';

/** An entry, and one of the keys that its command writes. */
export interface KeyAtEntry {
  readonly key: string;
  readonly index: bigint;
}

/** The change that an entry made to a key, with the key's previous and next changes. */
export interface KeyChangeContext {
  readonly type: 'story';
  readonly key: string;
  /** Undefined if the entry changed nothing and the log gives no reason. */
  readonly change: KeyChange | undefined;
  readonly previous: KeyChange | undefined;
  readonly next: KeyChange | undefined;
  /** The first index after a gap in the log, if there is a gap before the selected entry. */
  readonly resumedAt?: bigint | undefined;
  /** Whether the log is still being read, so that an undefined `next` may yet be found. */
  readonly isReading: boolean;
}

export type KeyHistoryResult =
  | KeyChangeContext
  | { readonly type: 'reading' }
  | { readonly type: 'refused'; readonly reason: string };

export interface KeyHistoryLoaderOptions extends Omit<NearbyOptions, 'key'> {
  /** Called when the result of the latest query may have changed. */
  readonly onUpdate: () => void;
}

/** One pass over the log, from its start. */
interface LogPass {
  readonly changes: NearbyChanges;
  /** The only key that this pass tracks; undefined if it tracks all keys. */
  readonly key: string | undefined;
  readonly background: BackgroundRun<void>;
  /** The last index of the log when the pass started. */
  readonly logEnd: bigint;
  hasEnded: boolean;
  failure: RaftError | undefined;
}

/** The largest saved state that is loaded in full. From a larger one, only one key's values are loaded. */
const FULL_STATE_BYTES_MAX = 128 * 1024 * 1024;

export interface NearbyOptions {
  readonly writer?: WriterStatus | undefined;
  readonly areSecretsMasked: boolean;
  /** The memory limit for the changes on each side of the entry. `ChangeWindow` supplies the default. */
  readonly sideBytesMax?: number | undefined;
  /** Restricts tracking to one key, to save memory. Default: all keys. */
  readonly key?: string | undefined;
}

/**
 * Finds what an entry did to a key, and the key's previous and next changes. The log is read in the background, once
 * for all keys. It is read again only after appends, or for a distant entry if the changes do not all fit in memory.
 */
export class KeyHistoryLoader {
  readonly #source: ReplaySource;
  readonly #options: KeyHistoryLoaderOptions;
  /** The query that the caller is waiting for, if any. */
  #wanted: KeyAtEntry | undefined;
  #pass: LogPass | undefined;
  #lastQueriedIndex = 0n;
  #hasTooManyKeys = false;
  /** The latest result. It is cached because the screen is redrawn on every key press. */
  #cached:
    | {
        readonly run: LogPass;
        readonly step: KeyAtEntry;
        readonly reached: bigint;
        readonly hasEnded: boolean;
        readonly answer: KeyHistoryResult;
      }
    | undefined;

  constructor(source: ReplaySource, options: KeyHistoryLoaderOptions) {
    this.#source = source;
    this.#options = options;
  }

  /**
   * Returns what is known so far, and reads on in the background if needed. `logEnd` is the log's current last index.
   * Call it again after `onUpdate`.
   */
  query(target: KeyAtEntry, logEnd: bigint = target.index): KeyHistoryResult {
    const isNewIndex = target.index !== this.#lastQueriedIndex;
    this.#lastQueriedIndex = target.index;
    this.#wanted = target;
    if (
      this.#pass === undefined ||
      !canServe(this.#pass, target) ||
      (isNewIndex && isStale(this.#pass, target, logEnd))
    )
      this.#startPass(target, logEnd);
    const pass = this.#pass;
    if (pass === undefined) return { type: 'reading' };
    const answer = this.#getCachedOrCompute(pass, target);
    if (!hasReadEnough(pass, answer)) this.#resumePass(pass);
    return answer;
  }

  #getCachedOrCompute(pass: LogPass, target: KeyAtEntry): KeyHistoryResult {
    const cached = this.#cached;
    const isSame =
      cached?.run === pass && cached.step.key === target.key && cached.step.index === target.index;
    const {
      hasEnded,
      changes: { reached },
    } = pass;
    const isCurrent = cached?.reached === reached && cached.hasEnded === hasEnded;
    if (isSame && isCurrent && hasReadEnough(pass, cached.answer)) return cached.answer;
    const answer = computeResult(pass, target);
    this.#cached = { run: pass, step: target, reached, hasEnded, answer };
    return answer;
  }

  /** Cancels the pending query, which pauses background reading. */
  stop(): void {
    this.#wanted = undefined;
  }

  /** Discards the results if they depend on entries from `index` on, which are being replaced. */
  invalidateFrom(index: bigint): void {
    if (this.#pass !== undefined && index <= this.#pass.changes.reached) this.close();
  }

  /** Stops reading, discards all results and closes any open file. */
  close(): void {
    this.stop();
    this.#pass?.background.close();
    this.#pass = undefined;
    this.#cached = undefined;
  }

  #startPass({ key: wanted, index }: KeyAtEntry, logEnd: bigint): void {
    const target = this.#wanted;
    this.close();
    this.#wanted = target;
    const key = this.#hasTooManyKeys ? wanted : undefined;
    const changes = new NearbyChanges(this.#source, index, { ...this.#options, key });
    const background = new BackgroundRun((signal) => changes.read(signal));
    this.#pass = { changes, key, background, logEnd, hasEnded: false, failure: undefined };
  }

  /** Reads on until the latest query is answered and the window around its entry is full. */
  #resumePass(pass: LogPass): void {
    void pass.background.resume({
      needsMore: () => this.#wanted !== undefined && !hasReadEnough(pass, computeResult(pass, this.#wanted)),
      onStep: ({ done }) => {
        pass.hasEnded = done === true;
      },
      onProgress: () => this.#options.onUpdate(),
      onPause: (error) => {
        if (error !== undefined) this.#handleFailure(pass, error);
        if (this.#wanted !== undefined) this.#options.onUpdate();
      },
    });
  }

  #handleFailure(pass: LogPass, error: RaftError): void {
    pass.failure = error;
    pass.hasEnded = true;
    if (error.code !== 'too-large' || pass.key !== undefined) return;
    // Too many keys for memory: track only the selected key.
    this.#hasTooManyKeys = true;
    this.#pass = undefined;
  }
}

function describeFailure({ code, message }: RaftError): string {
  return code === 'damaged' ? 'What it changed is unknown, because the log before it is damaged.' : message;
}

/** Whether a pass has the result for `target`, or will reach it. */
function canServe({ key, changes: { window } }: LogPass, target: KeyAtEntry): boolean {
  return (key === undefined || key === target.key) && window.has(target.index);
}

/**
 * Whether a finished pass should be repeated: it failed with a transient error, or appended entries may change the
 * result for `target`.
 */
function isStale(pass: LogPass, target: KeyAtEntry, logEnd: bigint): boolean {
  if (!pass.hasEnded) return false;
  if (pass.failure !== undefined && !isPermanentLogError(pass.failure)) return true;
  if (logEnd <= pass.logEnd || logEnd <= pass.changes.reached) return false;
  const answer = computeResult(pass, target);
  return answer.type !== 'story' || answer.next === undefined;
}

function hasReadEnough({ hasEnded, changes: { window } }: LogPass, answer: KeyHistoryResult): boolean {
  return hasEnded || (window.isFull && answer.type === 'story' && !answer.isReading);
}

function computeResult(pass: LogPass, { key, index }: KeyAtEntry): KeyHistoryResult {
  const { changes, hasEnded, failure } = pass;
  if (index > changes.reached) {
    if (failure !== undefined) return { type: 'refused', reason: describeFailure(failure) };
    if (!hasEnded) {
      changes.window.moveTo(index);
      return { type: 'reading' };
    }
  }
  const found = changes.findAround(key, index);
  const resumedAt = changes.findLastResumption(index);
  const gap = resumedAt === undefined ? {} : { resumedAt };
  return { type: 'story', key, ...found, ...gap, isReading: found.next === undefined && !hasEnded };
}

/**
 * The changes to all keys near one entry, with decoded values. It covers only the part of the log that has been read
 * so far.
 */
class NearbyChanges {
  readonly window: ChangeWindow<unknown>;
  /** The index of the last entry that was read. */
  reached = 0n;
  readonly #source: ReplaySource;
  readonly #options: NearbyOptions;
  #recorder: ChangeRecorder | undefined;
  #resumptions: readonly bigint[] = [];

  constructor(source: ReplaySource, near: bigint, options: NearbyOptions) {
    this.window = new ChangeWindow(near, options.sideBytesMax);
    this.#source = source;
    this.#options = options;
  }

  /**
   * Reads the log, yielding after each time slice. May throw if `signal` aborts. Errors: `too-large` if there are too
   * many keys.
   */
  async *read(signal: AbortSignal): AsyncGenerator<void, void> {
    const { key, writer = 'none', areSecretsMasked } = this.#options;
    const stateBytesMax = key === undefined ? FULL_STATE_BYTES_MAX : undefined;
    const replay = await this.#source.replay({ goal: 'changes', key, writer, stateBytesMax, signal });
    const recorder = replay.createRecorder({
      secrets: new SecretMasker(areSecretsMasked),
      decodesValues: true,
    });
    this.#recorder = recorder;
    this.#resumptions = replay.gaps.resumptions;
    const sink: ChangeSink<unknown> = {
      // A replay of one key still reports the rejected writes of other keys.
      add: (change) => {
        if (change.covers !== undefined || (key ?? change.key) === change.key) this.window.add(change);
      },
      lastOf: (name) => this.window.lastOf(name),
    };
    const slice = new TimeSlice();
    for await (const batch of replay.batches) {
      for (const entry of batch) {
        recorder.record(entry, sink);
        this.reached = entry.frame.index;
      }
      if (!slice.isExpired) continue;
      yield;
      slice.restart();
    }
  }

  findAround(key: string, index: bigint): AdjacentChanges<KeyChange> {
    const { change, previous, next } = this.window.findAdjacent(key, index);
    const toRow = (item: unknown) =>
      item === undefined ? undefined : this.#recorder?.toKeyChange(item, key);
    return { change: toRow(change), previous: toRow(previous), next: toRow(next) };
  }

  /**
   * Returns the index at which the log resumes after the last gap before `index`; undefined if there is no such gap.
   */
  findLastResumption(index: bigint): bigint | undefined {
    return this.#resumptions.findLast((each) => each <= index);
  }
}
