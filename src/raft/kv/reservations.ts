import { RaftError } from '../../lib/errors.ts';
import type { MachineHost } from '../built-in-machine.ts';
import { containsId, getVoterIds, isQuorum } from '../core/configuration.ts';
import { hasRecentContact } from '../core/peers.ts';
import type { NodeId } from '../model/brands.ts';
import { membersOf } from '../model/configuration.ts';
import type { LockHolder } from '../model/lock.ts';
import {
  RESERVATION_PREFIX,
  type ReservedNode,
  reservationName,
  reservedBy,
  UNKNOWN_START_COUNT,
} from '../model/reservation.ts';
import { rejection } from '../runtime/refusals.ts';
import { pollUntil } from '../runtime/waiting.ts';
import type { RequestOptions, ReservationRequest, ReservationResult } from '../service.ts';
import { parseKvCommand } from './kv-command.ts';
import type { LeaseStore } from './lease-table.ts';
import { encodeKvRequest } from './protocol.ts';

/** A release that names a lock ends only a lease of that lock. */
const NO_RESERVATION = 'raft/none';

export interface ReservationsParts extends MachineHost {
  readonly machine: LeaseStore;
}

type Reservation = ReservedNode & LockHolder;

/** When this node first saw a reservation, on its monotonic clock, and the start count that it then knew of the reserved node. */
interface Sighting {
  readonly atMs: number;
  readonly startCount: number;
}

/** The leader grants the right to stop a node, one request at a time, so that two operators cannot both use the last spare. */
export class Reservations {
  readonly #parts: ReservationsParts;
  #queue: Promise<unknown> = Promise.resolve();
  /** The commit index at the last look for nodes that are back. Under load, none ever has the very last entry. */
  #committedBefore = Number.POSITIVE_INFINITY;
  /** The node whose reservation is proposed, but not yet applied. */
  #proposed: NodeId | undefined;
  /** By lease. */
  readonly #sightings = new Map<number, Sighting>();

  constructor(parts: ReservationsParts) {
    this.#parts = parts;
  }

  /** See `RaftService.reserveStop`. */
  async reserve(request: ReservationRequest, options: RequestOptions): Promise<ReservationResult> {
    const { core, clock, requireLevel } = this.#parts;
    if (core.role !== 'leader') throw rejection('not-leader');
    if (!containsId(membersOf(core.configuration), request.id))
      throw new RaftError('usage', `Node ${request.id} is not a member.`);
    await requireLevel(this.#commandFor(request, UNKNOWN_START_COUNT), options);
    // A node that died a moment ago still counts as heard, so each has to answer a later message.
    const { commitIndex, nextRequestId } = core;
    const isReady = (id: NodeId) => this.#isComplete(id, commitIndex, nextRequestId);
    await pollUntil(
      clock,
      () => [request.id, ...getVoterIds(core.configuration)].every(isReady),
      core.options.electionTimeoutMsMax,
    );
    const result = this.#queue.then(() => this.#decide(request, isReady, options));
    this.#queue = result.catch(() => {});
    return await result;
  }

  /** The nodes that are reserved, or about to be. */
  ids(): readonly string[] {
    return this.#all()
      .map(({ id }) => id)
      .concat(this.#proposed ?? []);
  }

  /** Called now and then: ends the reservations of nodes that have started again and caught up, or are no members any more. */
  async endFulfilled(): Promise<void> {
    const { core, propose } = this.#parts;
    const index = this.#committedBefore;
    this.#committedBefore = core.commitIndex;
    // Followers too, because they may lead when the node is back.
    this.#recordSightings();
    if (core.role !== 'leader') return;
    for (const reservation of this.#all()) {
      const id = this.#memberOf(reservation);
      const isBack =
        id === undefined || (this.#isComplete(id, index) && (await this.#hasRestarted(id, reservation)));
      const release = {
        op: 'release',
        lease: reservation.lease,
        lock: reservationName(reservation),
      } as const;
      // If it fails, the next look tries again.
      if (isBack) await propose(encodeKvRequest(release)).catch(() => {});
    }
  }

  async #decide(
    request: ReservationRequest,
    isReady: (id: NodeId) => boolean,
    options: RequestOptions,
  ): Promise<ReservationResult> {
    const { core, getStartCount, propose, waitUntilApplied } = this.#parts;
    const term = core.currentTerm;
    if (core.role !== 'leader') throw rejection('not-leader');
    // Also reservations whose clients have given up, and those of earlier leaders.
    await waitUntilApplied(core.log.lastIndex, options);
    if (core.role !== 'leader' || core.currentTerm !== term) throw rejection('not-leader');
    const all = this.#all();
    const reserved = all.map(({ id }) => id);
    const remains = (id: NodeId) => id !== request.id && !reserved.includes(id) && isReady(id);
    const isTaken = reserved.includes(request.id) && request.isShared !== true;
    // A change in progress counts only the reservations that it began with.
    const isSafe = () =>
      isQuorum(core.configuration, remains) &&
      (core.change === null || isQuorum(core.change.target, remains));
    const own = all.find(({ id, owner }) => id === request.id && owner === request.owner);
    // One that a restart may have fulfilled is about to end, so it does not cover another stop.
    const isUnused = (reservation: Reservation) =>
      (isReady(request.id) || reservation.startCount === UNKNOWN_START_COUNT) &&
      !this.#hasHigherStartCount(request.id, reservation);
    if (own !== undefined && isUnused(own) && isSafe())
      return { index: own.lease, reserved: [], unready: [] };
    if (!isTaken && isSafe()) {
      // A node that does not answer may have started again without the leader's knowledge.
      const startCount = isReady(request.id) ? getStartCount(request.id) : UNKNOWN_START_COUNT;
      this.#proposed = request.id;
      const { index } = await propose(this.#commandFor(request, startCount)).finally(() => {
        this.#proposed = undefined;
      });
      this.#recordSightings();
      // A change may have been on its way to the core.
      if (isSafe()) return { index, reserved: [], unready: [] };
      await propose(encodeKvRequest({ op: 'release', lease: index }));
    }
    return {
      index: null,
      reserved,
      unready: [...getVoterIds(core.configuration)].filter((id) => !isReady(id)),
    };
  }

  #commandFor({ id, ttlMs, owner }: ReservationRequest, startCount: number): Uint8Array {
    const lock = reservationName({ id, startCount });
    // A shared reservation waits in the queue of the lock, so there is no gap if the first one ends during the stop.
    const command = encodeKvRequest({ op: 'lock', lock, owner, ttlMs, wait: true });
    const parsed = parseKvCommand(command);
    if (parsed.ok) return command;
    throw new RaftError('bad-request', `Invalid reservation: ${parsed.problem.message}.`);
  }

