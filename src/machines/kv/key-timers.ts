// Times the deadlines of keys, on every node and in every role (docs/internals/decisions/0023-leases.md).

import { DueQueue } from '../../lib/due-queue.ts';
import type { Clock } from '../../raft/ports.ts';
import type { Deadline } from './kv-snapshot.ts';

/** How much NTP may speed up the monotonic clock. */
const SLEW_MAX = 0.1;

/** What a key costs in an expiry, beside the characters of its name. */
const KEY_WEIGHT = 64;

/** One selection delays at most this many backstops, so that it takes no long turn. */
const DELAYED_BACKSTOPS_MAX = 10_000;

/** The clocks, as read at one moment. */
export interface Moment {
  /** This node's monotonic clock. */
  readonly nowMs: number;
  /** A Unix time that the clocks of a majority of the voters have passed. */
  readonly passedMs: number;
  /** A Unix time that those of a majority have not passed. */
  readonly notPassedMs: number;
}

export interface TimerSelection {
  readonly timers: ReadonlySet<KeyTimer>;
  /** Whether the limit has left candidates out. */
  readonly hasMore: boolean;
}

export class KeyTimer {
  readonly key: string;
  readonly deadline: Deadline;
  /** When the TTL has passed on the monotonic clock, since this node applied or loaded the deadline. */
  readonly backstopMs: number;
  /** How much later than that the backstop is looked at. */
  delayMs = 0;
  /** The proposal to expire the key, while it is under way. */
  expiry: Promise<unknown> | undefined = undefined;
  /** Whether a subclass of the store has kept the key in spite of its expiry. Asking again would flood the log. */
  isDeclined = false;

  constructor(key: string, deadline: Deadline, nowMs: number) {
    this.key = key;
    this.deadline = deadline;
    this.backstopMs = nowMs + (deadline.ttlMs ?? Number.POSITIVE_INFINITY);
  }

  get weight(): number {
    return this.key.length + KEY_WEIGHT;
  }

  /** While a majority says that the deadline is ahead, the backstop allows for a monotonic clock that runs fast. */
  isDue({ nowMs, passedMs, notPassedMs }: Moment): boolean {
    const { atMs, ttlMs = 0 } = this.deadline;
    if (this.isDeclined) return false;
    return atMs <= passedMs || this.backstopMs + (atMs > notPassedMs ? SLEW_MAX * ttlMs : 0) <= nowMs;
  }
}

/** Holds one timer for each deadline. A timer whose expiry is under way is in neither queue. */
export class KeyTimers {
  readonly #clock: Pick<Clock, 'nowMs'>;
  readonly #byDeadline = new DueQueue<KeyTimer>(({ deadline }) => deadline.atMs, getWriteIndex);
  readonly #byBackstop = new DueQueue<KeyTimer>(({ backstopMs, delayMs }) => backstopMs + delayMs, getWriteIndex);
  #expiringWeight = 0;
  #addedWeight = 0;

  constructor(clock: Pick<Clock, 'nowMs'>) {
    this.#clock = clock;
  }

  get isEmpty(): boolean {
    return this.#byDeadline.isEmpty && this.#expiringWeight === 0;
  }

  /** The weight of the timers whose expiry is under way. */
  get expiringWeight(): number {
    return this.#expiringWeight;
  }

  /** The weight of all timers that were ever added. */
  get addedWeight(): number {
    return this.#addedWeight;
  }

