import type { CoreView } from '../../raft/core/state.ts';
import type { MachineHost } from '../../raft/machine-service.ts';
import type { LogIndex, Term } from '../../raft/model/brands.ts';
import { createRejectionError } from '../../raft/rejection-errors.ts';
import type { LeaseRecord, LeaseStore } from './lease-table.ts';
import { encodeKvRequest } from './protocol.ts';

/** How often the leader checks for expired leases. */
const TICK_MS = 50;

/**
 * At most this much of the time between two ticks is deducted from TTLs. A longer gap means that the process was
 * paused, so clients could not renew.
 */
const TICK_GAP_MS_MAX = 500;

/** Each lease is checked at least once a minute. Otherwise a released lease would stay tracked for its entire TTL. */
const CHECK_DELAY_TICKS_MAX = 60_000 / TICK_MS;

/** Released and expired leases are untracked in one sweep when they outnumber the live ones by more than this. */
const SWEEP_THRESHOLD = 1_000;

/** Limits uncommitted expiry commands, so that clients get through if thousands of leases expire at once. */
const PENDING_EXPIRIES_MAX = 1_000;

/** A new leader starts to track this many leases at each tick. The others only expire later, which is safe. */
const ADOPTED_PER_TICK_MAX = 10_000;

export interface LeaseExpiryDeps extends Pick<MachineHost, 'clock' | 'propose'> {
  readonly core: Pick<CoreView, 'role' | 'currentTerm'>;
  readonly machine: LeaseStore;
}

/**
 * Expires leases that are not renewed. Only the leader tracks TTLs, on its monotonic clock, and it proposes each
 * expiry as a log entry. Renewals are not logged, so a new leader does not know about them and gives each lease its
 * full TTL again.
 */
export class LeaseExpiry {
  readonly #deps: LeaseExpiryDeps;
  #timerWheel: LeaseTimerWheel | undefined;

  constructor(deps: LeaseExpiryDeps) {
    this.#deps = deps;
  }