  #all(): readonly Reservation[] {
    const { leaseTable } = this.#parts.machine;
    return leaseTable.locks(leaseTable.lockCount, RESERVATION_PREFIX).flatMap(({ name, holders }) => {
      const node = reservedBy(name);
      return node === undefined ? [] : holders.map((holder) => ({ ...node, ...holder }));
    });
  }

  #recordSightings(): void {
    const { machine, clock, getStartCount } = this.#parts;
    for (const lease of this.#sightings.keys())
      if (!machine.leaseTable.leases.has(lease)) this.#sightings.delete(lease);
    for (const reservation of this.#all()) {
      const id = this.#memberOf(reservation);
      if (id !== undefined && !this.#sightings.has(reservation.lease))
        this.#sightings.set(reservation.lease, { atMs: clock.nowMs(), startCount: getStartCount(id) });
    }
  }

  /** Whether the process of a node provably started after its reservation. */
  async #hasRestarted(id: NodeId, reservation: Reservation): Promise<boolean> {
    const { clock, fetchUptimeMs } = this.#parts;
    if (!this.#hasHigherStartCount(id, reservation)) return false;
    if (reservation.startCount !== UNKNOWN_START_COUNT) return true;
    // Both are durations, so the clocks of the two nodes need not agree.
    const reservedForMs =
      clock.nowMs() - (this.#sightings.get(reservation.lease)?.atMs ?? Number.POSITIVE_INFINITY);
    const uptimeMs = await fetchUptimeMs(id);
    return uptimeMs !== undefined && uptimeMs < reservedForMs;
  }

  #hasHigherStartCount(id: NodeId, { lease, startCount }: Reservation): boolean {
    const known = startCount === UNKNOWN_START_COUNT ? this.#sightings.get(lease)?.startCount : undefined;
    return this.#parts.getStartCount(id) > (known ?? startCount);
  }

  /** Undefined if the reserved node is not a member. */
  #memberOf({ id }: Reservation): NodeId | undefined {
    return membersOf(this.#parts.core.configuration).find((member) => member.id === id)?.id;
  }

  /** Whether a node has the log up to an index and room for more, and has answered this request of the leader or a later one. */
  #isComplete(id: NodeId, index: number, requestId = 0): boolean {
    const { core } = this.#parts;
    if (id === core.options.id) return core.durableIndex >= index;
    const peer = core.peers.get(id);
    if (peer === undefined || !hasRecentContact(core, id)) return false;
    return peer.matchIndex >= index && peer.confirmedRequestId >= requestId && peer.spareBytes >= 0;
  }
}

/**
 * Keeps clients without the role admin away from reservations, which are ordinary locks to the store. The node that a client
 * asks does this before it forwards, because only that node knows the role. Errors: `not-permitted`, and those of a read.
 */
export class ReservationGuard {
  readonly #parts: ReservationsParts;

  constructor(parts: ReservationsParts) {
    this.#parts = parts;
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
      if (!areKnown && command.op !== 'txn') return encodeKvRequest({ ...command, lock: NO_RESERVATION });
    }
    return bytes;
  }

  /** Throws if a lease is a reservation. Returns false if an id is that of a future entry. */
  async checkLeases(ids: readonly number[], options: RequestOptions): Promise<boolean> {
    const { machine, getLastApplied, readIndex, waitUntilApplied } = this.#parts;
    const areKnown = () => ids.every((id) => id <= getLastApplied());
    if (!areKnown()) await waitUntilApplied(await readIndex(options), options);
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
