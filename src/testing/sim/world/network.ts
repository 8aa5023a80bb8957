/** The behaviour of the simulated network. Times are in milliseconds. */
export interface SimNetworkOptions {
  readonly delayMsMin: number;
  readonly delayMsMax: number;
  /** For each message, from 0 to 1. */
  readonly lossProbability: number;
  /** How much each node can send in a millisecond; unlimited by default. */
  readonly bytesPerMs?: number;
}

/** Each node sends its packets one after the other. */
export class Uplinks {
  /** Until when each address is busy with what it has to send. */
  readonly #busyUntilMs = new Map<string, number>();

  /** Returns after how long a packet has left, if it takes `sendMs`. */
  send(from: string, sendMs: number, nowMs: number): number {
    const sentMs = Math.max(nowMs, this.#busyUntilMs.get(from) ?? 0) + sendMs;
    this.#busyUntilMs.set(from, sentMs);
    return sentMs - nowMs;
  }
}
