// Keeps a cluster's events and outages for `raft top`. Outages are measured as on the page of a recording.

import { getEventKey, isKind } from '../health/event-kind.ts';
import type { TimeSpan } from '../health/leaderships.ts';
import type { ClusterEvent, ClusterOverview } from '../health/overview.ts';
import { ELECTION_MS_MAX, findWriteInterruptions, mergeOverlapping, NOTICEABLE_GAP_MS } from './interruptions.ts';
import { buildRecordedTimeline } from './lanes.ts';
import { omitRemovedNodes } from './polls.ts';

interface OutageSpan extends TimeSpan {
  /** Whether the outage may have been longer, because its start or end was not observed. */
  readonly isLowerBound?: boolean;
}

/** A time in which writes were not possible. */
export interface Outage extends OutageSpan {
  readonly isOngoing: boolean;
  /** The event at its start, which need not be its cause. */
  readonly eventBefore: ClusterEvent | undefined;
  readonly election: ClusterEvent | undefined;
}

interface Spans {
  readonly refused: readonly OutageSpan[];
  readonly unknown: readonly TimeSpan[];
}

/** The limit for events, and for each kind of span. */
const ITEMS_MAX = 1_000;

/** Neighboring polls correct each other, so a result is final only with this many polls on either side. */
const CONTEXT_POLLS = 60;

/** How far the time of an event can be from the start or end of the outage that it belongs to. */
const EVENT_LAG_MS_MAX = 500;

export class OutageLog {
  readonly intervalMs: number;
  #polls: ClusterOverview[];
  readonly #recorded: readonly ClusterOverview[];
  /** The events of the polls that were added. */
  #events: readonly ClusterEvent[] = [];
  /** The final results up to `toMs`, whose polls need not be kept. */
  #settled: (Spans & { readonly toMs: number }) | undefined;
  #cachedSpans: Spans | undefined;

  constructor(intervalMs: number, recorded: readonly ClusterOverview[] = []) {
    this.intervalMs = intervalMs;
    this.#polls = [...recorded];
    this.#recorded = recorded;
  }

