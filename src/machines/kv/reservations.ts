// Stop reservations: the leader's permission to stop one node, granted only if the other voters still form a quorum.
// A reservation is stored as a lock in the key-value store. It is released ("fulfilled") when the node has restarted
// and caught up; a restart shows as a higher start count, the number of times that the node has started.

import { RaftError } from '../../lib/errors.ts';
import { suggest } from '../../lib/text/suggestion.ts';
import { hasRecentContact } from '../../raft/core/peers.ts';
import { containsId, getVoterIds, isQuorum } from '../../raft/core/quorum.ts';
import { estimateSyncsMs } from '../../raft/core/safeguards/disk-timing.ts';
import type { MachineHost } from '../../raft/machine-service.ts';
import type { NodeId } from '../../raft/model/brands.ts';
import { listAllMembers } from '../../raft/model/configuration.ts';
import {
  formatReservationName,
  type LockHolder,
  parseReservationName,
  RESERVATION_PREFIX,
  type ReservedNode,
  UNKNOWN_START_COUNT,
} from '../../raft/model/lock.ts';
import { createRejectionError, getLeaderHint } from '../../raft/rejection-errors.ts';
import type { RequestOptions, ReservationRequest, ReservationResult } from '../../raft/service.ts';
import { pollUntil } from '../../raft/waiting.ts';
import { getRequiredLevel, parseKvCommand } from './kv-command.ts';
import type { LeaseStore } from './lease-table.ts';
import { encodeKvRequest } from './protocol.ts';

/** A `release` that names a lock affects only leases of that lock, so with this name it cannot end a reservation. */
const NON_RESERVATION_LOCK_NAME = 'raft/none';

export interface ReservationsDeps extends MachineHost {
  readonly machine: LeaseStore;
}

type Reservation = ReservedNode & LockHolder;

/** When this node first saw a reservation (monotonic clock), and the reserved node's start count at that time. */
interface ReservationSighting {
  readonly seenAtMs: number;
  readonly startCount: number;
}

/** Runs on the leader. Decides one request at a time, so that two grants cannot together break the quorum. */
export class StopReservations {
  readonly #deps: ReservationsDeps;
  #decisionQueue: Promise<unknown> = Promise.resolve();
  /**
   * The commit index at the previous call of `releaseFulfilled`. A node that has reached it counts as caught up,
   * because under load no follower has the very last entry.
   */
  #previousCommitIndex = Number.POSITIVE_INFINITY;
  /** The node whose reservation is proposed, but not yet applied. */
  #proposedNodeId: NodeId | undefined;
  readonly #firstSightingByLease = new Map<number, ReservationSighting>();

  constructor(deps: ReservationsDeps) {
    this.#deps = deps;
  }

