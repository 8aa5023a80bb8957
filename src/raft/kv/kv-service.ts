import { STATS_LOCKS_MAX } from '../../lib/limits.ts';
import type { MachineHost, MachineService } from '../built-in-machine.ts';
import type { StateMachine } from '../state-machine.ts';
import { isPut } from './kv-command.ts';
import { LeaseExpiry } from './lease-expiry.ts';
import type { LeaseStore } from './lease-table.ts';
import { LockWaits } from './lock-waits.ts';
import { executeQuery } from './queries.ts';
import { ReservationGuard, Reservations } from './reservations.ts';

/** Creates the parts of the key-value store that are not replicated: lease expiry, waits for locks, and reservations. */
export function createKvService(
  machine: LeaseStore & Pick<StateMachine, 'query'>,
  host: MachineHost,
): MachineService {
  const parts = { ...host, machine };
  const leaseExpiry = new LeaseExpiry(parts);
  const lockWaits = new LockWaits(parts);
  const reservations = new Reservations(parts);
  const reservationGuard = new ReservationGuard(parts);
  const queryParts = { ...parts, leaseExpiry, lockWaits, reservationGuard };
  return {
    applied: (index) => leaseExpiry.onEntryApplied(index),
    progressed: () => {
      lockWaits.wake();
      leaseExpiry.syncWithLeadership();
    },
    // The new state has other leases. The next `progressed` starts to count them.
    replaced: () => leaseExpiry.stop(),
    maintain: () => reservations.releaseFulfilled(),
    query: (query, consistency, options) => executeQuery(queryParts, query, consistency, options),
    // A put cannot touch a reservation, so it is not parsed again.
    needsScreening: (command) => !isPut(command),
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
