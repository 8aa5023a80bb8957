/** Measures how long requests wait or fail while none succeeds. The idle time of a low request rate is not a gap. */
export class GapMeter {
  #pendingCount = 0;
  #sinceMs: number | undefined;
  #longestMs = 0;
  #isUnavailable = false;

  recordRequest(atMs: number): void {
    this.#pendingCount++;
    this.#sinceMs ??= atMs;
  }

  recordSuccess(atMs: number): void {
    this.#longestMs = Math.max(this.#longestMs, atMs - (this.#sinceMs ?? atMs));
    this.#sinceMs = --this.#pendingCount > 0 ? atMs : undefined;
    this.#isUnavailable = false;
  }

  recordFailure(isUnavailable: boolean): void {
    this.#pendingCount--;
    this.#isUnavailable ||= isUnavailable;
  }

  summarize(atMs: number): { readonly longestGapMs: number; readonly finalGapMs: number | null } {
    const openGapMs = atMs - (this.#sinceMs ?? atMs);
    return { longestGapMs: Math.max(this.#longestMs, openGapMs), finalGapMs: this.#isUnavailable ? openGapMs : null };
  }
}