  add(overview: ClusterOverview): void {
    // If the clock was set back, later outages must not be taken for settled ones.
    if (this.#settled && overview.atMs < this.#settled.toMs) [this.#settled, this.#polls] = [undefined, []];
    this.#polls.push(overview);
    this.#events = mergeEvents(overview, [this.#events]);
    this.#cachedSpans = undefined;
    if (this.#polls.length < 3 * CONTEXT_POLLS) return;
    const toMs = (this.#polls.at(-CONTEXT_POLLS) ?? overview).atMs;
    const { refused, unknown } = this.#findSpans(overview);
    this.#settled = { refused: clipSpans(refused, 0, toMs), unknown: clipSpans(unknown, 0, toMs), toMs };
    this.#polls = this.#polls.slice(-2 * CONTEXT_POLLS);
  }

  /** Returns what had happened by the time of `overview`, which is in the past on a frozen screen or in a replay. */
  read(overview: ClusterOverview) {
    this.#cachedSpans ??= this.#findSpans(overview);
    const played = this.#recorded.filter(({ atMs }) => atMs < overview.atMs).map((poll) => poll.events);
    const events = mergeEvents(overview, [this.#events, ...played.reverse()]);
    const allElections = events.filter((event) => isKind(event, 'elected'));
    const unknownSpans = clipSpans(this.#cachedSpans.unknown, 0, overview.atMs);
    const outages = clipSpans(this.#cachedSpans.refused, 0, overview.atMs)
      .map(({ fromMs, toMs, isLowerBound }): Outage => {
        const isOngoing = toMs === overview.atMs && !overview.canWrite;
        const touches = (span: TimeSpan) => span.fromMs <= toMs && span.toMs >= fromMs;
        const elections = allElections.filter(({ atMs }) => atMs > fromMs);
        return {
          fromMs,
          toMs,
          isOngoing,
          isLowerBound: isLowerBound || unknownSpans.some(touches),
          eventBefore: findEventBefore({ fromMs, toMs }, events, this.intervalMs),
          election:
            elections.find(({ atMs }) => atMs <= toMs) ??
            elections.findLast(({ atMs }) => atMs <= toMs + EVENT_LAG_MS_MAX),
        };
      })
      // A leader that does not answer this host may still be serving.
      .filter(({ isOngoing }) => !isOngoing || overview.writes === 'refused');
    return { events, outages, unknownSpans };
  }

  #findSpans(overview: ClusterOverview): Spans {
    const [first = overview] = this.#polls;
    const settled = this.#settled ?? { refused: findEarlierOutages(first), unknown: [], toMs: first.atMs };
    const { lanes } = buildRecordedTimeline(this.intervalMs, this.#polls);
    const { refusedSpans, unknownSpans } = findWriteInterruptions(lanes, omitRemovedNodes(this.#polls));
    const join = (old: readonly OutageSpan[], recent: readonly TimeSpan[]) =>
      mergeOverlapping([...old, ...clipSpans(recent, settled.toMs, Number.POSITIVE_INFINITY)]).slice(-ITEMS_MAX);
    return { refused: join(settled.refused, refusedSpans), unknown: join(settled.unknown, unknownSpans) };
  }
}

function clipSpans(spans: readonly OutageSpan[], fromMs: number, toMs: number): readonly OutageSpan[] {
  return spans
    .filter((span) => span.toMs > fromMs && span.fromMs <= toMs)
    .map((span) => ({ ...span, fromMs: Math.max(span.fromMs, fromMs), toMs: Math.min(span.toMs, toMs) }));
}

/** An overview has only the latest events, and may have revised them. Older ones come from `earlier`. Newest first. */
function mergeEvents(
  { events, atMs }: ClusterOverview,
  earlier: readonly (readonly ClusterEvent[])[],
): readonly ClusterEvent[] {
  const merged = [...events];
  const keys = new Set(events.map(getEventKey));
  for (const known of earlier) {
    const oldestAtMs = merged.at(-1)?.atMs ?? atMs;
    const older = known.filter((event) => event.atMs < oldestAtMs && !keys.has(getEventKey(event)));
    for (const event of older) keys.add(getEventKey(event));
    if (merged.push(...older) >= ITEMS_MAX) break;
  }
  return merged.slice(0, ITEMS_MAX);
}

/** Finds the outages that began before the first poll, from the events that the nodes still have. */
function findEarlierOutages(first: ClusterOverview): readonly OutageSpan[] {
  const { atMs, nodes, writes, leader, problems } = first;
  const events = problems.some(({ code }) => code === 'clock-differs') ? [] : first.events;
  const elections = events.filter((event) => isKind(event, 'elected'));
  const spans = [undefined, ...elections].flatMap((election, i): readonly OutageSpan[] => {
    if (election === undefined && (writes !== 'refused' || leader !== null)) return [];
    const [previous, toMs] = [elections[i], election?.atMs ?? atMs];
    const between = events.filter((event) => event.atMs > (previous?.atMs ?? 0) && event.atMs <= toMs);
    const end = between.findLast((event) => event.node === previous?.node && isKind(event, 'failed', 'transferred'));
    // A slow poll dates a failure late. The last contact is on the nodes' clock, like the election.
    const contacts = nodes.find(({ name }) => name === previous?.node)?.pastContacts;
    if (end !== undefined) {
      const contact = contacts?.findLast((each) => Math.abs(each.toMs - end.atMs) < EVENT_LAG_MS_MAX);
      const fromMs = contact && isKind(end, 'failed') ? contact.toMs : end.atMs;
      return toMs - fromMs < NOTICEABLE_GAP_MS ? [] : [{ fromMs, toMs }];
    }
    // A node notices a lost leader only after a timeout. One that found its leader again is no evidence.
    const loss = between.find(
      (event) => isKind(event, 'leaderless') && event.atMs + (event.leaderlessMs ?? Number.POSITIVE_INFINITY) >= toMs,
    );
    const hasLostLeader =
      loss && (!election || between.some((each) => each.node === election.node && isKind(each, 'leaderless')));
    return hasLostLeader ? [{ fromMs: loss.atMs, toMs, isLowerBound: true }] : [];
  });
  return writes === 'refused' ? [...spans, { fromMs: atMs, toMs: atMs, isLowerBound: true }] : spans;
}

/** Prefers a failure or a change to the loss of contact that follows from it. A failure can be dated a poll early. */
function findEventBefore(
  span: TimeSpan,
  events: readonly ClusterEvent[],
  intervalMs: number,
): ClusterEvent | undefined {
  // A stall and a restart are reported when they are over.
  const getLeadMs = ({ atMs, pausedMs, awayMs }: ClusterEvent) => span.fromMs - atMs + (pausedMs ?? awayMs ?? 0);
  const lagMsMax = Math.min(EVENT_LAG_MS_MAX, span.toMs - span.fromMs);
  const nearest = events
    .filter((event) => getLeadMs(event) >= -lagMsMax && getLeadMs(event) <= intervalMs + ELECTION_MS_MAX)
    .sort((a, b) => Math.abs(getLeadMs(a)) - Math.abs(getLeadMs(b)));
  const isUnexplainedStall = (event: ClusterEvent) =>
    isKind(event, 'stalled') && !nearest.some(({ node, state }) => node === event.node && state === 'paused');
  return (
    nearest.find(
      (event) => isKind(event, 'failed', 'fault', 'transferred', 'configuration') || isUnexplainedStall(event),
    ) ??
    nearest.find((event) => !isKind(event, 'elected')) ??
    events.findLast((event) => isKind(event, 'leaderless') && event.atMs >= span.fromMs && event.atMs <= span.toMs)
  );
}
