import type { Socket } from 'node:net';
import { READER_STALL_MS, UNSENT_BYTES_MAX } from '../../lib/limits.ts';

/** How often a full budget admits its newest request. */
const CHECK_INTERVAL_MS = 250;

// These are multiples of the budget. Without such headroom, others would wait until all stalled readers are dropped.
/** The newest request is admitted up to this total. */
const NEWEST_CEILING = 3;
/** A group that holds less than `GROUP_SHARE` is admitted up to this total. */
const GROUP_CEILING = 5;
const GROUP_SHARE = 1 / 8;

/** A connection has at most one response at a time, and so one claim. */
export interface Claim {
  /** Requests that probably come from the same program have the same group. */
  readonly group: string;
  readonly bytes: number;
}

/** Limits the memory of unsent responses: decides which may be built. */
export class ResponseBudget {
  readonly #bytesMax: number;
  readonly #warn: (message: string) => void;
  readonly #claims = new Map<Socket, Claim>();
  readonly #bytesByGroup = new Map<string, number>();
  readonly #waiting = new Map<Socket, Claim & { resume(): void }>();
  readonly #watched = new WeakSet<Socket>();
  #bytes = 0;
  #timer: NodeJS.Timeout | undefined;

  constructor(warn: (message: string) => void, bytesMax = UNSENT_BYTES_MAX) {
    this.#warn = warn;
    this.#bytesMax = bytesMax;
  }

  hasRoom(group: string): boolean {
    const isWithinShare = (this.#bytesByGroup.get(group) ?? 0) < this.#bytesMax * GROUP_SHARE;
    return this.#bytes < this.#bytesMax * (isWithinShare ? GROUP_CEILING : 1);
  }

  /** Records or replaces a claim, whether or not there is room. It lasts until `release`, or the connection closes. */
  claim(connection: Socket, claim: Claim): void {
    if (!this.#watch(connection)) return;
    const previous = this.#claims.get(connection);
    this.#claims.set(connection, claim);
    this.#add(claim.group, claim.bytes);
    if (previous !== undefined) this.#free(previous);
  }

  /** Resolves once the claim is recorded, or the connection has closed. */
  waitToClaim(connection: Socket, claim: Claim): Promise<void> {
    return new Promise((resume) => {
      if (this.#watch(connection)) this.#waiting.set(connection, { ...claim, resume });
      else resume();
    });
  }

  release(connection: Socket): void {
    const claim = this.#claims.get(connection);
    this.#claims.delete(connection);
    if (claim !== undefined) this.#free(claim);
  }

  /** Whether the budget is full, and this connection holds a part of it. */
  isExhaustedBy(connection: Socket): boolean {
    return this.#bytes >= this.#bytesMax && this.#claims.has(connection);
  }

  /** Cleans up when the connection closes. Returns false if it already has. */
  #watch(connection: Socket): boolean {
    if (connection.destroyed) return false;
    if (this.#watched.has(connection)) return true;
    this.#watched.add(connection);
    connection.once('close', () => {
      this.#admit(connection);
      this.release(connection);
    });
    return true;
  }

  #add(group: string, bytes: number): void {
    this.#bytes += bytes;
    const groupBytes = (this.#bytesByGroup.get(group) ?? 0) + bytes;
    if (groupBytes === 0) this.#bytesByGroup.delete(group);
    else this.#bytesByGroup.set(group, groupBytes);
    if (this.#bytes >= this.#bytesMax) this.#timer ??= setInterval(() => this.#check(), CHECK_INTERVAL_MS).unref();
  }

  #free({ group, bytes }: Claim): void {
    this.#add(group, -bytes);
    for (const [connection, waiter] of this.#waiting) if (this.hasRoom(waiter.group)) this.#admit(connection);
  }

  #admit(connection: Socket): void {
    const waiter = this.#waiting.get(connection);
    if (waiter === undefined) return;
    this.#waiting.delete(connection);
    this.claim(connection, waiter);
    waiter.resume();
  }

  #check(): void {
    if (this.#bytes < this.#bytesMax) {
      clearInterval(this.#timer);
      this.#timer = undefined;
      return;
    }
    this.#warn(
      `limit reached: unsent responses hold ${this.#bytesMax / 2 ** 20} MiB; large reads wait, and clients that read nothing for ${READER_STALL_MS / 1000} s are disconnected.`,
    );
    const newest = [...this.#waiting.keys()].at(-1);
    if (newest !== undefined && this.#bytes < this.#bytesMax * NEWEST_CEILING) this.#admit(newest);
  }
}
