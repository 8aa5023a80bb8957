import { RaftError } from '../../lib/errors.ts';
import type { MachineHost, MachineService } from '../built-in-machine.ts';
import type { StateMachine } from '../state-machine.ts';

/** Creates the `MachineService` (a machine's unreplicated part) for a machine without one. It only serves queries. */
export function createDefaultService(
  machine: Pick<StateMachine, 'query'>,
  host: Pick<MachineHost, 'read'>,
): MachineService {
  return {
    applied: () => {},
    progressed: () => {},
    replaced: () => {},
    maintain: async () => {},
    query: async (query, consistency, options) =>
      consistency === 'stale' ? machine.query(query) : await host.read(query, options),
    needsScreening: () => false,
    screen: async (command) => command,
    reserveStop: async () => {
      throw new RaftError('unsupported', 'Reservations need the key-value store.');
    },
    listReservedIds: () => [],
    getStats: () => ({ leases: 0, locks: { count: 0, first: [] } }),
    stop: () => {},
  };
}
