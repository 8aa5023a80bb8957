import type { MachineHost } from '../built-in-machine.ts';
import type { CoreState } from '../core/state.ts';
import type { LogIndex, Term } from '../model/brands.ts';
import { rejection } from '../runtime/refusals.ts';
import type { LeaseRecord, LeaseStore } from './lease-table.ts';
import { encodeKvRequest } from './protocol.ts';

/** How often the leader looks for leases that have run out, in milliseconds. */
const TICK_MS = 50;

/** Of a longer time between two looks, only this much counts: the process was paused, and nobody could renew. */
const PAUSE_MS = 500;

/** A lease that a client has ended is forgotten within a minute, however long its time was. */
const FORGET_TICKS = 60_000 / TICK_MS;

/** If more than half of the counted leases have ended, and at least this many, they are forgotten at once. */
const SWEEP_LEASES_MIN = 1_000;

/** Ends that wait for their commit. If thousands of leases run out at once, clients' commands must still get through. */
const PROPOSED_MAX = 1_000;

export interface LeaseExpiryParts extends Pick<MachineHost, 'clock' | 'propose'> {
  readonly core: Pick<CoreState, 'role' | 'currentTerm'>;
  readonly machine: LeaseStore;
}

/**
 * Ends leases that are not renewed. Only the leader counts, on its monotonic clock, and proposes each end as an entry. A
 * renewal is no entry, so a new leader does not know of it, and gives each lease its full time again.
 */
export class LeaseExpiry {
  readonly #parts: LeaseExpiryParts;
  #countdown: Countdown | undefined;

  constructor(parts: LeaseExpiryParts) {
    this.#parts = parts;
  }

  /** Begins or ends the counting if this node has won or lost leadership. */
  followLeadership(): void {
    if (this.#countdown?.isCurrent === true) return;
    this.stop();
    if (this.#parts.core.role === 'leader') this.#countdown = new Countdown(this.#parts);
  }

  /** The command at this index was applied. It may have begun a lease. */
  applied(index: LogIndex): void {
    this.#countdown?.begin(index);
  }

  /**
   * Gives leases their full time again. Call it after a majority has confirmed this leader in `term`. Afterwards, each of
   * them is either renewed or gone from the machine. Errors: `not-leader`, and those of a command.
   */
  async renew(ids: readonly number[], term: Term): Promise<void> {
    this.followLeadership();
    // An end that this node proposed in that term may still be committed.
    if (this.#countdown?.term !== term) throw rejection('not-leader');
    await this.#countdown.renew(ids);
  }

  stop(): void {
    this.#countdown?.stop();
    this.#countdown = undefined;
  }
}

/** The time that leases have left during one term. It is a timing wheel, so a lease costs nothing until it is due. */
class Countdown {
  readonly term: Term;
  readonly #parts: LeaseExpiryParts;
  /** By id, the tick at which a lease runs out. */
  readonly #ends = new Map<number, number>();
  /** By tick, the leases to look at. One that was renewed meanwhile moves on then. */
  readonly #wheel = new Map<number, number[]>();
  /** By id, the last attempt to end a lease. It stays if it fails, because its entry may be committed later. */
  readonly #ending = new Map<number, Promise<unknown>>();
  #proposed = 0;
  #nextTick = 0;
  #countedMs = 0;
  #lookedMs: number;
  #cancelTimer: (() => void) | undefined;
  #isStopped = false;

  constructor(parts: LeaseExpiryParts) {
    this.#parts = parts;
    this.term = parts.core.currentTerm;
    this.#lookedMs = parts.clock.nowMs();
    for (const id of parts.machine.leaseTable.leases.keys()) this.begin(id);
  }

  get isCurrent(): boolean {
    const { role, currentTerm } = this.#parts.core;
    return role === 'leader' && currentTerm === this.term && !this.#isStopped;
  }

  begin(id: number): void {
    const lease = this.#lease(id);
    if (lease !== undefined) this.#lookAt(id, this.#extend(lease));
  }

  async renew(ids: readonly number[]): Promise<void> {
    const leases = ids.flatMap((id) => this.#lease(id) ?? []);
    for (const lease of leases) if (!this.#ending.has(lease.id)) this.#extend(lease);
    await Promise.all(leases.flatMap(({ id }) => this.#ending.get(id) ?? []));
  }

  stop(): void {
    this.#isStopped = true;
    this.#cancelTimer?.();
  }

  #lease(id: number): LeaseRecord | undefined {
    return this.#parts.machine.leaseTable.leases.get(id);
  }

  #extend({ id, ttlMs }: LeaseRecord): number {
    const end = Math.ceil((this.#nowMs() + ttlMs) / TICK_MS);
    this.#ends.set(id, end);
    return end;
  }

  /** It never runs faster than the clock, so no lease ends early. */
  #nowMs(): number {
    const nowMs = this.#parts.clock.nowMs();
    this.#countedMs += Math.min(nowMs - this.#lookedMs, PAUSE_MS);
    this.#lookedMs = nowMs;
    return this.#countedMs;
  }

  #lookAt(id: number, wanted: number): void {
    const tick = Math.min(wanted, this.#nextTick + FORGET_TICKS);
    const due = this.#wheel.get(tick);
    if (due === undefined) this.#wheel.set(tick, [id]);
    else due.push(id);
    this.#tickLater();
  }

  #tickLater(): void {
    if (this.isCurrent) this.#cancelTimer ??= this.#parts.clock.after(TICK_MS, () => this.#tick());
  }

  #tick(): void {
    this.#cancelTimer = undefined;
    if (!this.isCurrent) return;
    if (this.#ends.size > 2 * this.#parts.machine.leaseTable.leases.size + SWEEP_LEASES_MIN) this.#sweep();
    for (const now = this.#nowMs() / TICK_MS; this.#nextTick <= now; this.#nextTick++) {
      const due = this.#wheel.get(this.#nextTick) ?? [];
      while (due.length > 0 && this.#proposed < PROPOSED_MAX) this.#endIfDue(due.pop() ?? 0);
      if (due.length > 0) break;
      this.#wheel.delete(this.#nextTick);
    }
    if (this.#wheel.size > 0) this.#tickLater();
  }

  /** The limit of the state does not count leases that have ended, so they must not pile up here. */
  #sweep(): void {
    for (const id of this.#ends.keys()) if (this.#lease(id) === undefined) this.#forget(id);
    for (const [tick, ids] of this.#wheel) {
      const kept = ids.filter((id) => this.#ends.has(id));
      if (kept.length === 0) this.#wheel.delete(tick);
      else this.#wheel.set(tick, kept);
    }
  }

  #forget(id: number): void {
    this.#ends.delete(id);
    this.#ending.delete(id);
  }

  #endIfDue(id: number): void {
    const lease = this.#lease(id);
    const end = this.#ends.get(id) ?? 0;
    if (lease === undefined) this.#forget(id);
    else if (end > this.#nextTick) this.#lookAt(id, end);
    else void this.#end(lease);
  }

  async #end({ id, claim }: LeaseRecord): Promise<void> {
    const attempt = this.#parts.propose(encodeKvRequest({ op: 'expire', lease: id, lock: claim?.lock }));
    this.#ending.set(id, attempt);
    this.#proposed++;
    await Promise.allSettled([attempt]);
    this.#proposed--;
    // Then it is forgotten, or tried again.
    this.#lookAt(id, this.#nextTick);
  }
}