  /** Starts or stops tracking TTLs if this node has won or lost leadership. */
  syncWithLeadership(): void {
    if (this.#timerWheel?.isActive === true) return;
    this.stop();
    if (this.#deps.core.role === 'leader') this.#timerWheel = new LeaseTimerWheel(this.#deps);
  }

  /** Starts tracking the lease that the command at `index` created, if any. A lease's id is the index of that command. */
  onEntryApplied(index: LogIndex): void {
    this.#timerWheel?.track(index);
  }

  /**
   * Resets leases to their full TTL. Call it after a majority has confirmed this leader in `term`. On return, each
   * lease is renewed or gone from the state machine. Throws `not-leader`, or the error of a pending expiry command.
   */
  async renew(ids: readonly number[], term: Term): Promise<void> {
    this.syncWithLeadership();
    // Each term has its own timer wheel. An expiry that this node proposed in `term` may still be committed, and only
    // the wheel of that term knows about the proposal.
    if (this.#timerWheel?.term !== term) throw createRejectionError('not-leader');
    await this.#timerWheel.renew(ids);
  }

  stop(): void {
    this.#timerWheel?.stop();
    this.#timerWheel = undefined;
  }
}

/**
 * Tracks the remaining TTL of each lease during one term, in a timing wheel: leases are grouped by the tick at which
 * they are due, so each tick looks only at its own group.
 */
class LeaseTimerWheel {
  readonly term: Term;
  readonly #deps: LeaseExpiryDeps;
  readonly #expiryTickByLease = new Map<number, number>();
  /** The leases to check at each tick. A renewal does not move a lease; its next check reschedules it. */
  readonly #leaseIdsByTick = new Map<number, number[]>();
  /** The last expiry proposal of each lease. A failed one is retained, because its entry may commit later. */
  readonly #expiryAttempts = new Map<number, Promise<unknown>>();
  /** The leases from before this term that are not tracked yet. */
  readonly #inheritedIds: number[];
  #pendingExpiryCount = 0;
  #nextTick = 0;
  #elapsedMs = 0;
  #lastClockReadAtMs: number;
  #cancelTimer: (() => void) | undefined;
  #isStopped = false;

  constructor(deps: LeaseExpiryDeps) {
    this.#deps = deps;
    this.term = deps.core.currentTerm;
    this.#lastClockReadAtMs = deps.clock.nowMs();
    this.#inheritedIds = [...deps.machine.leaseTable.leases.keys()];
    this.#adoptLeases();
  }

  get isActive(): boolean {
    const { role, currentTerm } = this.#deps.core;
    return role === 'leader' && currentTerm === this.term && !this.#isStopped;
  }

  track(id: number): void {
    const lease = this.#findLease(id);
    if (lease !== undefined) this.#scheduleCheck(id, this.#resetExpiry(lease));
  }

  async renew(ids: readonly number[]): Promise<void> {
    const leases = ids.flatMap((id) => this.#findLease(id) ?? []);
    for (const lease of leases) if (!this.#expiryAttempts.has(lease.id)) this.#resetExpiry(lease);
    // A lease whose expiry is already proposed cannot be renewed. Wait for that outcome instead.
    await Promise.all(leases.flatMap(({ id }) => this.#expiryAttempts.get(id) ?? []));
  }

  stop(): void {
    this.#isStopped = true;
    this.#cancelTimer?.();
  }

  #adoptLeases(): void {
    for (const id of this.#inheritedIds.splice(-ADOPTED_PER_TICK_MAX)) this.track(id);
    if (this.#inheritedIds.length > 0) this.#scheduleTick();
  }

  #findLease(id: number): LeaseRecord | undefined {
    return this.#deps.machine.leaseTable.leases.get(id);
  }

  /** Gives a lease its full TTL from now, and returns the tick at which it expires. */
  #resetExpiry({ id, ttlMs }: LeaseRecord): number {
    const expiryTick = Math.ceil((this.#updateElapsedMs() + ttlMs) / TICK_MS);
    this.#expiryTickByLease.set(id, expiryTick);
    return expiryTick;
  }

  /** Returns the elapsed time without long pauses. It never runs faster than the clock, so no lease expires early. */
  #updateElapsedMs(): number {
    const nowMs = this.#deps.clock.nowMs();
    this.#elapsedMs += Math.min(nowMs - this.#lastClockReadAtMs, TICK_GAP_MS_MAX);
    this.#lastClockReadAtMs = nowMs;
    return this.#elapsedMs;
  }

  #scheduleCheck(id: number, targetTick: number): void {
    const tick = Math.min(targetTick, this.#nextTick + CHECK_DELAY_TICKS_MAX);
    const idsAtTick = this.#leaseIdsByTick.get(tick);
    if (idsAtTick === undefined) this.#leaseIdsByTick.set(tick, [id]);
    else idsAtTick.push(id);
    this.#scheduleTick();
  }

  #scheduleTick(): void {
    if (this.isActive) this.#cancelTimer ??= this.#deps.clock.after(TICK_MS, () => this.#tick());
  }

  #tick(): void {
    this.#cancelTimer = undefined;
    if (!this.isActive) return;
    this.#adoptLeases();
    if (this.#expiryTickByLease.size > 2 * this.#deps.machine.leaseTable.leases.size + SWEEP_THRESHOLD)
      this.#dropEndedLeases();
    for (const currentTick = this.#updateElapsedMs() / TICK_MS; this.#nextTick <= currentTick; this.#nextTick++) {
      const dueIds = this.#leaseIdsByTick.get(this.#nextTick) ?? [];
      while (dueIds.length > 0 && this.#pendingExpiryCount < PENDING_EXPIRIES_MAX) this.#expireIfDue(dueIds.pop() ?? 0);
      if (dueIds.length > 0) break;
      this.#leaseIdsByTick.delete(this.#nextTick);
    }
    if (this.#leaseIdsByTick.size > 0) this.#scheduleTick();
  }

  /** Untracks leases that no longer exist. The state size limit bounds only the memory of live leases. */
  #dropEndedLeases(): void {
    for (const id of this.#expiryTickByLease.keys()) if (this.#findLease(id) === undefined) this.#untrack(id);
    for (const [tick, ids] of this.#leaseIdsByTick) {
      const liveIds = ids.filter((id) => this.#expiryTickByLease.has(id));
      if (liveIds.length === 0) this.#leaseIdsByTick.delete(tick);
      else this.#leaseIdsByTick.set(tick, liveIds);
    }
  }

  #untrack(id: number): void {
    this.#expiryTickByLease.delete(id);
    this.#expiryAttempts.delete(id);
  }

  #expireIfDue(id: number): void {
    const lease = this.#findLease(id);
    const expiryTick = this.#expiryTickByLease.get(id) ?? 0;
    if (lease === undefined) this.#untrack(id);
    else if (expiryTick > this.#nextTick) this.#scheduleCheck(id, expiryTick);
    else void this.#proposeExpiry(lease);
  }

  async #proposeExpiry({ id, claim }: LeaseRecord): Promise<void> {
    const attempt = this.#deps.propose(encodeKvRequest({ op: 'expire', lease: id, lock: claim?.lock }));
    this.#expiryAttempts.set(id, attempt);
    this.#pendingExpiryCount++;
    await Promise.allSettled([attempt]);
    this.#pendingExpiryCount--;
    // The next check drops the lease if it has expired, and otherwise tries again.
    this.#scheduleCheck(id, this.#nextTick);
  }
}
