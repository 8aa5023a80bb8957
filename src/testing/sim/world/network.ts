/** The behaviour of the simulated network. Times are in milliseconds. */
export interface SimNetworkOptions {
  readonly delayMsMin: number;
  readonly delayMsMax: number;
  /** The probability that a packet is lost, from 0 to 1. */
  readonly lossProbability: number;
  /** The outgoing bandwidth of each node; unlimited by default. */
  readonly bytesPerMs?: number;
}

/** Models limited bandwidth: each node transmits its packets one at a time. */
export class Uplinks {
  /** For each address, the time when its queued packets will have been transmitted. */
  readonly #busyUntilMs = new Map<string, number>();

  /** Queues a packet that takes `sendMs` to transmit. Returns the delay until it has left the sender. */
  send(from: string, sendMs: number, nowMs: number): number {
    const sentMs = Math.max(nowMs, this.#busyUntilMs.get(from) ?? 0) + sendMs;
    this.#busyUntilMs.set(from, sentMs);
    return sentMs - nowMs;
  }
}
