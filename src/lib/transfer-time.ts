/** On a slower link, long messages between nodes are given up before they arrive. */
const SLOWEST_BYTES_PER_MS = 250;

/** How long to wait for the answer to a message between nodes, in milliseconds. `bytes` are those on the way, with its own. */
export function patienceMs(timeoutMs: number, bytes: number): number {
  return Math.max(timeoutMs, bytes / SLOWEST_BYTES_PER_MS);
}
