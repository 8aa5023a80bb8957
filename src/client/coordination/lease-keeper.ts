import { RaftError, toRaftError } from '../../lib/errors.ts';
import type { LeaseTimes, LockHolder } from '../../raft/model/lock.ts';
import type { Clock } from '../../raft/ports.ts';
import type { Store, StoreOptions } from './store.ts';
import type { Lease } from './types.ts';

/** Parts of the time of a lease: when it is renewed, and when it is given up. The last third is for its holder to stop. */
const RENEW_PART = 1 / 5;
const GIVE_UP_PART = 2 / 3;

/** The time between two looks at the leases, in milliseconds. No timer tells that the machine was suspended. */
const LOOK_MS = { min: 20, max: 250 } as const;

/** The ids of so many leases fit into one query. */
const BATCH_LEASES_MAX = 2_000;

/** An answer counts from when its request was sent, so a new request is worth more than a late answer. In milliseconds. */
const RENEW_TIMEOUT_MS = 2_000;

/** A leader of 0.2.0 needs one more query for each lock to tell whose it is. In a larger batch, these would delay the renewals. */
const QUERIED_LOCKS_MAX = 100;

const ENDED = 'the cluster has ended it';
const FOREIGN = 'the cluster was set up again or rolled back, and no longer has it';

/** Returns the time since this call. The monotonic clock stands still while a machine sleeps, and the wall clock can go back. */
export function stopwatch(clock: Clock): () => number {
  const [nowMs, wallMs] = [clock.nowMs(), clock.wallMs()];
  return () => Math.max(clock.nowMs() - nowMs, clock.wallMs() - wallMs);
}

/** A lease that the cluster has just granted. */
export interface Granted {
  readonly id: number;
  readonly ttlMs: number;
  readonly lock?: string;
  readonly owner?: string;
  /** If it has got its lock at once. */
  readonly holder?: LockHolder | undefined;
  /** The time since the request was sent. */
  readonly ageMs: () => number;
}

interface Kept extends Granted {
  /** The time since the last answered renewal was sent. */
  ageMs: () => number;
  holder?: LockHolder | undefined;
  /** As the cluster first reported them. */
  times: LeaseTimes;
  /** The cluster no longer has it. Its id may be that of another client's lease. */
  isGone: boolean;
  isRenewing: boolean;
  /** Why the last renewal has failed. */
  failure: RaftError | undefined;
  readonly ending: AbortController;
}

/**
 * Renews the leases of one client, many with one request, and tells their holders in time if it cannot. The id of a lease is
 * only an index, which a cluster that was set up again or rolled back gives out again. So each lease is identified by its
 * `LeaseTimes` at every renewal, and before every command that names it.
 */
export class LeaseKeeper {
  readonly #store: Store;
  readonly #kept = new Set<Kept>();
  /** By id, those that were not released yet. A holder may still name one that was lost. */
  readonly #unreleased = new Map<number, Kept>();
  #cancelTimer: (() => void) | undefined;

