import { concatBytes } from '../../lib/bytes.ts';
import { decodeKvSnapshot, encodeKvSnapshot, hasLeases } from '../kv/kv-snapshot.ts';
import type { SavedLease } from '../kv/lease-table.ts';
import type { LogIndex } from '../model/brands.ts';
import { decodeSessionSnapshot, encodeSessions } from './session-snapshot.ts';

/**
 * The state of a snapshot for a new cluster that continues after `index`, far behind the old one. Nothing that a client had
 * with the old cluster is valid any more: no session, no lease and no lock.
 */
export function restoredState(snapshot: Uint8Array, index: LogIndex): Uint8Array {
  const { machine } = decodeSessionSnapshot(snapshot);
  const sessions = encodeSessions({ forgotten: index, sessions: [] });
  if (!hasLeases(machine)) return concatBytes([sessions, machine]);
  const { leases, items } = decodeKvSnapshot(machine);
  // Their keys must not become permanent. They get their time once more, under ids that no client knows.
  const forKeys = leases
    .filter(({ keys }) => keys.length > 0)
    .map(
      ({ ttlMs, keys }, at): SavedLease => ({ id: index - leases.length + at, ttlMs, isForKeys: true, keys }),
    );
  return concatBytes([sessions, ...encodeKvSnapshot([...items], forKeys)]);
}
