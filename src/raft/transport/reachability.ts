import type { NodeId } from '../model/brands.ts';
import type { Member } from '../model/configuration.ts';
import type { Clock } from '../ports.ts';
import type { LinkStats } from '../stats.ts';

/**
 * A node sends a greeting (a probe) to each member every second. A longer gap than this between two greetings means
 * that this process was paused, so missing replies say nothing about the peers.
 */
const PAUSE_THRESHOLD_MS = 2_000;

/** A member counts as reachable for this long after it was last reached. */
const REACHABLE_WINDOW_MS = 2_500;

const ROUND_TRIPS_KEPT = 10;

interface Link {
  readonly url: string | null;
  readonly trackedSinceMs: number;
  /** When the member last replied from its address and passed this node's identity checks; null if never. */
  reachedAtMs: number | null;
  /** When the member last accepted a message from this node; null if never. */
  acceptedAtMs: number | null;
  roundTripsMs?: readonly number[];
}

/** Tracks which members this node can reach, from the replies to its messages and greetings. */
export class ReachabilityTracker {
  readonly #clock: Clock;
  readonly #links = new Map<NodeId, Link>();
  #lastGreetedAtMs: number;
  /** When this node first greeted the members after its start or its last pause. */
  #uninterruptedSinceMs: number;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#lastGreetedAtMs = clock.nowMs();
    this.#uninterruptedSinceMs = this.#lastGreetedAtMs;
  }

  /** Updates the tracked members. Discards the measurements of a member whose address has changed. */
  setMembers(members: ReadonlyMap<NodeId, Member>): void {
    for (const [id, { url }] of this.#links) if (members.get(id)?.url !== url) this.#links.delete(id);
    for (const [id, { url }] of members)
      if (!this.#links.has(id))
        this.#links.set(id, { url, trackedSinceMs: this.#clock.nowMs(), reachedAtMs: null, acceptedAtMs: null });
  }

  recordGreetings(): void {
    this.#uninterruptedSinceMs = this.#getUninterruptedSinceMs();
    this.#lastGreetedAtMs = this.#clock.nowMs();
  }

  recordReached(id: NodeId): void {
    const link = this.#links.get(id);
    if (link !== undefined) link.reachedAtMs = this.#clock.nowMs();
  }

  recordRoundTrip(id: NodeId, ms: number): void {
    const link = this.#links.get(id);
    if (link !== undefined) link.roundTripsMs = [...(link.roundTripsMs ?? []), Math.round(ms)].slice(-ROUND_TRIPS_KEPT);
  }

  isReachable(id: NodeId): boolean {
    const reachedAtMs = this.#links.get(id)?.reachedAtMs ?? Number.NEGATIVE_INFINITY;
    return this.#clock.nowMs() - reachedAtMs < REACHABLE_WINDOW_MS;
  }

  listUnreached(): readonly NodeId[] {
    return [...this.#links.keys()].filter((id) => !this.isReachable(id));
  }

  recordAccepted(id: NodeId): void {
    const link = this.#links.get(id);
    if (link !== undefined) link.acceptedAtMs = this.#clock.nowMs();
  }

  getStats(): readonly LinkStats[] {
    const nowMs = this.#clock.nowMs();
    const toAgeMs = (atMs: number | null): number | null => (atMs === null ? null : nowMs - atMs);
    return [...this.#links].map(([id, { trackedSinceMs, reachedAtMs, acceptedAtMs, roundTripsMs }]) => ({
      id,
      greetedForMs: nowMs - Math.max(trackedSinceMs, this.#getUninterruptedSinceMs()),
      reachedMs: toAgeMs(reachedAtMs),
      acceptedMs: toAgeMs(acceptedAtMs),
      ...(roundTripsMs && { roundTripsMs }),
    }));
  }

  /** Returns when the current unbroken series of greetings began, or now if this process was just paused. */
  #getUninterruptedSinceMs(): number {
    const nowMs = this.#clock.nowMs();
    return nowMs - this.#lastGreetedAtMs > PAUSE_THRESHOLD_MS ? nowMs : this.#uninterruptedSinceMs;
  }
}
