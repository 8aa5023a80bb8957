import { RaftError } from './errors.ts';
import { PENDING_READS_MAX } from './limits.ts';

const TURN_MS_MAX = 20;

interface TurnClock {
  nowMs(): number;
  soon(callback: () => void): void;
}

/** Spreads reads over several turns of the event loop if one event wakes many of them, so that timers still run. */
export class TurnQueue {
  readonly #clock: TurnClock;
  readonly #waiting: (() => void)[] = [];
  #turnStartedAtMs: number | undefined;
  #isStopped = false;

  constructor(clock: TurnClock) {
    this.#clock = clock;
  }

  /** Runs `read` at once if this turn has time left, or else in order. Errors: `stopping`, `too-many`, those of `read`. */
  run<Result>(read: () => Result, signal?: AbortSignal): Result | Promise<Result> {
    if (this.#isStopped) throw createNotRunError();
    if (this.#waiting.length === 0 && this.#hasTime()) return read();
    if (this.#waiting.length >= PENDING_READS_MAX)
      throw new RaftError('too-many', 'This node has too many pending reads. This one was refused.');
    return new Promise((resolve, reject) => {
      this.#waiting.push(() => {
        if (this.#isStopped || signal?.aborted === true) return reject(createNotRunError());
        try {
          resolve(read());
        } catch (error) {
          reject(error);
        }
      });
    });
  }

  /** All reads then fail: a machine that has thrown may have applied half of a command. */
  stop(): void {
    this.#isStopped = true;
  }

  #hasTime(): boolean {
    if (this.#turnStartedAtMs !== undefined) return this.#clock.nowMs() - this.#turnStartedAtMs < TURN_MS_MAX;
    this.#turnStartedAtMs = this.#clock.nowMs();
    this.#clock.soon(() => {
      this.#turnStartedAtMs = undefined;
      while (this.#waiting.length > 0 && this.#hasTime()) this.#waiting.shift()?.();
    });
    return true;
  }
}

function createNotRunError(): RaftError {
  return new RaftError('stopping', 'The read was cancelled, or the node stopped, before it ran.');
}
