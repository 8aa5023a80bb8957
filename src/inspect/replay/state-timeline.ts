import { RaftError } from '../../lib/errors.ts';
import { INSPECTOR_STATE_BYTES_MAX } from '../../lib/limits.ts';
import { decodePayload } from '../../raft/model/entry.ts';
import { RunLengthColumn } from '../browse/columns.ts';
import { parseKvPayload } from '../entry/expression/entry-values.ts';
import { followLog } from '../source/follow.ts';
import type { LogLocation } from '../source/locate.ts';
import type { SegmentItem } from '../source/log-file.ts';
import type { LogEntry } from '../systems/foreign-entry.ts';
import { BackgroundRun, isPermanentLogError } from './background-run.ts';
import { formatLockChange } from './lock-changes.ts';
import { type ReplayStep, replayItems, startReplay } from './replay.ts';
import { type StateExcerpt, UndoableState } from './undoable-state.ts';

export type StateLookupResult =
  | ({ readonly type: 'state'; readonly index: bigint; readonly locks: StateExcerpt } & StateExcerpt)
  /** The replay is still running and has applied the entries up to `reached`. */
  | { readonly type: 'replaying'; readonly index: bigint; readonly reached: bigint }
  | { readonly type: 'refused'; readonly reason: string };

export interface TimelineOptions {
  /** The name by which messages refer to the log. */
  readonly logName: string;
  /** Called when the result for the most recently requested entry has changed. */
  readonly onUpdate: () => void;
}

const CONFLICTING_ENTRY_REASON = 'The log has another entry with this index, so the state is unknown.';

/** The error that stopped a replay. */
interface ReplayFailure {
  readonly error: RaftError;
  /** The index that was requested when the replay failed. */
  readonly targetIndex: bigint;
}

/** The state of one replay of the log from its first entry. */
interface ReplayRun {
  readonly state: UndoableState;
  /** The lock holders, stored as display text with one key per lock slot. */
  readonly locks: UndoableState;
  /** The terms of the applied entries, by index. */
  readonly terms: RunLengthColumn;
  readonly background: BackgroundRun<ReplayStep>;
  /** The state before this index is unknown, because a snapshot has replaced the log. */
  startIndex: bigint;
  appliedIndex: bigint;
  /**
   * Whether any applied entry had a command. Commands without `hasKvCommands` show that the log belongs to another
   * state machine.
   */
  hasCommands: boolean;
  hasKvCommands: boolean;
  failure: ReplayFailure | undefined;
}

/**
 * Provides the key-value state after any entry of a log, by replaying the log in the background. A request for a
 * later entry continues the replay; one for an earlier entry undoes recent changes. The replay restarts if too few
 * changes are retained, or if the node has truncated its log.
 */
export class StateTimeline {
  readonly #location: LogLocation;
  readonly #options: TimelineOptions;
  #run: ReplayRun;
  #targetIndex = 0n;
  /**
   * The index and term of the last entry that caused a restart by conflicting with an applied entry. This prevents a
   * restart loop.
   */
  #lastConflict = '';

  constructor(location: LogLocation, options: TimelineOptions) {
    this.#location = location;
    this.#options = options;
    this.#run = this.#createRun();
  }