  /** Implements `RaftService.reserveStop`. */
  async reserve(request: ReservationRequest, options: RequestOptions): Promise<ReservationResult> {
    const { core, clock, requireLevel, waitUntilApplied } = this.#deps;
    if (core.role !== 'leader') throw createRejectionError('not-leader', getLeaderHint(core));
    if (!containsId(listAllMembers(core.configuration), request.id))
      throw new RaftError('usage', `Node ${request.id} is not a member.`);
    await requireLevel(getRequiredLevel(this.#buildLockCommand(request, UNKNOWN_START_COUNT)), options);
    // A node that has just crashed still counts as recently heard from, so require responses to new requests.
    const { nextRequestId } = core;
    // Require uncommitted entries too: a node whose disk hangs in their write still answers heartbeats for a while.
    const { lastIndex } = core.log;
    const isReady = (id: NodeId) => this.#isCaughtUp(id, lastIndex, nextRequestId);
    const ids = [request.id, ...getVoterIds(core.configuration)];
    await pollUntil(clock, () => ids.every(isReady), core.options.electionTimeoutMsMax);
    if (core.role === 'leader') await waitUntilApplied(lastIndex, options);
    await this.#waitForDisks(() => ids.every((id) => isReady(id) || !hasRecentContact(core, id)));
    const result = this.#decisionQueue.then(() => this.#grantIfSafe(request, isReady, options));
    this.#decisionQueue = result.catch(() => {});
    return await result;
  }

  /** Returns the ids of the nodes that are reserved, or about to be. */
  listReservedIds(): readonly string[] {
    return this.#listReservations()
      .map(({ id }) => id)
      .concat(this.#proposedNodeId ?? []);
  }

  /** Releases the reservations of nodes that have restarted and caught up, or left the cluster. Runs periodically. */
  async releaseFulfilled(): Promise<void> {
    const { core, propose } = this.#deps;
    const catchUpIndex = this.#previousCommitIndex;
    this.#previousCommitIndex = core.commitIndex;
    // Followers record reservations too, because they may be the leader by the time the reserved node has restarted.
    this.#recordNewSightings();
    if (core.role !== 'leader') return;
    for (const reservation of this.#listReservations()) {
      const id = this.#findMemberId(reservation);
      const isFulfilled =
        id === undefined || (this.#isCaughtUp(id, catchUpIndex) && (await this.#hasRestarted(id, reservation)));
      const release = { op: 'release', lease: reservation.lease, lock: formatReservationName(reservation) } as const;
      // After a failure, the next periodic call tries again.
      if (isFulfilled) await propose(encodeKvRequest(release)).catch(() => {});
    }
  }

  async #grantIfSafe(
    request: ReservationRequest,
    isReady: (id: NodeId) => boolean,
    options: RequestOptions,
  ): Promise<ReservationResult> {
    const { core, getStartCount, propose, waitUntilApplied } = this.#deps;
    const term = core.currentTerm;
    if (core.role !== 'leader') throw createRejectionError('not-leader', getLeaderHint(core));
    // Apply the entire log first, to see reservations from earlier leaders and from requests that timed out.
    await waitUntilApplied(core.log.lastIndex, options);
    if (core.role !== 'leader' || core.currentTerm !== term)
      throw createRejectionError('not-leader', getLeaderHint(core));
    const reservations = this.#listReservations();
    const reserved = reservations.map(({ id }) => id);
    let reservationIndex = 0;
    const isWorking = (id: NodeId) => isReady(id) && this.#isCaughtUp(id, reservationIndex);
    const isRemainingVoter = (id: NodeId) => id !== request.id && !reserved.includes(id) && isWorking(id);
    const isReservedAlready = reserved.includes(request.id) && request.isShared !== true;
    // A running membership change ignores reservations made after its start, so check its target configuration too.
    const keepsQuorum = () =>
      isQuorum(core.configuration, isRemainingVoter) &&
      (core.membership.change === null || isQuorum(core.membership.change.target, isRemainingVoter));
    const sameOwnerReservation = reservations.find(({ id, owner }) => id === request.id && owner === request.owner);
    // A retry by the same owner reuses the reservation, unless the node may have restarted, which soon releases it.
    const isReusable = (reservation: Reservation) =>
      (isReady(request.id) || reservation.startCount === UNKNOWN_START_COUNT) &&
      !this.#hasHigherStartCount(request.id, reservation);
    if (sameOwnerReservation !== undefined && isReusable(sameOwnerReservation) && keepsQuorum())
      return { index: sameOwnerReservation.lease, reserved: [], unready: [] };
    if (!isReservedAlready && keepsQuorum()) {
      // The start count of an unresponsive node is unknown: it may have restarted without the leader noticing.
      const startCount = isReady(request.id) ? getStartCount(request.id) : UNKNOWN_START_COUNT;
      this.#proposedNodeId = request.id;
      const { index } = await propose(this.#buildLockCommand(request, startCount)).finally(() => {
        this.#proposedNodeId = undefined;
      });
      this.#recordNewSightings();
      // Storing the reservation itself proves that the remaining disks work, even if they were idle.
      reservationIndex = index;
      await this.#waitForDisks(keepsQuorum);
      // Check again: a membership change may have been queued for the core in the meantime.
      if (keepsQuorum()) return { index, reserved: [], unready: [] };
      await propose(encodeKvRequest({ op: 'release', lease: index }));
    }
    return { index: null, reserved, unready: [...getVoterIds(core.configuration)].filter((id) => !isWorking(id)) };
  }

  /** Polls for an election timeout, and for as long as the voters need to finish their current write and the next. */
  #waitForDisks(isDone: () => boolean): Promise<void> {
    const { core, clock } = this.#deps;
    const syncsMs = estimateSyncsMs(core, getVoterIds(core.configuration), 2);
    return pollUntil(clock, isDone, core.options.electionTimeoutMsMax + syncsMs);
  }

  #buildLockCommand({ id, ttlMs, owner }: ReservationRequest, startCount: number): Uint8Array {
    const lock = formatReservationName({ id, startCount });
    // With `wait`, a second reservation of a node queues for the lock, and gets it as soon as the first one expires.
    const command = encodeKvRequest({ op: 'lock', lock, owner, ttlMs, wait: true });
    const parsed = parseKvCommand(command);
    if (parsed.ok) return command;
    throw new RaftError('bad-request', `Invalid reservation: ${parsed.problem.message}.`);
  }

