/** A person does not notice a wait of a few of these, in milliseconds. */
const STEP_MS = 8;

/** Divides a long computation into short steps, so that keys and other events go first. */
export class ShortSteps {
  #beganMs = performance.now();

  /** It is time to give way. */
  get isOver(): boolean {
    return performance.now() - this.#beganMs >= STEP_MS;
  }

  /** Resolves after the events that wait. */
  async giveWay(): Promise<void> {
    await new Promise<void>((resolve) => setImmediate(resolve));
    this.begin();
  }

  begin(): void {
    this.#beganMs = performance.now();
  }
}
