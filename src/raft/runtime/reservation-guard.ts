import { utf8 } from '../../lib/bytes.ts';
import { RaftError } from '../../lib/errors.ts';
import { isPut, parseKvCommand } from '../kv/kv-command.ts';
import type { SessionMachine } from '../machine/sessions.ts';
import type { LogIndex } from '../model/brands.ts';
import { RESERVATION_PREFIX } from '../model/reservation.ts';
import type { RequestOptions } from '../service.ts';
import type { Applier } from './applier.ts';
import { waitLimitsOf } from './waiting.ts';

/** A release that names a lock ends only a lease of that lock. */
const NO_RESERVATION = 'raft/none';

export interface ReservationGuardParts {
  readonly machine: Pick<SessionMachine, 'leaseTable' | 'hasLeases'>;
  readonly applier: Pick<Applier, 'lastApplied' | 'applied'>;
  /** An index that covers everything that was committed before the call. */
  readIndex(options: RequestOptions): Promise<LogIndex>;
}

/**
 * Keeps clients without the role admin away from reservations, which are ordinary locks to the store. The node that a client
 * asks does this before it forwards, because only that node knows the role. Errors: `not-permitted`, and those of a read.
 */
export class ReservationGuard {
  readonly #parts: ReservationGuardParts;

  constructor(parts: ReservationGuardParts) {
    this.#parts = parts;
  }

  /** Whether `screen` must see a command. Plain writes are not parsed again. */
  applies(command: Uint8Array, { lacksAdmin }: RequestOptions): boolean {
    return lacksAdmin === true && this.#parts.machine.hasLeases && !isPut(command);
  }

  /** Takes a command as it would enter the log. Returns the one to append. */
  async screen(bytes: Uint8Array, options: RequestOptions): Promise<Uint8Array> {
    const parsed = parseKvCommand(bytes);
    if (!parsed.ok) return bytes;
    const { command } = parsed;
    if ('lock' in command && command.lock !== undefined) refuseReservation(command.lock);
    else if ('lease' in command && command.lease !== undefined) {
      const areKnown = await this.checkLeases([command.lease], options);
      // A reservation may still get this id before the release is applied.
      if (!areKnown && command.op !== 'txn')
        return utf8(JSON.stringify({ ...command, lock: NO_RESERVATION }));
    }
    return bytes;
  }

  /** Throws if a lease is a reservation. Returns false if an id is that of a future entry. */
  async checkLeases(ids: readonly number[], options: RequestOptions): Promise<boolean> {
    const { applier, machine, readIndex } = this.#parts;
    const areKnown = () => ids.every((id) => id <= applier.lastApplied);
    if (!areKnown()) await applier.applied(await readIndex(options), waitLimitsOf(options));
    for (const id of ids) refuseReservation(machine.leaseTable.leases.get(id)?.claim?.lock);
    return areKnown();
  }
}

function refuseReservation(lock: string | undefined): void {
  if (lock?.startsWith(RESERVATION_PREFIX) !== true) return;
  throw new RaftError(
    'not-permitted',
    `The lock ${JSON.stringify(lock)} reserves the stop of a node, which needs the role admin. Nothing was changed.`,
    {
      suggestions: [
        'raft tls issue NAME --role admin',
        'If you have this role, send the request to the leader: older nodes do not forward roles.',
      ],
    },
  );
}
