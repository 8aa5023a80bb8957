import { sum } from '../../../lib/math.ts';
import type { Clock } from '../../../raft/ports.ts';
import { type AppliedCommand, getNodeStatus, type SimNode } from '../node.ts';
import type { Tap } from '../taps.ts';
import type { ReportViolation } from './term-check.ts';

/** A deadline as its client asked for it, in simulated time, whatever the nodes' clocks say. */
export interface ModelDeadline {
  /** The entry that set it. */
  readonly index: number;
  readonly ttlMs: number | undefined;
  readonly sentAtMs: number;
  /** The deadline lies between these times. */
  readonly earliestMs: number;
  readonly latestMs: number;
}

export interface ObservedCluster {
  readonly clock: Clock;
  readonly nodes: readonly SimNode[];
}

/** A leader waits this long for the clocks of a majority. After that, only the backstop holds. */
const CLOCK_WAIT_MS = 2_000;

/** How long a node may use a sample of another's clock. */
const SAMPLE_USE_MS = 3_000;

/** Wall clocks count whole milliseconds, and a node reads them once in each. */
const ROUNDING_MS = 3;

/** Checks both sides of a deadline: no key expires early, and no request that begins after a key is due sees it. */
export class DeadlineCheck {
  readonly #getCluster: () => ObservedCluster;
  readonly #fail: ReportViolation;
  /** The nodes know each other's clocks only to within these round trips. */
  readonly #samples: { readonly atMs: number; readonly roundTripMs: number }[] = [];
  /** When any node last applied each entry, and when any last loaded its state. Either starts a backstop. */
  readonly #lastAppliedAtMs = new Map<number, number>();
  #lastLoadedAtMs = 0;
  #loadCount = 0;
  #isMajorityRight = true;

  readonly tap: Tap = {
    onClockSampled: (sentAtMs) => this.#samples.push({ atMs: this.#nowMs, roundTripMs: this.#nowMs - sentAtMs }),
  };

  constructor(getCluster: () => ObservedCluster, fail: ReportViolation) {
    this.#getCluster = getCluster;
    this.#fail = fail;
  }

  get #nowMs(): number {
    return this.#getCluster().clock.nowMs();
  }

  /** Call it for every node that applies a command. */
  onApplied({ index }: AppliedCommand): void {
    this.#lastAppliedAtMs.set(index, this.#nowMs);
  }

  /** Call it periodically, and for each new entry. */
  observeNodes(): void {
    const { nodes } = this.#getCluster();
    // A starting node begins its backstops only once it runs.
    const loadCount = sum(
      nodes.map((node) => 2 * (node.generation + node.restoreCount) + Number(node.server?.isRunning === true)),
    );
    if (loadCount !== this.#loadCount) this.#lastLoadedAtMs = this.#nowMs;
    this.#loadCount = loadCount;
    const wrongIds = new Set<string>(nodes.filter(({ hasClockJumped }) => hasClockJumped).map(({ id }) => id));
    if (wrongIds.size > 0) this.#isMajorityRight &&= nodes.every((node) => !hasWrongMajority(node, wrongIds));
  }

  checkExpired(key: string, { index, earliestMs }: ModelDeadline): void {
    if (this.#isMajorityRight && this.#nowMs + 1 < earliestMs)
      this.#fail('deadlines', `${key} from index ${index} expires ${Math.round(earliestMs - this.#nowMs)} ms early`);
  }

  /** Call it when a request that a client sent at `sentAtMs` has just seen a key. */
  checkSeen(key: string, deadline: ModelDeadline, sentAtMs: number): void {
    if (sentAtMs <= deadline.latestMs) return;
    const dueMs = Math.min(this.#getBackstopMs(deadline), this.#getWallDueMs(deadline, sentAtMs)) + ROUNDING_MS;
    if (sentAtMs > dueMs)
      this.#fail(
        'deadlines',
        `a request sees ${key} from index ${deadline.index}, ${Math.round(sentAtMs - dueMs)} ms after it was due`,
      );
  }

  #getBackstopMs({ index, ttlMs = Number.POSITIVE_INFINITY }: ModelDeadline): number {
    this.observeNodes();
    return Math.max(this.#lastAppliedAtMs.get(index) ?? 0, this.#lastLoadedAtMs) + 1.1 * ttlMs;
  }

  /** A leader can write a deadline one round trip late, and notice it another one late. A wrong clock can delay it. */
  #getWallDueMs(deadline: ModelDeadline, sentAtMs: number): number {
    const hasWrongClock = this.#getCluster().nodes.some(({ hasClockJumped }) => hasClockJumped);
    if (hasWrongClock || this.#nowMs - sentAtMs >= CLOCK_WAIT_MS) return Number.POSITIVE_INFINITY;
    const writeDelayMs =
      deadline.ttlMs === undefined ? 0 : this.#findRoundTripMax(deadline.sentAtMs, deadline.latestMs - deadline.ttlMs);
    return deadline.latestMs + writeDelayMs + this.#findRoundTripMax(sentAtMs, this.#nowMs);
  }

  #findRoundTripMax(fromMs: number, toMs: number): number {
    const samples = this.#samples.filter(({ atMs }) => atMs >= fromMs - SAMPLE_USE_MS && atMs <= toMs);
    return samples.reduce((highest, { roundTripMs }) => Math.max(highest, roundTripMs), 0);
  }
}

/** Whether most of the old or the new voters have a wrong clock, by this node's configuration. */
function hasWrongMajority(node: SimNode, wrongIds: ReadonlySet<string>): boolean {
  const members = getNodeStatus(node)?.members ?? [];
  return ['joining', 'leaving'].some((side) => {
    const voters = members.filter(({ part }) => part === 'voter' || part === side);
    return 2 * voters.filter(({ id }) => wrongIds.has(id)).length > voters.length;
  });
}
