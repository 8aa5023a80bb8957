import { asRaftError, RaftError } from '../../lib/errors.ts';
import type { Clock } from '../../raft/ports.ts';
import type { Store } from './store.ts';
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
  /** The time since the request was sent. */
  readonly ageMs: () => number;
}

interface Kept extends Granted {
  /** The time since the last answered renewal was sent. */
  ageMs: () => number;
  isRenewing: boolean;
  /** Why the last renewal has failed. */
  failure: RaftError | undefined;
  readonly ending: AbortController;
}

/** Renews the leases of one client, many with one request, and tells their holders in time if it cannot. */
export class LeaseKeeper {
  readonly #store: Store;
  readonly #kept = new Set<Kept>();
  #cancelTimer: (() => void) | undefined;

  constructor(store: Store) {
    this.#store = store;
    store.closed.addEventListener('abort', () => this.#look());
  }

  /** Errors: `lease-lost` if its time has passed before the client knew of it. */
  async keep(granted: Granted): Promise<Lease> {
    const { id, ttlMs } = granted;
    const kept: Kept = { ...granted, isRenewing: false, failure: undefined, ending: new AbortController() };
    if (kept.ageMs() >= RENEW_PART * ttlMs) await this.#renew([kept]);
    this.#check(kept);
    const { signal } = kept.ending;
    // Its lock would otherwise be held for nobody.
    if (signal.aborted && !this.#store.closed.aborted) await this.#release(kept);
    signal.throwIfAborted();
    this.#kept.add(kept);
    this.#cancelTimer ??= this.#store.clock.after(LOOK_MS.min, () => this.#look());
    const remainingMs = (): number => {
      this.#check(kept);
      return Math.max(0, ttlMs - kept.ageMs());
    };
    return { id, ttlMs, signal, remainingMs, release: () => this.#release(kept) };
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
      const leases = batch.map(({ id }) => id);
      const ended = new Set(
        (await this.#store.send('renew', { leases }, { timeoutMs: RENEW_TIMEOUT_MS })).ended,
      );
      for (const kept of batch) {
        kept.failure = undefined;
        if (ended.has(kept.id)) this.#end(kept, lost(kept, 'the cluster has ended it'));
        else if (!kept.ending.signal.aborted) kept.ageMs = ageMs;
      }
    } catch (error) {
      for (const kept of batch) kept.failure = asRaftError(error);
    }
    for (const kept of batch) kept.isRenewing = false;
  }

  #release(kept: Kept): Promise<boolean> {
    this.#end(kept, new RaftError('stopping', `${subjectOf(kept)} was released.`));
    return this.#store.send('release', { lease: kept.id, lock: kept.lock }).then(
      () => true,
      () => false,
    );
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
