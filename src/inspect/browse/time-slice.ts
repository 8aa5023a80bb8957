/** The length of a slice: short enough that a user does not notice a delay of several slices. */
const SLICE_MS = 8;

/** Splits a long computation into short slices, so that key presses and other events are handled in between. */
export class TimeSlice {
  #startedAtMs = performance.now();

  /** Whether the current slice is used up and the caller should yield. */
  get isExpired(): boolean {
    return performance.now() - this.#startedAtMs >= SLICE_MS;
  }

  /** Lets pending events run, then starts a new slice. */
  async yieldToEventLoop(): Promise<void> {
    await new Promise<void>((resolve) => setImmediate(resolve));
    this.restart();
  }

  restart(): void {
    this.#startedAtMs = performance.now();
  }
}
