const TURN_MS_MAX = 20;

interface TurnClock {
  nowMs(): number;
  soon(callback: () => void): void;
}

/**
 * Limits the time that many tasks together take in one turn of the event loop, when one event wakes them all. Right
 * before its work, each task checks `isSpent`. If it is, the task waits for the next turn and checks again.
 */
export class TurnBudget {
  readonly #clock: TurnClock;
  #startedAtMs: number | undefined;

  constructor(clock: TurnClock) {
    this.#clock = clock;
  }

  isSpent(): boolean {
    if (this.#startedAtMs !== undefined) return this.#clock.nowMs() - this.#startedAtMs >= TURN_MS_MAX;
    this.#startedAtMs = this.#clock.nowMs();
    this.#clock.soon(() => {
      this.#startedAtMs = undefined;
    });
    return false;
  }

  waitForNextTurn(): Promise<void> {
    return new Promise((resolve) => this.#clock.soon(resolve));
  }
}
