import { RaftError } from '../../lib/errors.ts';
import { STATE_BYTES_MAX } from '../../lib/limits.ts';
import { decodePayload } from '../../raft/model/entry.ts';
import { RunLengthColumn } from '../browse/columns.ts';
import { parseKvPayload } from '../entry/expression/entry-values.ts';
import { followLog } from '../source/follow.ts';
import type { LogLocation } from '../source/locate.ts';
import type { SegmentItem } from '../source/log-file.ts';
import type { LogEntry } from '../systems/foreign-entry.ts';
import { BackgroundRun, isPermanentLogError } from './background-run.ts';
import { lockTexts } from './lock-changes.ts';
import { MovableState, type StateExcerpt } from './movable-state.ts';
import { beginReplay, type ReplayStep, replayItems } from './replay.ts';

export type StateAnswer =
  | ({ readonly type: 'state'; readonly index: bigint; readonly locks: StateExcerpt } & StateExcerpt)
  /** The log is being replayed, up to index `reached` so far. */
  | { readonly type: 'replaying'; readonly index: bigint; readonly reached: bigint }
  | { readonly type: 'refused'; readonly reason: string };

export interface TimelineOptions {
  /** The name of the log in messages. */
  readonly name: string;
  /** Called when the answer for the last entry has changed. */
  readonly onNews: () => void;
}

const OTHER = 'The log has another entry with this index, so the state is unknown.';

/** Why a replay ended. */
interface Failure {
  readonly error: RaftError;
  /** The index that was requested at that time. */
  readonly wanted: bigint;
}

/** A replay of the log from its first entry. */
interface Run {
  readonly state: MovableState;
  /** The holders of locks: see `lockTexts`. */
  readonly locks: MovableState;
  /** The terms of the applied entries, by index. */
  readonly terms: RunLengthColumn;
  readonly background: BackgroundRun<ReplayStep>;
  /** The state before this index is unknown, because a snapshot has replaced the log. */
  startIndex: bigint;
  reached: bigint;
  hasCommands: boolean;
  isUnderstood: boolean;
  failure: Failure | undefined;
}

/**
 * The key-value state of a log after any entry. The log is replayed in the background, up to the entry that is
 * requested. For a later entry the replay continues. For an earlier one, the last changes are undone. If that is not
 * enough, or if a node has cut its log, the replay starts again.
 */
export class StateTimeline {
  readonly #location: LogLocation;
  readonly #options: TimelineOptions;
  #run: Run;
  #wanted = 0n;
  /** The entry for which the replay was restarted, because another one with its index had been applied. */
  #begunFor = '';

  constructor(location: LogLocation, options: TimelineOptions) {
    this.#location = location;
    this.#options = options;
    this.#run = this.#newRun();
  }

