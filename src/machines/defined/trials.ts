// Finds mistakes in queries, timers and commands by running them on a copy of the state first. A read-only proxy would
// work for any size, but libraries can tell it from its object, and a function that has seen one stays slow.

import { isDeepStrictEqual, types } from 'node:util';
import type { Clock } from '../../raft/ports.ts';
import { StateBuilder } from './state-builder.ts';
import { type Token, TokenReader } from './state-tokens.ts';

/** A trial of a state with this many values takes a few milliseconds. */
const VALUES_MAX = 10_000;
/** A handler can take the state past that limit, and must still be judged. */
const VALUES_AFTER_MAX = 10 * VALUES_MAX;
/** The share of time for the trials of one handler, and how much of it can be saved up. */
const TIME_SHARE = 0.01;
const SAVED_MS_MAX = 50;
const SIZE_CHECK_INTERVAL_MS = 60_000;
/** The clock of a simulation stands still during a trial. */
const TRIAL_MS_MIN = 0.1;

/** Calls a handler with `state`, and with a fresh copy of its input. */
export type Run = (state: unknown) => unknown;

export interface Outcome {
  readonly copy: unknown;
  /** The copy after the run; undefined if it has become too large, or cannot be stored. */
  readonly after: readonly Token[] | undefined;
  readonly result?: unknown;
  readonly error?: unknown;
}

/** Decides which calls are tried. */
export class Trials {
  readonly #clock: Pick<Clock, 'nowMs'>;
  readonly #handlers = new Map<string, { readyAtMs: number; passCount: number; hasFailed: boolean }>();
  /** A state that is too large may shrink again. */
  #nextSizeCheckAtMs = Number.NEGATIVE_INFINITY;

  constructor(clock: Pick<Clock, 'nowMs'>) {
    this.#clock = clock;
  }

  /** Whether `run` has changed a copy of `state`. False if there was no trial. */
  catches(name: string, state: unknown, run: Run): boolean {
    return this.fails(name, state, (before) => !isDeepStrictEqual(before, runOnCopy(before, run).after));
  }

  /**
   * Calls `isFaulty` if the state is small, there is time, and the handler has passed fewer than `passesMax` trials.
   * Once a handler has failed, each of its calls is tried, so that repeating a call does not get it through.
   */
  fails(name: string, state: unknown, isFaulty: (before: readonly Token[]) => boolean, passesMax = Infinity): boolean {
    const handler = this.#handlers.getOrInsert(name, { readyAtMs: -Infinity, passCount: 0, hasFailed: false });
    if (handler.passCount >= passesMax && !handler.hasFailed) return false;
    const startMs = this.#clock.nowMs();
    const readyAtMs = Math.max(handler.readyAtMs, startMs - SAVED_MS_MAX / TIME_SHARE);
    if (startMs < readyAtMs && !handler.hasFailed) return false;
    const before = this.listIfSmall(state);
    if (before === undefined) return false;
    if (isFaulty(before)) {
      handler.hasFailed = true;
      return true;
    }
    handler.passCount++;
    handler.readyAtMs = readyAtMs + Math.max(this.#clock.nowMs() - startMs, TRIAL_MS_MIN) / TIME_SHARE;
    return false;
  }

  /** Returns undefined if the state is too large for a trial, or was a moment ago: finding that out can be slow. */
  listIfSmall(state: unknown): readonly Token[] | undefined {
    const nowMs = this.#clock.nowMs();
    if (nowMs < this.#nextSizeCheckAtMs) return undefined;
    const tokens = tryListTokens(state);
    if (tokens === undefined) this.#nextSizeCheckAtMs = nowMs + SIZE_CHECK_INTERVAL_MS;
    return tokens;
  }
}

let isRunningOnCopy = false;

/** Whether the running handler was given a copy, so that what it does is thrown away. */
export const isInTrial = (): boolean => isRunningOnCopy;

export function runOnCopy(before: readonly Token[], run: Run): Outcome {
  const builder = new StateBuilder();
  for (const token of before) builder.add(token);
  const copy = builder.finish();
  let ending: Pick<Outcome, 'result' | 'error'>;
  isRunningOnCopy = true;
  try {
    ending = { result: run(copy) };
  } catch (error) {
    ending = { error };
  }
  isRunningOnCopy = false;
  // If a promise later rejects, it must not crash the process.
  if (types.isPromise(ending.result)) ending.result.catch(() => {});
  return { ...ending, copy, after: tryListTokens(copy, VALUES_AFTER_MAX) };
}

/** Returns undefined if the state is too large, or cannot be stored. */
export function tryListTokens(state: unknown, valuesMax = VALUES_MAX): Token[] | undefined {
  const tokens: Token[] = [];
  try {
    for (const reader = new TokenReader(state); !reader.isDone;) {
      tokens.push(...reader.readStep());
      if (reader.cost > valuesMax) return undefined;
    }
  } catch {
    return undefined;
  }
  return tokens;
}