  add(key: string, deadline: Deadline): KeyTimer {
    const timer = new KeyTimer(key, deadline, this.#clock.nowMs());
    this.#addedWeight += timer.weight;
    this.#enqueue(timer);
    return timer;
  }

  remove(timer: KeyTimer): void {
    if (timer.expiry !== undefined) this.#endExpiry(timer);
    else if (!timer.isDeclined) this.#dequeue(timer);
  }

  /** False if no key is due. Takes no search. */
  mayHaveDue({ nowMs, passedMs }: Moment): boolean {
    return this.#expiringWeight > 0 || this.#byDeadline.earliestMs <= passedMs || this.#byBackstop.earliestMs <= nowMs;
  }

  /** Selects due timers, the latest first, so that a backlog delays no key that has just become due. */
  selectDue(moment: Moment, weightMax: number): TimerSelection {
    const earlyTimers: KeyTimer[] = [];
    const byDeadline = this.select(this.#byDeadline.listDue(moment.passedMs), weightMax);
    const byBackstop = this.select(this.#listDueBackstops(moment, earlyTimers), weightMax);
    for (const timer of earlyTimers) this.#delayBackstop(timer, moment);
    return { timers: byDeadline.timers.union(byBackstop.timers), hasMore: byDeadline.hasMore || byBackstop.hasMore };
  }

  /** Selects timers until they weigh `weightMax`. Each brings those that got the same deadline from the same write. */
  select(candidates: Iterable<KeyTimer>, weightMax: number): TimerSelection {
    const timers = new Set<KeyTimer>();
    let weight = 0;
    for (const timer of candidates) {
      if (timers.has(timer)) continue;
      if (weight >= weightMax) return { timers, hasMore: true };
      for (const sibling of timer.expiry ? [timer] : this.#byDeadline.listSiblings(timer)) {
        timers.add(sibling);
        weight += sibling.weight;
      }
    }
    return { timers, hasMore: false };
  }

  /** If the proposal fails, each timer whose key is still there waits again. */
  beginExpiry(timers: readonly KeyTimer[], proposal: Promise<unknown>): void {
    const endRemaining = () => {
      const remaining = timers.filter((timer) => timer.expiry !== undefined);
      for (const timer of remaining) this.#endExpiry(timer);
      return remaining;
    };
    const expiry = proposal.then(
      () => {
        for (const timer of endRemaining()) timer.isDeclined = true;
      },
      (error: unknown) => {
        for (const timer of endRemaining()) this.#enqueue(timer);
        throw error;
      },
    );
    for (const timer of timers) {
      this.#dequeue(timer);
      timer.expiry = expiry;
      this.#expiringWeight += timer.weight;
    }
  }

  #endExpiry(timer: KeyTimer): void {
    timer.expiry = undefined;
    this.#expiringWeight -= timer.weight;
  }

  *#listDueBackstops(moment: Moment, earlyTimers: KeyTimer[]): Generator<KeyTimer> {
    for (const timer of this.#byBackstop.listDue(moment.nowMs))
      if (timer.isDue(moment)) yield timer;
      else if (earlyTimers.push(timer) === DELAYED_BACKSTOPS_MAX) return;
  }

  /** Moves a backstop to the first moment at which the key can be due, so that no tick looks at it before. */
  #delayBackstop(timer: KeyTimer, { nowMs, notPassedMs }: Moment): void {
    const { atMs, ttlMs = 0 } = timer.deadline;
    this.#byBackstop.remove(timer);
    timer.delayMs = Math.ceil(Math.min(SLEW_MAX * ttlMs, nowMs - timer.backstopMs + atMs - notPassedMs));
    this.#byBackstop.add(timer);
  }

  #enqueue(timer: KeyTimer): void {
    this.#byDeadline.add(timer);
    if (timer.deadline.ttlMs !== undefined) this.#byBackstop.add(timer);
  }

  #dequeue(timer: KeyTimer): void {
    this.#byDeadline.remove(timer);
    if (timer.deadline.ttlMs !== undefined) this.#byBackstop.remove(timer);
  }
}

/** Groups timers by the entry that set their deadlines, the earliest deadline first. */
export function groupByWrite(timers: readonly KeyTimer[]): readonly (readonly KeyTimer[])[] {
  const sorted = timers.toSorted((a, b) => a.deadline.atMs - b.deadline.atMs || getWriteIndex(a) - getWriteIndex(b));
  return [...Map.groupBy(sorted, getWriteIndex).values()];
}

function getWriteIndex({ deadline }: KeyTimer): number {
  return deadline.index;
}
