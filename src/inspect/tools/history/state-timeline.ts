import { getErrorMessage, RaftError } from '../../../lib/errors.ts';
import { INSPECTOR_STATE_BYTES_MAX, STATE_CHANGES_KEPT_MAX } from '../../../lib/limits.ts';
import { sleep } from '../../../lib/sys/sleep.ts';
import type { MachineType } from '../../../machines/machine-type.ts';
import { decodePayload } from '../../../raft/model/entry.ts';
import { parseKvPayload } from '../../log/entry/expression/entry-values.ts';
import { RunLengthColumn } from '../../log/index/columns.ts';
import type { LogLocation } from '../../log/locate.ts';
import type { SegmentItem } from '../../log/log-file.ts';
import { NativeTailer } from '../../log/native-tailer.ts';
import { formatLockChange } from '../../log/replay/lock-changes.ts';
import { captureMachineState, renderMachineState } from '../../log/replay/machine-state.ts';
import {
  type Replay,
  type ReplayedChange,
  type ReplayStep,
  replayItems,
  startReplay,
} from '../../log/replay/replay.ts';
import { type StateExcerpt, UndoableState } from '../../log/replay/undoable-state.ts';
import { TAIL_POLL_INTERVAL_MS } from '../../log/tail-log.ts';
import type { LogEntry } from '../../model/foreign-entry.ts';
import { BackgroundRun, isPermanentLogError } from './background-run.ts';

export type StateLookupResult =
  | ({ readonly type: 'state'; readonly index: bigint; readonly locks: StateExcerpt } & StateExcerpt)
  /** The state of a machine other than the key-value store. */
  | { readonly type: 'machine'; readonly index: bigint; readonly lines: readonly string[] }
  /** The replay has not reached `index` yet. */
  | { readonly type: 'replaying'; readonly index: bigint; readonly appliedIndex: bigint }
  | { readonly type: 'refused'; readonly reason: string };

export interface TimelineOptions {
  /** The name by which messages refer to the log. */
  readonly logName: string;
  /** Default: the key-value store. */
  readonly machine?: MachineType | undefined;
  /** Called when the result for the most recently requested entry has changed. */
  readonly onUpdate: () => void;
}

const CONFLICTING_ENTRY_REASON = 'The log has another entry with this index, so the state is unknown.';

interface ReplayFailure {
  readonly error: RaftError;
  /** The index that was requested when the replay failed. */
  readonly targetIndex: bigint;
}

/** The state of one replay of the log from its first entry. */
interface ReplayRun {
  readonly keyState: UndoableState;
  /** The lock holders as display text, with one key per slot. A lock that allows N holders has N slots. */
  readonly lockState: UndoableState;
  /** The terms of the applied entries, by index. */
  readonly terms: RunLengthColumn;
  readonly backgroundRun: BackgroundRun<void>;
  replay?: Replay;
  /** Set while the target is too far ahead to undo back to here. `keyState` is filled only then. */
  isSkipping: boolean;
  /** The state of `TimelineOptions.machine` at `appliedIndex`, cached because every redraw requests it. */
  machineState?: StateLookupResult | undefined;
  /** The state before this index is unknown, because a snapshot has replaced the log. */
  startIndex: bigint;
  appliedIndex: bigint;
  /** `hasCommands` without `hasKvCommands` means that the log belongs to another state machine. */
  hasCommands: boolean;
  hasKvCommands: boolean;
  failure: ReplayFailure | undefined;
}

/**
 * Provides the key-value state after any entry of a log, by replaying the log in the background. A request for a
 * later entry continues the replay; one for an earlier entry undoes recent changes. The replay restarts if the undo
 * history is too short or the node has truncated its log. With another state machine, going back always restarts it.
 */
export class StateTimeline {
  readonly #location: LogLocation;
  readonly #options: TimelineOptions;
  #run: ReplayRun;
  #targetIndex = 0n;
  /** The index and term of the conflicting entry that caused the last restart, to prevent a restart loop. */
  #lastConflictingEntry = '';

