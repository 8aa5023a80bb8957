import { asRaftError, RaftError, type RaftErrorCode } from '../lib/errors.ts';
import { STATE_BYTES_MAX } from '../lib/limits.ts';
import { decodePayload } from '../raft/model/entry.ts';
import type { LogEntry } from '../systems/foreign-entry.ts';
import { Runs } from './columns.ts';
import { kvCommandOf } from './expression/entry-values.ts';
import { followLog } from './follow.ts';
import type { LogLocation } from './locate.ts';
import { lockTexts } from './lock-changes.ts';
import type { SegmentItem } from './log-file.ts';
import { MovableState, type StateExcerpt } from './movable-state.ts';
import { beginReplay, type ReplayStep, replayItems } from './replay.ts';
import { ShortSteps } from './short-steps.ts';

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

/** Time between two calls of `onNews` during a replay, in milliseconds. */
const NEWS_MS = 100;

const OTHER = 'The log has another entry with this index, so the state is unknown.';

/** Errors in the log itself. Other errors, such as a missing file, may be gone at the next attempt. */
const FINAL: ReadonlySet<RaftErrorCode> = new Set<RaftErrorCode>(['damaged', 'unsupported', 'too-large']);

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
  readonly terms: Runs;
  readonly steps: AsyncGenerator<ReplayStep, void>;
  readonly ending: AbortController;
  /** The state before this index is unknown, because a snapshot has replaced the log. */
  startIndex: bigint;
  reached: bigint;
  isUnderWay: boolean;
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
    end(this.#run);
  }

  #newRun(): Run {
    const ending = new AbortController();
    const run: Run = {
      state: new MovableState(),
      locks: new MovableState(),
      terms: new Runs(),
      ending,
      startIndex: 0n,
      reached: 0n,
      isUnderWay: false,
      hasCommands: false,
      isUnderstood: false,
      failure: undefined,
      steps: this.#stepsOf(() => run),
    };
    return run;
  }

  async *#stepsOf(runOf: () => Run): Run['steps'] {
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
    yield* replayItems(itemsUntilCut(this.#location, run.ending.signal), { location, replay });
  }

  #beginAnew(): void {
    end(this.#run);
    this.#run = this.#newRun();
  }

  #goOn(run: Run): void {
    if (run.isUnderWay) return;
    run.isUnderWay = true;
    this.#apply(run)
      .catch((error: unknown) => {
        run.failure = { error: asRaftError(error), wanted: this.#wanted };
      })
      .finally(() => {
        run.isUnderWay = false;
        if (!run.ending.signal.aborted) this.#options.onNews();
      });
  }

  /** Applies entries up to the requested one, which can change meanwhile. */
  async #apply(run: Run): Promise<void> {
    const { signal } = run.ending;
    const pace = new ShortSteps();
    let toldMs = performance.now();
    while (run.reached < this.#wanted && !signal.aborted) {
      if (pace.isOver) await pace.giveWay();
      const step = await run.steps.next();
      if (signal.aborted) return;
      if (step.done === true) {
        this.#beginAnew();
        return this.#options.onNews();
      }
      take(run, step.value);
      if (performance.now() - toldMs < NEWS_MS) continue;
      toldMs = performance.now();
      this.#options.onNews();
    }
  }
}

/** The items of a growing log, until a node cuts it. */
async function* itemsUntilCut(location: LogLocation, signal: AbortSignal): AsyncGenerator<SegmentItem, void> {
  for await (const event of followLog(location, { signal })) {
    if (event.type === 'cut') return;
    yield event;
  }
}

/** Also closes an open file. */
function end({ ending, steps }: Run): void {
  ending.abort();
  steps.return().catch(() => {});
}

/** By Log Matching (§5.3), an entry with another term means that a new leader has cut the log. */
function hasOther({ terms, startIndex, reached }: Run, index: bigint, term: bigint): boolean {
  return index > startIndex && index <= reached && terms.valueOf(terms.runAt(Number(index))) !== term;
}

/** Whether to try again after a failure. A repeated request for the same entry gets the same answer. */
function mayTryAgain({ failure, reached }: Run, index: bigint): boolean {
  if (failure === undefined || index <= reached || index === failure.wanted) return false;
  return !FINAL.has(failure.error.code);
}

function take(run: Run, { frame, effect: { changes, lock } }: ReplayStep): void {
  run.reached = frame.index;
  const { length } = run.terms;
  if (length === 0 || run.terms.valueOf(length - 1) !== frame.term) {
    run.terms.start(Number(frame.index), frame.term);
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
  run.isUnderstood = kvCommandOf(payload) !== null;
}
