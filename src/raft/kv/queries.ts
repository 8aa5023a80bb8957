import { RaftError } from '../../lib/errors.ts';
import type { MachineHost } from '../built-in-machine.ts';
import type { Consistency, QueryOptions } from '../service.ts';
import type { StateMachine } from '../state-machine.ts';
import { tryParseLeaseQuery } from './kv-command.ts';
import type { LeaseExpiry } from './lease-expiry.ts';
import type { LockWaiters } from './lock-waits.ts';
import type { ReservationGuard } from './reservations.ts';

export interface QueryDeps extends Pick<MachineHost, 'read'> {
  readonly machine: Pick<StateMachine, 'query'>;
  readonly leaseExpiry: Pick<LeaseExpiry, 'renew'>;
  readonly lockWaits: Pick<LockWaiters, 'waitWhileQueued'>;
  readonly reservationGuard: Pick<ReservationGuard, 'checkLeaseAccess'>;
}

/**
 * Implements `RaftService.query`. Lease renewals and waits for a lock are queries too. They are handled here because
 * they need a clock, which a state machine must not use. `read` runs a linearizable query on the leader.
 */
export async function executeQuery(
  { machine, read, leaseExpiry, lockWaits, reservationGuard }: QueryDeps,
  query: Uint8Array,
  consistency: Consistency,
  options: QueryOptions,
): Promise<Uint8Array> {
  const parsed = tryParseLeaseQuery(query);
  const leaseQuery = parsed?.ok === true ? parsed.command : undefined;
  if (leaseQuery?.op === 'renew') {
    if (options.isReadOnly === true) throw new RaftError('not-permitted', 'To renew a lease needs the role write.');
    if (consistency === 'stale') throw new RaftError('bad-request', 'A stale query cannot renew a lease.');
    // Only an admin may renew the lease of a stop reservation.
    if (options.lacksAdmin === true) await reservationGuard.checkLeaseAccess(leaseQuery.leases, options);
    return await read(query, options, (term) => leaseExpiry.renew(leaseQuery.leases, term));
  }
  // A `lease` query asks whether a lease holds its lock. The contacted node waits for that; the leader does not wait
  // again for a forwarded query.
  if (leaseQuery?.op === 'lease' && options.forwarded !== true)
    await lockWaits.waitWhileQueued(leaseQuery.lease, leaseQuery.waitMs);
  return consistency === 'stale' ? machine.query(query) : await read(query, options);
}