  constructor(location: LogLocation, options: TimelineOptions) {
    this.#location = location;
    this.#options = options;
    this.#run = this.#createRun();
  }

  /** Returns the state after an entry, or the progress of the replay toward it. Call it again after `onUpdate`. */
  requestState({ index, term }: Pick<LogEntry, 'index' | 'term'>): StateLookupResult {
    this.#targetIndex = index;
    if (hasConflictingEntry(this.#run, index, term)) {
      if (this.#lastConflictingEntry === `${index} ${term}`)
        return { type: 'refused', reason: CONFLICTING_ENTRY_REASON };
      this.#lastConflictingEntry = `${index} ${term}`;
      this.#restart();
    }
    if (index < this.#run.startIndex)
      return {
        type: 'refused',
        reason: `The state before index ${this.#run.startIndex} is unknown: a snapshot has replaced it.`,
      };
    const isTooOldToUndo = [this.#run.keyState, this.#run.lockState].some(
      ({ oldestRestorableIndex }) => index < oldestRestorableIndex,
    );
    const isOtherMachine = this.#options.machine !== undefined;
    const isPassed = isOtherMachine
      ? isStateBeyond(this.#run, index)
      : this.#run.isSkipping && index <= this.#run.appliedIndex;
    if (isTooOldToUndo || shouldRetry(this.#run, index) || isPassed) this.#restart();
    const { keyState, lockState, replay, appliedIndex, failure, hasCommands, hasKvCommands } = this.#run;
    if (index > appliedIndex) {
      if (failure !== undefined) return { type: 'refused', reason: failure.error.message };
      this.#resumeReplay(this.#run);
      return { type: 'replaying', index, appliedIndex };
    }
    if (isOtherMachine && replay !== undefined) {
      this.#run.machineState ??= lookUpMachineState(replay, index);
      return this.#run.machineState;
    }
    if (hasCommands && !hasKvCommands) {
      const reason = `No command up to index ${appliedIndex} is a key-value command. The log belongs to another state machine.`;
      return { type: 'refused', reason };
    }
    keyState.moveTo(index);
    lockState.moveTo(index);
    return { type: 'state', index, ...keyState.buildExcerpt(index), locks: lockState.buildExcerpt(index) };
  }

  close(): void {
    this.#run.backgroundRun.close();
  }

  #createRun(): ReplayRun {
    const run: ReplayRun = {
      keyState: new UndoableState(),
      lockState: new UndoableState(),
      terms: new RunLengthColumn(),
      isSkipping: false,
      startIndex: 0n,
      appliedIndex: 0n,
      hasCommands: false,
      hasKvCommands: false,
      failure: undefined,
      backgroundRun: new BackgroundRun((signal) => this.#replayEntries(() => run, signal)),
    };
    return run;
  }

  async *#replayEntries(getRun: () => ReplayRun, signal: AbortSignal): AsyncGenerator<void, void> {
    const run = getRun();
    const location = { ...this.#location, path: this.#options.logName };
    const replay = await startReplay(this.#location, { machine: this.#options.machine });
    run.replay = replay;
    run.startIndex = replay.startIndex;
    run.appliedIndex = replay.startIndex;
    const isFar = () => this.#targetIndex - run.appliedIndex > STATE_CHANGES_KEPT_MAX;
    run.isSkipping = isFar();
    if (!run.isSkipping) run.keyState.initialize(replay.startIndex, replay.values);
    else for (const [key, after] of replay.values) run.keyState.skipChange({ key, before: null, after });
    run.lockState.initialize(
      replay.startIndex,
      new Map(replay.heldLocks.map(formatLockChange).map(({ key, after }) => [key, after ?? ''])),
    );
    // Yield an empty step, so that the replay can pause here if the snapshot already ends with the requested entry.
    yield;
    for await (const items of tailUntilTruncated(this.#location, signal)) {
      for (const step of replayItems(items, location, replay)) {
        if (run.isSkipping && !isFar()) {
          run.isSkipping = false;
          run.keyState.initialize(run.appliedIndex, undoChanges(replay.values, step.effect.changes));
        }
        applyStep(run, step);
        // A user's machine may be too slow to apply a whole batch in one step.
        if (run.appliedIndex >= this.#targetIndex || this.#options.machine !== undefined) yield;
      }
      yield;
    }
  }

  #restart(): void {
    this.#run.backgroundRun.close();
    this.#run = this.#createRun();
  }

  /** Applies entries up to `#targetIndex`. A step is `done` only if the log was truncated, which forces a restart. */
  #resumeReplay(run: ReplayRun): void {
    void run.backgroundRun.resume({
      needsMoreSteps: () => run.appliedIndex < this.#targetIndex,
      onStep: (step) => {
        if (step.done !== true) return;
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

async function* tailUntilTruncated(location: LogLocation, signal: AbortSignal): AsyncGenerator<SegmentItem[], void> {
  for (const tailer = new NativeTailer(location); !signal.aborted; await sleep(TAIL_POLL_INTERVAL_MS, signal))
    for await (const events of tailer.pollBatches()) {
      if (!Array.isArray(events)) return;
      yield events;
    }
}

/** Whether the replay applied this index with another term. If so, a new leader has overwritten the entry (§5.3). */
function hasConflictingEntry({ terms, startIndex, appliedIndex }: ReplayRun, index: bigint, term: bigint): boolean {
  return index > startIndex && index <= appliedIndex && terms.findValue(Number(index)) !== term;
}

/** Whether to restart a failed replay: its error was transient, and a different, unapplied entry is now requested. */
function shouldRetry({ failure, appliedIndex }: ReplayRun, index: bigint): boolean {
  if (failure === undefined || index <= appliedIndex || index === failure.targetIndex) return false;
  return !isPermanentLogError(failure.error);
}

/** Whether the machine may hold changes from after `index`. If the next command failed, it may be partly applied. */
function isStateBeyond({ appliedIndex, failure }: ReplayRun, index: bigint): boolean {
  return index < appliedIndex || (index === appliedIndex && failure !== undefined);
}

function lookUpMachineState(replay: Replay, index: bigint): StateLookupResult {
  try {
    return { type: 'machine', index, lines: renderMachineState(captureMachineState(replay, index)) };
  } catch (error) {
    return { type: 'refused', reason: getErrorMessage(error) };
  }
}

function applyStep(run: ReplayRun, { frame, effect: { changes, lock } }: ReplayStep): void {
  run.appliedIndex = frame.index;
  run.machineState = undefined;
  run.terms.add(Number(frame.index), frame.term);
  if (!run.hasKvCommands) detectKvCommand(run, frame);
  if (lock !== undefined) run.lockState.applyChange(frame.index, formatLockChange(lock));
  for (const change of changes)
    if (run.isSkipping) run.keyState.skipChange(change);
    else run.keyState.applyChange(frame.index, change);
  if (run.keyState.estimatedBytes <= INSPECTOR_STATE_BYTES_MAX) return;
  throw new RaftError(
    'too-large',
    `The state after index ${frame.index} is larger than ${INSPECTOR_STATE_BYTES_MAX / 1024 / 1024} MiB. To print it, use raft log state.`,
  );
}

function undoChanges(values: ReadonlyMap<string, string>, changes: readonly ReplayedChange[]): Map<string, string> {
  const earlier = new Map(values);
  for (const { key, before } of changes.toReversed())
    if (before === null) earlier.delete(key);
    else earlier.set(key, before);
  return earlier;
}

function detectKvCommand(run: ReplayRun, frame: LogEntry): void {
  const payload = decodePayload(frame.command);
  if (!('command' in payload)) return;
  run.hasCommands = true;
  run.hasKvCommands = parseKvPayload(payload) !== null;
}