  /** The state after an entry, or how far the replay is. Call it again after `onNews`. */
  at({ index, term }: Pick<LogEntry, 'index' | 'term'>): StateAnswer {
    this.#wanted = index;
    if (hasOther(this.#run, index, term)) {
      if (this.#begunFor === `${index} ${term}`) return { type: 'refused', reason: OTHER };
      this.#begunFor = `${index} ${term}`;
      this.#beginAnew();
    }
    if (index < this.#run.startIndex)
      return {
        type: 'refused',
        reason: `The state before index ${this.#run.startIndex} is unknown: a snapshot has replaced it.`,
      };
    const isForgotten = [this.#run.state, this.#run.locks].some(({ oldestIndex }) => index < oldestIndex);
    if (isForgotten || mayTryAgain(this.#run, index)) this.#beginAnew();
    const { state, locks, reached, failure, hasCommands, isUnderstood } = this.#run;
    if (index > reached) {
      if (failure !== undefined) return { type: 'refused', reason: failure.error.message };
      this.#goOn(this.#run);
      return { type: 'replaying', index, reached };
    }
    if (hasCommands && !isUnderstood) {
      const reason = `No command up to index ${reached} is a key-value command. The log belongs to another state machine.`;
      return { type: 'refused', reason };
    }
    state.moveTo(index);
    locks.moveTo(index);
    return { type: 'state', index, ...state.excerpt(index), locks: locks.excerpt(index) };
  }

  close(): void {
    this.#run.background.close();
  }

  #newRun(): Run {
    const run: Run = {
      state: new MovableState(),
      locks: new MovableState(),
      terms: new RunLengthColumn(),
      startIndex: 0n,
      reached: 0n,
      hasCommands: false,
      isUnderstood: false,
      failure: undefined,
      background: new BackgroundRun((signal) => this.#stepsOf(() => run, signal)),
    };
    return run;
  }

  async *#stepsOf(runOf: () => Run, signal: AbortSignal): AsyncGenerator<ReplayStep, void> {
    const run = runOf();
    const location = { ...this.#location, path: this.#options.name };
    const replay = await beginReplay(this.#location);
    run.startIndex = replay.startIndex;
    run.reached = replay.startIndex;
    run.state.begin(replay.startIndex, replay.values);
    run.locks.begin(
      replay.startIndex,
      new Map(replay.heldLocks.map(lockTexts).map(({ key, after }) => [key, after ?? ''])),
    );
    yield* replayItems(itemsUntilCut(this.#location, signal), { location, replay });
  }

  #beginAnew(): void {
    this.#run.background.close();
    this.#run = this.#newRun();
  }

  /** Applies entries up to the requested one, which can change meanwhile. */
  #goOn(run: Run): void {
    void run.background.resume({
      needsMore: () => run.reached < this.#wanted,
      onStep: (step) => {
        if (step.done !== true) return take(run, step.value);
        this.#beginAnew();
        this.#options.onNews();
      },
      onProgress: () => this.#options.onNews(),
      onPause: (error) => {
        if (error !== undefined) run.failure = { error, wanted: this.#wanted };
        this.#options.onNews();
      },
    });
  }
}

/** The items of a growing log, until a node cuts it. */
async function* itemsUntilCut(location: LogLocation, signal: AbortSignal): AsyncGenerator<SegmentItem, void> {
  for await (const event of followLog(location, { signal })) {
    if (event.type === 'cut') return;
    yield event;
  }
}

/** By Log Matching (§5.3), an entry with another term means that a new leader has cut the log. */
function hasOther({ terms, startIndex, reached }: Run, index: bigint, term: bigint): boolean {
  return index > startIndex && index <= reached && terms.getValue(terms.findRun(Number(index))) !== term;
}

/** Whether to try again after a failure. A repeated request for the same entry gets the same answer. */
function mayTryAgain({ failure, reached }: Run, index: bigint): boolean {
  if (failure === undefined || index <= reached || index === failure.wanted) return false;
  return !isPermanentLogError(failure.error);
}

function take(run: Run, { frame, effect: { changes, lock } }: ReplayStep): void {
  run.reached = frame.index;
  const { length } = run.terms;
  if (length === 0 || run.terms.getValue(length - 1) !== frame.term) {
    run.terms.startRun(Number(frame.index), frame.term);
  }
  if (!run.isUnderstood) noteCommand(run, frame);
  if (lock !== undefined) run.locks.push(frame.index, lockTexts(lock));
  for (const change of changes) run.state.push(frame.index, change);
  if (run.state.bytes <= STATE_BYTES_MAX) return;
  throw new RaftError(
    'too-large',
    `The state after index ${frame.index} takes more than ${STATE_BYTES_MAX / 1024 / 1024} MiB. To print it, use raft log state.`,
  );
}

function noteCommand(run: Run, frame: LogEntry): void {
  const payload = decodePayload(frame.command);
  if (!('command' in payload)) return;
  run.hasCommands = true;
  run.isUnderstood = parseKvPayload(payload) !== null;
}