  /** Returns the state after an entry, or the progress of the replay toward it. Call it again after `onUpdate`. */
  requestState({ index, term }: Pick<LogEntry, 'index' | 'term'>): StateLookupResult {
    this.#targetIndex = index;
    if (hasConflictingEntry(this.#run, index, term)) {
      if (this.#lastConflict === `${index} ${term}`)
        return { type: 'refused', reason: CONFLICTING_ENTRY_REASON };
      this.#lastConflict = `${index} ${term}`;
      this.#restart();
    }
    if (index < this.#run.startIndex)
      return {
        type: 'refused',
        reason: `The state before index ${this.#run.startIndex} is unknown: a snapshot has replaced it.`,
      };
    const isBeyondUndo = [this.#run.state, this.#run.locks].some(({ oldestIndex }) => index < oldestIndex);
    if (isBeyondUndo || shouldRetry(this.#run, index)) this.#restart();
    const { state, locks, appliedIndex, failure, hasCommands, hasKvCommands } = this.#run;
    if (index > appliedIndex) {
      if (failure !== undefined) return { type: 'refused', reason: failure.error.message };
      this.#resume(this.#run);
      return { type: 'replaying', index, reached: appliedIndex };
    }
    if (hasCommands && !hasKvCommands) {
      const reason = `No command up to index ${appliedIndex} is a key-value command. The log belongs to another state machine.`;
      return { type: 'refused', reason };
    }
    state.moveTo(index);
    locks.moveTo(index);
    return { type: 'state', index, ...state.buildExcerpt(index), locks: locks.buildExcerpt(index) };
  }

  close(): void {
    this.#run.background.close();
  }

  #createRun(): ReplayRun {
    const run: ReplayRun = {
      state: new UndoableState(),
      locks: new UndoableState(),
      terms: new RunLengthColumn(),
      startIndex: 0n,
      appliedIndex: 0n,
      hasCommands: false,
      hasKvCommands: false,
      failure: undefined,
      background: new BackgroundRun((signal) => this.#replayEntries(() => run, signal)),
    };
    return run;
  }

  async *#replayEntries(getRun: () => ReplayRun, signal: AbortSignal): AsyncGenerator<ReplayStep, void> {
    const run = getRun();
    const location = { ...this.#location, path: this.#options.logName };
    const replay = await startReplay(this.#location);
    run.startIndex = replay.startIndex;
    run.appliedIndex = replay.startIndex;
    run.state.initialize(replay.startIndex, replay.values);
    run.locks.initialize(
      replay.startIndex,
      new Map(replay.heldLocks.map(formatLockChange).map(({ key, after }) => [key, after ?? ''])),
    );
    yield* replayItems(followUntilTruncated(this.#location, signal), { location, replay });
  }

  #restart(): void {
    this.#run.background.close();
    this.#run = this.#createRun();
  }

  /**
   * Applies entries up to the target index, which can change meanwhile. Restarts if the entries end, which means that
   * the node has truncated its log.
   */
  #resume(run: ReplayRun): void {
    void run.background.resume({
      needsMore: () => run.appliedIndex < this.#targetIndex,
      onStep: (step) => {
        if (step.done !== true) return applyStep(run, step.value);
        this.#restart();
        this.#options.onUpdate();
      },
      onProgress: () => this.#options.onUpdate(),
      onPause: (error) => {
        if (error !== undefined) run.failure = { error, targetIndex: this.#targetIndex };
        this.#options.onUpdate();
      },
    });
  }
}

/** Yields the items of a growing log until the node truncates it. */
async function* followUntilTruncated(
  location: LogLocation,
  signal: AbortSignal,
): AsyncGenerator<SegmentItem, void> {
  for await (const event of followLog(location, { signal })) {
    if (event.type === 'cut') return;
    yield event;
  }
}

/**
 * Whether the replay applied an entry with this index but another term. By Log Matching (§5.3), a new leader has then
 * truncated the log.
 */
function hasConflictingEntry(
  { terms, startIndex, appliedIndex }: ReplayRun,
  index: bigint,
  term: bigint,
): boolean {
  return index > startIndex && index <= appliedIndex && terms.getValue(terms.findRun(Number(index))) !== term;
}

/** Whether to restart a failed replay. Repeating the request that failed returns the same error instead. */
function shouldRetry({ failure, appliedIndex }: ReplayRun, index: bigint): boolean {
  if (failure === undefined || index <= appliedIndex || index === failure.targetIndex) return false;
  return !isPermanentLogError(failure.error);
}

function applyStep(run: ReplayRun, { frame, effect: { changes, lock } }: ReplayStep): void {
  run.appliedIndex = frame.index;
  const { length: termCount } = run.terms;
  if (termCount === 0 || run.terms.getValue(termCount - 1) !== frame.term) {
    run.terms.startRun(Number(frame.index), frame.term);
  }
  if (!run.hasKvCommands) detectKvCommand(run, frame);
  if (lock !== undefined) run.locks.push(frame.index, formatLockChange(lock));
  for (const change of changes) run.state.push(frame.index, change);
  if (run.state.bytes <= INSPECTOR_STATE_BYTES_MAX) return;
  throw new RaftError(
    'too-large',
    `The state after index ${frame.index} takes more than ${INSPECTOR_STATE_BYTES_MAX / 1024 / 1024} MiB. To print it, use raft log state.`,
  );
}

function detectKvCommand(run: ReplayRun, frame: LogEntry): void {
  const payload = decodePayload(frame.command);
  if (!('command' in payload)) return;
  run.hasCommands = true;
  run.hasKvCommands = parseKvPayload(payload) !== null;
}
