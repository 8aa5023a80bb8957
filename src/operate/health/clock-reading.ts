/** How far a node's clock is ahead of a reference clock that all measurements share, in milliseconds. */
export interface ClockOffset {
  readonly aheadMs: number;
  /** Maximum error of `aheadMs`: the node read its clock at some point between request and response. */
  readonly errorMs: number;
}

/** Estimates a node's clock offset from one request. `sentMs` and `receivedMs` are times on this program's clock. */
export function estimateClockOffset(nodeTimeMs: number, sentMs: number, receivedMs: number): ClockOffset {
  return { aheadMs: nodeTimeMs - (sentMs + receivedMs) / 2, errorMs: (receivedMs - sentMs) / 2 };
}

/** Returns the smallest difference between two clocks that the measurement errors allow. */
export function computeMinClockSkewMs(a: ClockOffset, b: ClockOffset): number {
  return Math.max(0, Math.abs(a.aheadMs - b.aheadMs) - a.errorMs - b.errorMs);
}
