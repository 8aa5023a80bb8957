/** Short enough that a user does not notice a delay of several slices. */
const SLICE_MS = 8;

/** Splits a long computation into short slices, so that key presses and other events are handled in between. */
export class TimeSlice {
  #startedAtMs = performance.now();

  get isExpired(): boolean {
    return performance.now() - this.#startedAtMs >= SLICE_MS;
  }

  async yieldToEventLoop(): Promise<void> {
    await new Promise<void>((resolve) => setImmediate(resolve));
    this.restart();
  }

  restart(): void {
    this.#startedAtMs = performance.now();
  }
}
