/** Names under this prefix belong to raft itself, and are in no scope. */
export const RESERVED_PREFIX = 'raft/';

/** Whether a delete of `prefix` spares a key. It could otherwise make the jobs of `--at-most-every` run early. */
export function isSparedKey(key: string, prefix: string): boolean {
  return key.startsWith(RESERVED_PREFIX) && !prefix.startsWith(RESERVED_PREFIX);
}