  constructor(store: Store) {
    this.#store = store;
    store.closed.addEventListener('abort', () => this.#look());
  }

  /** Errors: `lease-lost` if its time has passed before the client knew of it, and those of a query. */
  async keep(granted: Granted): Promise<Lease> {
    const { id, ttlMs, holder } = granted;
    const times = { beganMs: holder?.sinceMs, sinceMs: holder?.sinceMs };
    const kept: Kept = {
      ...granted,
      times,
      isGone: false,
      isRenewing: false,
      failure: undefined,
      ending: new AbortController(),
    };
    const earlier = this.#unreleased.get(id);
    if (earlier !== undefined) this.#lose(earlier, FOREIGN);
    // Only the response for a free lock has a time.
    if (holder === undefined) await this.#verify(kept);
    if (kept.ageMs() >= RENEW_PART * ttlMs) await this.#renew([kept]);
    this.#check(kept);
    const { signal } = kept.ending;
    // Its lock would otherwise be held for nobody.
    if (signal.aborted && !this.#store.closed.aborted) await this.#release(kept);
    signal.throwIfAborted();
    this.#kept.add(kept);
    this.#unreleased.set(id, kept);
    this.#cancelTimer ??= this.#store.clock.after(LOOK_MS.min, () => this.#look());
    const remainingMs = (): number => {
      this.#check(kept);
      return Math.max(0, ttlMs - kept.ageMs());
    };
    return { id, ttlMs, signal, remainingMs, release: () => this.#release(kept) };
  }

  /** Waits for the turn of a lease in the queue of its lock. Undefined after `waitMs`, or if the lease is lost. */
  async awaitTurn(id: number, waitMs: number, signal: AbortSignal): Promise<LockHolder | undefined> {
    const kept = this.#unreleased.get(id);
    return kept && (await this.#verify(kept, { delayMs: waitMs, signal })) ? kept.holder : undefined;
  }

  /** Whether this client has a lease with this id that the cluster no longer has. Errors: those of a query. */
  async isLeaseGone(id: number, options?: StoreOptions): Promise<boolean> {
    const kept = this.#unreleased.get(id);
    return kept !== undefined && !(await this.#verify(kept, options));
  }

  /** As `isLeaseGone`, for the lease that has got a lock with this token. */
  async isLockGone(name: string, token: number, options?: StoreOptions): Promise<boolean> {
    for (const { id, lock, holder } of this.#unreleased.values())
      if (lock === name && holder?.token === token) return await this.isLeaseGone(id, options);
    return false;
  }

  /** Asks whether the cluster still has this very lease. */
  async #verify(kept: Kept, options: StoreOptions = {}): Promise<boolean> {
    if (kept.isGone) return false;
    const known = kept.times;
    const query = { lease: kept.id, waitMs: options.delayMs };
    const { found, holder, beganMs } = await this.#store.send('lease', query, options);
    if (!found) this.#lose(kept, ENDED);
    else if (holder !== undefined && !canBeHolder(kept, holder)) this.#lose(kept, FOREIGN);
    else this.#compare(kept, known, { beganMs, sinceMs: holder?.sinceMs });
    if (!kept.isGone) kept.holder ??= holder;
    return !kept.isGone;
  }

  /** `known` must be from before the request for `reported`: the lease may have got its lock since. */
  #compare(kept: Kept, known: LeaseTimes, { beganMs, sinceMs }: LeaseTimes): void {
    const isSame =
      (known.beganMs === undefined || beganMs === undefined || beganMs === known.beganMs) &&
      (known.sinceMs === undefined || sinceMs === known.sinceMs);
    if (isSame)
      kept.times = { beganMs: kept.times.beganMs ?? beganMs, sinceMs: kept.times.sinceMs ?? sinceMs };
    else this.#lose(kept, FOREIGN);
  }

  #look(): void {
    let dueInMs = Number.POSITIVE_INFINITY;
    let isAnyDue = false;
    const soon: Kept[] = [];
    // Those that were renewed together share a stopwatch. To read the clocks for each would take most of the time.
    const ages = new Map<Kept['ageMs'], number>();
    for (const kept of this.#kept) {
      const ageMs = ages.get(kept.ageMs) ?? kept.ageMs();
      ages.set(kept.ageMs, ageMs);
      if (!this.#check(kept, ageMs)) continue;
      const renewMs = RENEW_PART * kept.ttlMs;
      dueInMs = Math.min(
        dueInMs,
        ageMs < renewMs ? renewMs - ageMs : Math.min(renewMs / 4, GIVE_UP_PART * kept.ttlMs - ageMs),
      );
      if (kept.isRenewing) continue;
      isAnyDue ||= ageMs >= renewMs;
      if (ageMs >= renewMs / 2) soon.push(kept);
    }
    // Those that are due soon come along, and so stay together from now on.
    const due = isAnyDue ? soon : [];
    while (due.length > 0) void this.#renew(due.splice(0, BATCH_LEASES_MAX));
    const pauseMs = Math.max(LOOK_MS.min, Math.min(LOOK_MS.max, dueInMs));
    this.#cancelTimer?.();
    this.#cancelTimer =
      this.#kept.size === 0 ? undefined : this.#store.clock.after(pauseMs, () => this.#look());
  }

  /** False if the lease has to be given up. */
  #check(kept: Kept, ageMs = kept.ageMs()): boolean {
    if (this.#store.closed.aborted) this.#drop(kept, new RaftError('stopping', 'The client was closed.'));
    else if (ageMs >= GIVE_UP_PART * kept.ttlMs)
      this.#drop(kept, lost(kept, `it was not renewed for ${(ageMs / 1_000).toFixed(1)} s`));
    else return true;
    return false;
  }

  async #renew(batch: readonly Kept[]): Promise<void> {
    const ageMs = stopwatch(this.#store.clock);
    for (const kept of batch) kept.isRenewing = true;
    try {
      const options = { timeoutMs: RENEW_TIMEOUT_MS };
      const sent = batch.map((kept) => ({ kept, known: kept.times }));
      const answer = await this.#store.send('renew', { leases: batch.map(({ id }) => id) }, options);
      const ended = new Set(answer.ended);
      for (const [at, { kept, known }] of sent.entries()) {
        kept.failure = undefined;
        if (ended.has(kept.id)) this.#lose(kept, ENDED);
        else this.#compare(kept, known, answer.times?.[at] ?? known);
      }
      if (answer.times === undefined && batch.length <= QUERIED_LOCKS_MAX)
        await Promise.all(batch.map((kept) => kept.holder && this.#verify(kept, options)));
      for (const kept of batch) if (!kept.ending.signal.aborted) kept.ageMs = ageMs;
    } catch (error) {
      for (const kept of batch) kept.failure = toRaftError(error);
    }
    for (const kept of batch) kept.isRenewing = false;
  }

  async #release(kept: Kept): Promise<boolean> {
    this.#end(kept, new RaftError('stopping', `${subjectOf(kept)} was released.`));
    if (this.#unreleased.get(kept.id) === kept) this.#unreleased.delete(kept.id);
    try {
      if (await this.#verify(kept)) await this.#store.send('release', { lease: kept.id, lock: kept.lock });
      return true;
    } catch {
      return false;
    }
  }

  #lose(kept: Kept, why: string): void {
    kept.isGone = true;
    this.#end(kept, lost(kept, why));
  }

  /** Somebody else may have its lock from now on. */
  #end(kept: Kept, reason: RaftError): void {
    kept.ageMs = () => kept.ttlMs;
    this.#drop(kept, reason);
  }

  #drop(kept: Kept, reason: RaftError): void {
    this.#kept.delete(kept);
    kept.ending.abort(reason);
  }
}

/** What a client can check even if a node does not know `beganMs`. */
function canBeHolder(kept: Kept, { owner, lease, token }: LockHolder): boolean {
  // Only a lease that never waited gets its own id as its token.
  return owner === kept.owner && (token !== lease || kept.holder !== undefined);
}

function lost(kept: Kept, why: string): RaftError {
  const { failure } = kept;
  return new RaftError(
    'lease-lost',
    `${subjectOf(kept)} was lost: ${why}.${failure === undefined ? '' : ` ${failure.message}`}`,
    {
      suggestions: failure?.suggestions ?? [],
      cause: failure,
    },
  );
}

function subjectOf({ id, lock }: Granted): string {
  return lock === undefined ? `Lease ${id}` : `The lock ${JSON.stringify(lock)}`;
}
