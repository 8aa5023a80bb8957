// Notices that a handler has changed a small state, by reading that state before and after the handler's only run. A
// second run, on a copy, would fill a module's caches with that copy, and libraries can tell a read-only proxy.

import { isDeepStrictEqual, types } from 'node:util';
import { MINUTE_MS, SECOND_MS } from '../../lib/time.ts';
import type { Clock } from '../../raft/ports.ts';
import { setOwnProperty } from './state-builder.ts';
import { type Token, TokenReader, VALUES_PER_STEP } from './state-tokens.ts';

/** The share of time for all checks together, and how much of it can be saved up. */
const TIME_SHARE = 0.01;
const SAVED_MS_MAX = 50;
/** The savings that a check leaves: to the handlers that are called rarely, and to those that must not write. */
const RESERVE_MS = { rare: 0, frequent: SAVED_MS_MAX / 2, command: SAVED_MS_MAX - 1 };
/** Few commands ever throw. Until one has, only a state of at most this many values is read for it. */
const COMMAND_VALUES_MAX = 500;
/** The clock of a simulation stands still during a check. */
const READ_MS_MIN = 0.02;

export class WriteCheck {
  readonly #clock: Pick<Clock, 'nowMs'>;
  readonly #handlers = new Map<string, { checkedAtMs: number; hasWritten: boolean }>();
  /** The time up to which the budget is spent. */
  #spentAtMs = Number.NEGATIVE_INFINITY;
  /** By number of values, since when the state is known to have more. Finding that out can be slow. */
  readonly #largerSinceMs = new Map<number, number>();

  constructor(clock: Pick<Clock, 'nowMs'>) {
    this.#clock = clock;
  }

  /**
   * Call it before a query or timer runs. The returned function undoes any change since, and says if there was one. A
   * handler that has once written is always checked, so that repeating a call does not get it through.
   */
  beginRead(name: string, state: unknown): (() => boolean) | undefined {
    const handler = this.#handlers.getOrInsert(name, { checkedAtMs: -Infinity, hasWritten: false });
    const nowMs = this.#clock.nowMs();
    if (!handler.hasWritten && !this.#hasTime(nowMs - handler.checkedAtMs < SECOND_MS ? 'frequent' : 'rare')) return;
    handler.checkedAtMs = nowMs;
    // A faulty handler must not use up the time of the others.
    const charge = <Result>(work: () => Result) => (handler.hasWritten ? work() : this.#charge(work));
    if (this.#isKnownLarger(VALUES_PER_STEP)) return;
    const before = charge(() => this.#readIfSmall(state, VALUES_PER_STEP));
    if (before === undefined) return;
    const undoSteps = charge(() => before.reader.listObjects().map(prepareUndo));
    return () => {
      if (charge(() => hasTokens(state, before.tokens))) return false;
      handler.hasWritten = true;
      for (const undo of undoSteps) undo();
      return true;
    };
  }

  /** Call it before a command runs. The returned function says if the state has changed since. */
  beginCommand(state: unknown, hasThrown: boolean): (() => boolean) | undefined {
    const valuesMax = hasThrown ? VALUES_PER_STEP : COMMAND_VALUES_MAX;
    if (this.#isKnownLarger(valuesMax) || !this.#hasTime(hasThrown ? 'frequent' : 'command')) return;
    const before = this.#charge(() => this.#readIfSmall(state, valuesMax));
    return before && (() => !this.#charge(() => hasTokens(state, before.tokens)));
  }

  #hasTime(priority: keyof typeof RESERVE_MS): boolean {
    return this.#clock.nowMs() >= this.#spentAtMs + RESERVE_MS[priority] / TIME_SHARE;
  }

  /** A state may shrink again, so this holds for a minute. */
  #isKnownLarger(valuesMax: number): boolean {
    return this.#clock.nowMs() < (this.#largerSinceMs.get(valuesMax) ?? Number.NEGATIVE_INFINITY) + MINUTE_MS;
  }

  #readIfSmall(state: unknown, valuesMax: number): ReturnType<typeof readSmallState> {
    const content = readSmallState(state, valuesMax);
    if (content === undefined) this.#largerSinceMs.set(valuesMax, this.#clock.nowMs());
    return content;
  }

  #charge<Result>(work: () => Result): Result {
    const startMs = this.#clock.nowMs();
    const result = work();
    const costMs = Math.max(this.#clock.nowMs() - startMs, READ_MS_MIN);
    this.#spentAtMs = Math.max(this.#spentAtMs, startMs - SAVED_MS_MAX / TIME_SHARE) + costMs / TIME_SHARE;
    return result;
  }
}

/** A snapshot or hash reads such a state in one step too, so no undo can disturb one that is under way. */
function readSmallState(state: unknown, valuesMax?: number) {
  const reader = new TokenReader(state);
  try {
    const tokens = reader.readStep(valuesMax);
    return reader.isDone ? { reader, tokens } : undefined;
  } catch {
    // The state's hash reports a value that cannot be stored.
    return undefined;
  }
}

function hasTokens(state: unknown, tokens: readonly Token[]): boolean {
  return JSON.stringify(readSmallState(state)?.tokens) === JSON.stringify(tokens);
}

/** Returns a function that puts the present items back into the same object, which a module may have cached. */
function prepareUndo(object: object): () => void {
  if (types.isDate(object)) return object.setTime.bind(object, object.getTime());
  if (types.isUint8Array(object)) return object.set.bind(object, Uint8Array.from(object));
  if (types.isMap(object) || types.isSet(object)) {
    const entries = [...object.entries()];
    return () => {
      object.clear();
      for (const [key, value] of entries) types.isMap(object) ? object.set(key, value) : object.add(key);
    };
  }
  const [prototype, copy] = [Object.getPrototypeOf(object), Array.isArray(object) ? object.slice() : { ...object }];
  return () => {
    Reflect.setPrototypeOf(object, prototype);
    // Only removing all keys restores their order. It makes an object slow, and a sealed one could not get them back.
    if (Object.isExtensible(object) && !isDeepStrictEqual(Object.keys(object), Object.keys(copy)))
      for (const key of Object.keys(object)) Reflect.deleteProperty(object, key);
    for (const [key, value] of Object.entries(copy))
      if (Object.hasOwn(object, key)) Reflect.set(object, key, value);
      else if (Object.isExtensible(object)) setOwnProperty(Object(object), key, value);
    if (Array.isArray(copy)) Reflect.set(object, 'length', copy.length);
  };
}
