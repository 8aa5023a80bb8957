/** The slowest supported link speed. On a slower link, large messages between nodes time out before they arrive. */
const SLOWEST_BYTES_PER_MS = 250;

/**
 * Returns how long to wait for the response to a message between nodes. `bytes` is all data in flight, including this
 * message.
 */
export function transferTimeoutMs(timeoutMs: number, bytes: number): number {
  return Math.max(timeoutMs, bytes / SLOWEST_BYTES_PER_MS);
}