  #listReservations(): readonly Reservation[] {
    const { leaseTable } = this.#deps.machine;
    return leaseTable.locks(leaseTable.lockCount, RESERVATION_PREFIX).flatMap(({ name, holders }) => {
      const node = parseReservationName(name);
      return node === undefined ? [] : holders.map((holder) => ({ ...node, ...holder }));
    });
  }

  #recordNewSightings(): void {
    const { machine, clock, getStartCount } = this.#deps;
    for (const lease of this.#firstSightingByLease.keys())
      if (!machine.leaseTable.leases.has(lease)) this.#firstSightingByLease.delete(lease);
    for (const reservation of this.#listReservations()) {
      const id = this.#findMemberId(reservation);
      if (id !== undefined && !this.#firstSightingByLease.has(reservation.lease))
        this.#firstSightingByLease.set(reservation.lease, { seenAtMs: clock.nowMs(), startCount: getStartCount(id) });
    }
  }

  /** Whether the node's process provably started after its reservation was made. */
  async #hasRestarted(id: NodeId, reservation: Reservation): Promise<boolean> {
    const { clock, fetchUptimeMs } = this.#deps;
    if (!this.#hasHigherStartCount(id, reservation)) return false;
    if (reservation.startCount !== UNKNOWN_START_COUNT) return true;
    // Compare two durations, uptime and the reservation's age, so that the two nodes' clocks need not agree.
    const reservedForMs =
      clock.nowMs() - (this.#firstSightingByLease.get(reservation.lease)?.seenAtMs ?? Number.POSITIVE_INFINITY);
    const uptimeMs = await fetchUptimeMs(id);
    return uptimeMs !== undefined && uptimeMs < reservedForMs;
  }

  #hasHigherStartCount(id: NodeId, { lease, startCount }: Reservation): boolean {
    const firstSeenStartCount =
      startCount === UNKNOWN_START_COUNT ? this.#firstSightingByLease.get(lease)?.startCount : undefined;
    return this.#deps.getStartCount(id) > (firstSeenStartCount ?? startCount);
  }

  /** Returns the id of the reserved node, or undefined if it is not a member. */
  #findMemberId({ id }: Reservation): NodeId | undefined {
    return listAllMembers(this.#deps.core.configuration).find((member) => member.id === id)?.id;
  }

  /** Whether a node has the log up to `index`, and has responded to request `requestId` or a later one. */
  #isCaughtUp(id: NodeId, index: number, requestId = 0): boolean {
    const { core } = this.#deps;
    // The disk must also accept writes. If it does not, `spareBytes` is -Infinity for this node, and 0 for a peer.
    if (id === core.options.id)
      return core.disk.durableIndex >= index && core.host.spareBytes > Number.NEGATIVE_INFINITY;
    const peer = core.peers.get(id);
    if (peer === undefined || !hasRecentContact(core, id)) return false;
    return peer.matchIndex >= index && peer.confirmedRequestId >= requestId && peer.spareBytes > 0;
  }
}

/**
 * Prevents clients without the admin role from modifying stop reservations, which the key-value store treats as
 * ordinary locks. The node that receives a request checks it before forwarding, because only that node knows the
 * client's role. Its methods throw `not-permitted`, or the errors of a linearizable read.
 */
export class ReservationGuard {
  readonly #deps: ReservationsDeps;

  constructor(deps: ReservationsDeps) {
    this.#deps = deps;
  }

  /**
   * Throws if a normalized command refers to a reservation. Otherwise returns the command to append. A release of a
   * lease that does not exist yet is rewritten, so that it cannot end a reservation.
   */
  screen(bytes: Uint8Array, options: RequestOptions): Uint8Array | Promise<Uint8Array> {
    const parsed = parseKvCommand(bytes);
    if (!parsed.ok) return bytes;
    const { command } = parsed;
    if ('lock' in command && command.lock !== undefined) throwIfReservation(command.lock);
    else if ('lease' in command && command.lease !== undefined) {
      if (this.#checkAppliedLeases([command.lease])) return bytes;
      // If the lease does not exist yet, a reservation could still get that lease id before this release is applied.
      return this.checkLeaseAccess([command.lease], options).then((wasChecked) =>
        wasChecked || command.op === 'txn' ? bytes : encodeKvRequest({ ...command, lock: NON_RESERVATION_LOCK_NAME }),
      );
    }
    return bytes;
  }

  /**
   * Throws if one of the leases is a reservation. A lease's id is the index of its entry; returns false if one of
   * these entries is not applied yet, so that its lease could not be checked.
   */
  async checkLeaseAccess(leaseIds: readonly number[], options: RequestOptions): Promise<boolean> {
    if (this.#checkAppliedLeases(leaseIds)) return true;
    await this.#deps.waitUntilApplied(await this.#deps.readIndex(options), options);
    return this.#checkAppliedLeases(leaseIds);
  }

  #checkAppliedLeases(leaseIds: readonly number[]): boolean {
    const { machine, getLastApplied } = this.#deps;
    for (const id of leaseIds) throwIfReservation(machine.leaseTable.leases.get(id)?.claim?.lock);
    return leaseIds.every((id) => id <= getLastApplied());
  }
}

function throwIfReservation(lock: string | undefined): void {
  if (lock?.startsWith(RESERVATION_PREFIX) !== true) return;
  throw new RaftError(
    'not-permitted',
    `The lock ${JSON.stringify(lock)} is a reservation to stop a node, and requires the admin role. Nothing was changed.`,
    {
      suggestions: [suggest('tls issue', ['NAME', { role: 'admin' }])],
    },
  );
}
