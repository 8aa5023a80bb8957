// Keeps a cluster's events and outages for `raft top`. A new leader reports the gap before it. Other outages, and
// those of earlier releases, are estimated from the polls as on the page of a recording.

import { sum } from '../../lib/math.ts';
import { DEFAULT_TIMING } from '../../raft/model/timing.ts';
import { getEventKey, isKind } from '../health/event-kind.ts';
import type { TimeSpan } from '../health/leaderships.ts';
import type { ClusterEvent, ClusterOverview, NodeOverview } from '../health/overview.ts';
import {
  ELECTION_MS_MAX,
  EVENT_LAG_MS_MAX,
  findWriteInterruptions,
  mergeOverlapping,
  NOTICEABLE_GAP_MS,
} from './interruptions.ts';
import { buildRecordedTimeline } from './lanes.ts';
import { omitRemovedNodes } from './polls.ts';

interface OutageSpan extends TimeSpan {
  /** How much earlier it may have begun, if its start was not observed. */
  readonly unseenMs?: number;
}

/** A time without a leader, or in which polls saw that writes were not possible. */
export interface Outage extends TimeSpan {
  /** How well the length is known. Only `reported` comes from the nodes, and measures the time without a leader. */
  readonly accuracy: 'reported' | 'estimate' | 'lower-bound' | 'unknown';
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

/** An outage has an unknown length if the polls missed this many times as much of it as they saw. */
const UNSEEN_RATIO_MAX = 2;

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
    const elections = events.filter((event) => isKind(event, 'elected'));
    const unknownSpans = clipSpans(this.#cachedSpans.unknown, 0, overview.atMs);
    const gaps = elections.flatMap(toReportedOutage);
    const polled = gaps
      .filter(({ accuracy }) => accuracy === 'reported')
      .reduce(
        (spans, gap) => subtractGap(spans, gap, this.intervalMs),
        clipSpans(this.#cachedSpans.refused, 0, overview.atMs),
      )
      .map((span) => toPolledOutage(span, overview, elections, unknownSpans))
      // A leader that does not answer this host may still be serving.
      .filter(({ isOngoing }) => !isOngoing || overview.writes === 'refused');
    const reported = gaps.filter(({ accuracy, election, fromMs, toMs }) =>
      accuracy === 'reported'
        ? election?.isUnplanned || toMs - fromMs >= NOTICEABLE_GAP_MS
        : polled.every((each) => each.election !== election),
    );
    const lagMs = Math.max(EVENT_LAG_MS_MAX, ...overview.nodes.map(estimateHeartbeatMsMax));
    const outages = [...polled, ...reported]
      .sort((a, b) => a.toMs - b.toMs)
      .map((outage): Outage => {
        const hasStart = outage.accuracy !== 'unknown';
        return {
          ...outage,
          eventBefore: hasStart ? findEventBefore(outage, events, this.intervalMs, lagMs) : undefined,
        };
      });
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

type UnexplainedOutage = Omit<Outage, 'eventBefore'>;

function toReportedOutage(election: ClusterEvent): readonly UnexplainedOutage[] {
  if (election.gap === undefined) return [];
  const { lengthMs, toMs } = election.gap;
  const accuracy = lengthMs === null ? 'unknown' : 'reported';
  return [{ fromMs: toMs - (lengthMs ?? 0), toMs, accuracy, isOngoing: false, election }];
}

/** Keeps only what the polls saw well outside a reported gap, such as writes that stopped while a leader remained. */
function subtractGap(spans: readonly OutageSpan[], gap: TimeSpan, intervalMs: number): readonly OutageSpan[] {
  return spans.flatMap((span) => {
    if (span.fromMs > gap.toMs + EVENT_LAG_MS_MAX || span.toMs < gap.fromMs - EVENT_LAG_MS_MAX) return span;
    const before = { ...span, toMs: Math.min(span.toMs, gap.fromMs) };
    const after = { fromMs: Math.max(span.fromMs, gap.toMs), toMs: span.toMs };
    return [before, after].filter(({ fromMs, toMs }) => toMs - fromMs > intervalMs + EVENT_LAG_MS_MAX);
  });
}

/** `elections` are newest first. */
function toPolledOutage(
  { fromMs, toMs, unseenMs: unseenStartMs = 0 }: OutageSpan,
  { atMs: nowMs, canWrite }: ClusterOverview,
  elections: readonly ClusterEvent[],
  unknownSpans: readonly TimeSpan[],
): UnexplainedOutage {
  const isOngoing = toMs === nowMs && !canWrite;
  const touching = unknownSpans.filter((span) => span.fromMs <= toMs && span.toMs >= fromMs);
  const unseenMs = unseenStartMs + sum(touching.map((span) => span.toMs - span.fromMs));
  // A bound that may be far too short would be quoted as the length.
  const isUnknown = toMs - fromMs < NOTICEABLE_GAP_MS || (!isOngoing && unseenMs > UNSEEN_RATIO_MAX * (toMs - fromMs));
  const knownAccuracy = unseenStartMs > 0 || touching.length > 0 ? 'lower-bound' : 'estimate';
  const later = elections.filter(({ atMs }) => atMs > fromMs);
  // A poll can see refused writes just after an election, before the new leader's first commit.
  const election =
    later.find(({ atMs }) => atMs <= toMs) ??
    later.findLast(({ atMs }) => atMs <= toMs + EVENT_LAG_MS_MAX) ??
    elections.find(({ atMs }) => !isOngoing && atMs <= fromMs && atMs >= toMs - ELECTION_MS_MAX);
  return { fromMs, toMs, accuracy: isUnknown ? 'unknown' : knownAccuracy, isOngoing, election };
}

/** A reported gap begins at the last heartbeat, which precedes the fault. By default, that is a tenth of this timeout. */
function estimateHeartbeatMsMax({ electionTimeoutMs }: NodeOverview): number {
  return (electionTimeoutMs ?? 0) / 5;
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

/** Finds the outages that began before the first poll, and that no leader reports, from the nodes' events. */
function findEarlierOutages(first: ClusterOverview): readonly OutageSpan[] {
  const { atMs, nodes, writes, leader, problems } = first;
  const events = problems.some(({ code }) => code === 'clock-differs') ? [] : first.events;
  const elections = events.filter((event) => isKind(event, 'elected'));
  const timeoutMsMax =
    2 * Math.max(DEFAULT_TIMING.electionTimeoutMsMin, ...nodes.map((each) => each.electionTimeoutMs ?? 0));
  const spans = [undefined, ...elections].flatMap((election, i): readonly OutageSpan[] => {
    if (election?.gap !== undefined) return [];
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
    return hasLostLeader ? [{ fromMs: loss.atMs, toMs, unseenMs: timeoutMsMax }] : [];
  });
  return writes === 'refused' ? [...spans, { fromMs: atMs, toMs: atMs, unseenMs: Number.POSITIVE_INFINITY }] : spans;
}

/**
 * Prefers a failure or a change to the loss of contact that follows from it. A failure can be dated a poll early, or
 * `lagMs` late. From the outage's second half, only the old leader's failure counts, which was noticed late.
 */
function findEventBefore(
  span: TimeSpan,
  events: readonly ClusterEvent[],
  intervalMs: number,
  lagMs: number,
): ClusterEvent | undefined {
  // A stall is reported when it is over.
  const getLeadMs = ({ atMs, pausedMs = 0 }: ClusterEvent) => span.fromMs - atMs + pausedMs;
  const oldLeader = events.find((event) => isKind(event, 'elected') && event.atMs < span.fromMs)?.node;
  const getLagMsMax = (event: ClusterEvent) => {
    const isOldLeaderFailure = isKind(event, 'failed') && event.node === oldLeader;
    return Math.min(lagMs, (span.toMs - span.fromMs) / (isOldLeaderFailure ? 1 : 2));
  };
  const nearest = events
    .filter((event) => getLeadMs(event) >= -getLagMsMax(event) && getLeadMs(event) <= intervalMs + ELECTION_MS_MAX)
    .sort((a, b) => Math.abs(getLeadMs(a)) - Math.abs(getLeadMs(b)));
  const isUnexplainedStall = (event: ClusterEvent) =>
    isKind(event, 'stalled') && !nearest.some(({ node, state }) => node === event.node && state === 'paused');
  return (
    nearest.find(
      (event) => isKind(event, 'failed', 'fault', 'transferred', 'configuration') || isUnexplainedStall(event),
    ) ?? nearest.find((event) => !isKind(event, 'elected') && event.atMs < span.fromMs)
  );
}
