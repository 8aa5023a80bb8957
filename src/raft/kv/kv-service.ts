import { STATS_LOCKS_MAX } from '../../lib/limits.ts';
import type { MachineHost, MachineService } from '../built-in-machine.ts';
import type { StateMachine } from '../state-machine.ts';
import { startsLikePut } from './kv-command.ts';
import { LeaseExpiry } from './lease-expiry.ts';
import type { LeaseStore } from './lease-table.ts';
import { LockWaiters } from './lock-waits.ts';
import { executeQuery } from './queries.ts';
import { ReservationGuard, StopReservations } from './reservations.ts';

/**
 * Creates the parts of the key-value store that are not replicated: lease expiry, requests that wait for a lock, and
 * the granting of stop reservations (locks that permit the planned stop of a node).
 */
export function createKvService(machine: LeaseStore & Pick<StateMachine, 'query'>, host: MachineHost): MachineService {
  const deps = { ...host, machine };
  const leaseExpiry = new LeaseExpiry(deps);
  const lockWaits = new LockWaiters(deps);
  const reservations = new StopReservations(deps);
  const reservationGuard = new ReservationGuard(deps);
  const queryDeps = { ...deps, leaseExpiry, lockWaits, reservationGuard };
  return {
    applied: (index) => leaseExpiry.onEntryApplied(index),
    progressed: () => {
      lockWaits.wakeDequeued();
      leaseExpiry.syncWithLeadership();
    },
    // A snapshot has replaced the leases, so drop their timers. On a leader, `syncWithLeadership` starts new ones.
    replaced: () => leaseExpiry.stop(),
    maintain: () => reservations.releaseFulfilled(),
    query: (query, consistency, options) => executeQuery(queryDeps, query, consistency, options),
    // `screen` stops non-admin clients from changing reservations. A put cannot change one, so it skips the check.
    needsScreening: (command) => !startsLikePut(command),
    screen: (command, options) => reservationGuard.screen(command, options),
    reserveStop: (request, options) => reservations.reserve(request, options),
    listReservedIds: () => reservations.listReservedIds(),
    getStats: () => {
      const { leaseTable } = machine;
      return {
        leases: leaseTable.leases.size,
        locks: { count: leaseTable.lockCount, first: leaseTable.locks(STATS_LOCKS_MAX) },
      };
    },
    stop: () => {
      leaseExpiry.stop();
      lockWaits.stop();
    },
  };
}
