import { getNodeLabel } from '../health/describe-overview.ts';
import { isKind } from '../health/event-kind.ts';
import { type Leadership, listLeaderships, type TimeSpan } from '../health/leaderships.ts';
import type { ClusterEvent, ClusterOverview, NodeOverview } from '../health/overview.ts';
import {
  CONTACT_TIMEOUT_MS,
  classifyPhase,
  findLeaderContactAtMs,
  isResponsivePhase,
  type Phase,
  type PhasePeriod,
} from '../monitor/timeline/phase.ts';
import type { ThroughputStep } from '../monitor/timeline/timeline.ts';
import { findLaneNode, type Lane, SILENCE_BEFORE_DOWN_MS, Timeline } from '../monitor/timeline/timeline.ts';
import { isOutagePhase, type RecordedPeriod } from './failures.ts';
import { ELECTION_MS_MAX, findLeadershipPeriods, NOTICEABLE_GAP_MS } from './interruptions.ts';
import { findUnobservedSpans, indexByTime, type ListAround, listAllEvents, omitRemovedNodes } from './polls.ts';

/**
 * Builds the timeline of a recording. Each lane shows one node's phases over time, and `steps` shows the cluster's
 * write throughput. Unlike the live timeline, this one uses later overviews to correct when each outage started,
 * and adds the pauses, restarts and leaderships that the nodes reported afterwards.
 */
export function buildRecordedTimeline(
  intervalMs: number,
  allOverviews: readonly ClusterOverview[],
): { readonly lanes: readonly Lane[]; readonly steps: readonly ThroughputStep[] } {
  const unobservedSpans = findUnobservedSpans(allOverviews);
  // A poll that was suspended halfway mixes old and new responses. Skip it if another one follows in time.
  const isStale = ({ atMs }: ClusterOverview) =>
    unobservedSpans.some(({ toMs }, i) => toMs === atMs && unobservedSpans[i + 1]?.fromMs !== atMs);
  const overviews = omitRemovedNodes(allOverviews).filter((each, i, all) => i === all.length - 1 || !isStale(each));
  // Events carry the time of the node's clock, so they can correct the polls only if the clocks agree.
  const doClocksDiffer = overviews.some(({ problems }) => problems.some(({ code }) => code === 'clock-differs'));
  const events = doClocksDiffer ? [] : listAllEvents(allOverviews);
  const leaderships = listLeaderships({
    atMs: overviews.at(-1)?.atMs ?? 0,
    events: addFirstElection(events, overviews[0]),
  });
  const observed = overviews.filter(({ lostContact }) => lostContact === undefined);
  const [listPolls, listEvents] = [indexByTime(observed), indexByTime(events.toReversed())];
  const timeline = new Timeline({ intervalMs });
  for (const overview of overviews) timeline.add(overview);
  const recordingStartMs = overviews[0]?.atMs ?? 0;
  const endsAfterStart = ({ toMs }: TimeSpan) => toMs > recordingStartMs;
  const lanes = timeline.lanes.map((lane) => {
    const nodeEvents = events.filter(({ node }) => node === lane.name);
    const findStart: FindStart = (period, previous) => {
      if (period.phase !== 'no-contact') return findOutageStart(period, lane, listPolls, nodeEvents);
      if (previous?.phase === 'leader') return Math.max(findIsolationStart(period, lane, listPolls), previous.fromMs);
      if (previous?.phase !== 'down' && previous?.phase !== 'starting') return period.fromMs;
      const restart = { fromMs: previous.fromMs, toMs: listSamples(period, lane, listPolls)[0]?.atMs ?? period.fromMs };
      return nodeEvents.find(({ type, atMs }) => type === 'started' && isWithin(atMs, restart))?.atMs ?? period.fromMs;
    };
    const polledPeriods = lane.periods
      .filter((period) => endsAfterStart(period) || (period.phase === 'leader' && period.toMs === recordingStartMs))
      .map((period) => ({ ...period, fromMs: Math.max(recordingStartMs, period.fromMs) }));
    // Each pass overrides the earlier ones: a pause splits a term, and a term's end depends on the phase that follows.
    let periods = moveStarts(joinPeriods(polledPeriods), findStart);
    for (const leadership of leaderships)
      if (leadership.node === lane.name) periods = addLeadership(periods, leadership, listPolls, lane);
    for (const event of nodeEvents) periods = addPause({ ...lane, periods }, event, listPolls);
    for (const [i, leadership] of leaderships.entries())
      if (leadership.node === lane.name)
        periods = endLeadership({ ...lane, periods }, leadership, leaderships[i + 1], listPolls, listEvents);
    for (const leadership of leaderships)
      if (leadership.node === lane.name) periods = addStepDown(periods, leadership, nodeEvents);
    for (const event of nodeEvents) if (event.type === 'started') periods = addRestart(periods, event, lane, listPolls);
    for (const span of unobservedSpans) if (!span.isReported) periods = replaceSpan(periods, span, []);
    return { ...lane, periods: extendToRemovals({ ...lane, periods }, listPolls, listEvents) };
  });
  return { lanes: alignContactLosses(lanes, observed), steps: timeline.steps.filter(endsAfterStart) };
}

/** Nodes keep only their recent events, which may not include the election of the recording's first leader. */
function addFirstElection(
  events: readonly ClusterEvent[],
  first: ClusterOverview | undefined,
): readonly ClusterEvent[] {
  const leader = first?.nodes.find(({ id }) => id !== null && id === first.leader);
  const term = leader?.term;
  if (!first || !leader || term == null || events.length === 0 || events.some((each) => each.term === term))
    return events;
  const election = { atMs: first.atMs, node: getNodeLabel(leader), type: 'role', message: '', term } as const;
  return [...events, election].sort((a, b) => b.atMs - a.atMs);
}

type ListPolls = ListAround<ClusterOverview>;

function isWithin(atMs: number, { fromMs, toMs }: TimeSpan): boolean {
  return atMs > fromMs && atMs <= toMs;
}

/** Replaces whatever `periods` show during `span`. */
function replaceSpan(
  periods: readonly PhasePeriod[],
  { fromMs, toMs }: TimeSpan,
  replacement: readonly RecordedPeriod[],
): readonly PhasePeriod[] {
  // A lane can have thousands of periods and as many replacements, so only the periods that are cut are copied.
  return joinPeriods([
    ...periods
      .filter((each) => each.fromMs < fromMs)
      .map((each) => (each.toMs > fromMs ? { ...each, toMs: fromMs } : each)),
    ...replacement,
    ...periods
      .filter((each) => each.toMs > toMs)
      .map((each) => (each.fromMs < toMs ? { ...each, fromMs: toMs } : each)),
  ]);
}

/** A follower is a member until its removal, which is later than the last poll that listed it. */
function extendToRemovals(
  lane: Lane,
  listPolls: ListPolls,
  listEvents: ListAround<ClusterEvent>,
): readonly PhasePeriod[] {
  return lane.periods.map((period, i) => {
    if (period.phase === 'leader' || lane.periods[i + 1]?.fromMs === period.toMs) return period;
    const [next] = listPolls({ fromMs: period.toMs, toMs: Number.POSITIVE_INFINITY });
    if (next === undefined || findLaneNode(next, lane) !== undefined) return period;
    const removal = listEvents({ fromMs: period.toMs, toMs: next.atMs }).findLast(
      ({ type }) => type === 'configuration',
    );
    return { ...period, toMs: Math.max(period.toMs, removal?.atMs ?? 0) };
  });
}

/** A node measures its own pause exactly, while polls misdate it and miss a short one. */
function addPause(lane: Lane, { atMs, pausedMs = 0 }: ClusterEvent, listPolls: ListPolls): readonly PhasePeriod[] {
  const { periods } = lane;
  const fromMs = Math.max(atMs - pausedMs, periods[0]?.fromMs ?? atMs);
  const toMs = Math.min(atMs, periods.at(-1)?.toMs ?? atMs);
  if (fromMs >= toMs) return periods;
  // An outage next to the pause is only an estimate of that pause, unless a poll saw the node fail during it.
  const isEstimate = (period: PhasePeriod | undefined): period is PhasePeriod =>
    period !== undefined &&
    ['paused', 'silent', 'no-contact'].includes(period.phase) &&
    listPolls(period).every((poll) => {
      const node = findLaneNode(poll, lane);
      return node !== undefined && !isOutagePhase(classifyPhase(node, poll));
    });
  const first = periods.findIndex((each) => isWithin(fromMs, each));
  const [earlier, head, tail] = [periods[first - 1], periods[first], periods.find((each) => isWithin(toMs, each))];
  const [before, after] = [head && { ...head, toMs: fromMs }, tail && { ...tail, fromMs: toMs }];
  const replacement: PhasePeriod[] = [{ fromMs, toMs, phase: 'paused', term: null }];
  if (earlier !== undefined && earlier.toMs === head?.fromMs && !isOutagePhase(earlier.phase) && isEstimate(before))
    replacement.unshift({ ...earlier, fromMs: before.fromMs, toMs: fromMs });
  if (isEstimate(after) && after.phase !== 'no-contact' && after.toMs > toMs)
    replacement.push({ ...after, phase: 'follower' });
  const span = { fromMs: replacement[0]?.fromMs ?? fromMs, toMs: replacement.at(-1)?.toMs ?? toMs };
  return replaceSpan(periods, span, replacement);
}

/** Ends a leadership at the node's own report that it stepped down, which may lie between two polls. */
function addStepDown(
  periods: readonly PhasePeriod[],
  { term, fromMs }: Leadership,
  nodeEvents: readonly ClusterEvent[],
): readonly PhasePeriod[] {
  const stepDown = nodeEvents.findLast((each) => each.type === 'role' && each.atMs > fromMs);
  if (stepDown === undefined || isKind(stepDown, 'elected')) return periods;
  const { atMs, leaderlessMs = 0 } = stepDown;
  // The node's clock may be ahead of the recorder's, so the time alone could select a later term.
  const led = periods.find(
    (each) => each.phase === 'leader' && each.term === term && each.fromMs < atMs && atMs < each.toMs,
  );
  if (led === undefined || leaderlessMs < NOTICEABLE_GAP_MS) return periods;
  const foundAtMs = Math.min(led.toMs, atMs + leaderlessMs);
  return replaceSpan(periods, { fromMs: atMs, toMs: led.toMs }, [
    { fromMs: atMs, toMs: foundAtMs, phase: 'no-contact', term: null },
    ...(foundAtMs < led.toMs ? [{ fromMs: foundAtMs, toMs: led.toMs, phase: 'follower', term: null } as const] : []),
  ]);
}

/** Adds a restart that no poll saw. It begins at the last contact with the node, and has no length if that is unknown. */
function addRestart(
  periods: readonly PhasePeriod[],
  { node, atMs, awayMs = 0, leaderlessMs = 0 }: ClusterEvent,
  lane: Lane,
  listPolls: ListPolls,
): readonly PhasePeriod[] {
  const before = listPolls({ fromMs: 0, toMs: atMs }).findLast((each) => each.atMs <= atMs);
  const after = listPolls({ fromMs: atMs, toMs: Number.POSITIVE_INFINITY }).find((each) => each.atMs > atMs);
  if (!before || !after || [before, after].some((each) => findLaneNode(each, lane)?.state !== 'running'))
    return periods;
  const [early, report] = [before, after].map(({ events }) =>
    events.find((each) => each.node === node && each.atMs === atMs),
  );
  // If another poll was the first to report the restart, the recorder's clock differs from the node's.
  if (early !== undefined || report === undefined) return periods;
  // Later reports lose the downtime if the peers restart too.
  const fromMs = Math.max(before.atMs, atMs - (report.awayMs ?? awayMs));
  const toMs = Math.min(after.atMs, atMs + leaderlessMs);
  // A leadership cannot outlast the process, even if the successor's election is dated later.
  const ledToMs = periods.find((each) => each.phase === 'leader' && isWithin(atMs, each))?.toMs ?? toMs;
  const followedToMs = Math.max(toMs, Math.min(ledToMs, after.atMs));
  return replaceSpan(periods, { fromMs, toMs: followedToMs }, [
    { fromMs, toMs: atMs, phase: 'down', term: null, isRestart: true },
    { fromMs: atMs, toMs, phase: 'no-contact', term: null },
    ...(followedToMs > toMs ? [{ fromMs: toMs, toMs: followedToMs, phase: 'follower', term: null } as const] : []),
  ]);
}

/** Adds the parts of a leadership that no poll saw, up to the node's next outage or a poll that contradicts them. */
function addLeadership(
  periods: readonly PhasePeriod[],
  { term, ...reported }: Leadership,
  listPolls: ListPolls,
  { id }: Lane,
): readonly PhasePeriod[] {
  const polled = periods.find((each) => each.phase === 'leader' && each.term === term);
  const seenAtMs = Math.max(reported.fromMs, polled?.fromMs ?? 0);
  if (!periods.some((each) => each.fromMs <= seenAtMs && seenAtMs < each.toMs)) return periods;
  const earlierOutage = periods.findLast((each) => each.toMs <= seenAtMs && !isResponsivePhase(each.phase));
  const fromMs = Math.max(reported.fromMs, earlierOutage?.toMs ?? periods[0]?.fromMs ?? 0);
  const polls = listPolls({ fromMs: seenAtMs, toMs: reported.toMs });
  const toMs = Math.min(
    reported.toMs,
    periods.find((each) => each.fromMs >= seenAtMs && isOutagePhase(each.phase))?.fromMs ?? reported.toMs,
    polls.find(({ atMs, leader }) => atMs > seenAtMs && leader !== id)?.atMs ?? reported.toMs,
  );
  const period: PhasePeriod = { fromMs, toMs, phase: 'leader', term };
  return fromMs <= toMs ? replaceSpan(periods, period, [period]) : periods;
}

/** How late a poll can date the start of an outage, because it waits for the slowest node. */
const OUTAGE_LAG_MS_MAX = 500;

/** Ends a leadership when its successor stopped hearing from it or, at the latest, was elected. */
function endLeadership(
  lane: Lane,
  { term }: Leadership,
  next: Leadership | undefined,
  listPolls: ListPolls,
  listEvents: ListAround<ClusterEvent>,
): readonly PhasePeriod[] {
  const { periods } = lane;
  const position = periods.findLastIndex((each) => each.phase === 'leader' && each.term === term);
  const [led, after] = [periods[position], periods[position + 1]];
  if (led === undefined || after === undefined || next === undefined) return periods;
  const replace = (period: PhasePeriod) => replaceSpan(periods, period, [period]);
  const events = listEvents({ fromMs: led.fromMs, toMs: next.fromMs + ELECTION_MS_MAX });
  const didSuccessorLoseContact = events.some(
    ({ type, node, atMs, leaderlessMs = 0 }) =>
      type === 'role' &&
      node === next.node &&
      node !== lane.name &&
      isWithin(next.fromMs, { fromMs: atMs, toMs: atMs + leaderlessMs }),
  );
  if (didSuccessorLoseContact && after.phase === 'follower') {
    const lostAtMs = findIsolationStart({ fromMs: Math.min(next.fromMs, led.toMs), toMs: after.toMs }, lane, listPolls);
    // After it steps down, the node is a follower in name only, until it hears from the new leader.
    const stepDown = events.find(({ type, node }) => type === 'role' && node === lane.name);
    const foundAtMs = stepDown === undefined ? 0 : stepDown.atMs + (stepDown.leaderlessMs ?? 0);
    // One millisecond keeps even the shortest term in the lane.
    const span = {
      fromMs: Math.max(lostAtMs, led.fromMs + 1),
      toMs: Math.max(next.fromMs, led.toMs, Math.min(foundAtMs, after.toMs)),
    };
    return replace({ ...span, phase: 'no-contact', term: null });
  }
  const excessMs = led.toMs - next.fromMs;
  if (excessMs <= 0 || next.fromMs <= led.fromMs) return periods;
  const phase = isOutagePhase(after.phase) && excessMs < OUTAGE_LAG_MS_MAX ? after.phase : 'follower';
  return replace({ fromMs: next.fromMs, toMs: led.toMs, phase, term: null });
}

/**
 * Joins adjacent periods that belong together: those that a gap between polls has split, and a brief unresponsive
 * (`silent`) period with the down or paused period that follows it.
 */
function joinPeriods(periods: readonly PhasePeriod[]): readonly PhasePeriod[] {
  const joined: PhasePeriod[] = [];
  for (const period of periods) {
    const last = joined.at(-1);
    const isBriefSilence = last?.phase === 'silent' && last.toMs - last.fromMs < SILENCE_BEFORE_DOWN_MS;
    const isSame =
      last?.phase === period.phase
        ? period.phase !== 'leader' || period.term === last.term
        : isBriefSilence && isDownOrPaused(period.phase);
    if (last?.toMs === period.fromMs && isSame) joined[joined.length - 1] = { ...period, fromMs: last.fromMs };
    else joined.push(period);
  }
  return joined;
}

function isDownOrPaused(phase: Phase): boolean {
  return phase === 'down' || phase === 'paused';
}

/** Delays an outage's start to the node's election or a peer's last contact with it, but not past the first poll. */
function findOutageStart(
  period: PhasePeriod,
  lane: Lane,
  listPolls: ListPolls,
  nodeEvents: readonly ClusterEvent[],
): number {
  if (!isDownOrPaused(period.phase) && period.phase !== 'silent') return period.fromMs;
  const samples = listSamples(period, lane, listPolls).filter(({ node }) => node.state !== 'running');
  const firstPollAtMs = samples[0]?.atMs ?? period.fromMs;
  const election = nodeEvents.find((event) => isKind(event, 'elected') && event.atMs <= firstPollAtMs);
  const restart = nodeEvents.findLast(({ type, atMs }) => type === 'started' && atMs > period.fromMs);
  const awaySinceMs = restart?.awayMs === undefined ? 0 : restart.atMs - restart.awayMs;
  // If the node was away only after the first poll, the restart belongs to a later outage.
  const knownAtMs = [findLastHeardAtMs(samples), election?.atMs, awaySinceMs <= firstPollAtMs ? awaySinceMs : 0];
  return Math.min(firstPollAtMs, Math.max(period.fromMs, ...knownAtMs.map((atMs) => atMs ?? 0)));
}

/**
 * An isolated leader steps down only after its successor is elected, which would hide the time without writes. So its
 * leadership ends when the successor last heard from it, but not before a poll saw a follower hear from it.
 */
function findIsolationStart(period: TimeSpan, lane: Lane, listPolls: ListPolls): number {
  // While the node still counts as the leader, its time since the last contact is 0.
  const samples = listSamples(period, lane, listPolls).filter(({ node }) => node.lastContactMs !== 0);
  const lastHeardAtMs = findLastHeardAtMs(samples) ?? period.fromMs;
  const toMs = samples[0]?.atMs ?? period.fromMs;
  const lastLed = listPolls({ fromMs: 0, toMs }).findLast(
    ({ atMs, leader, writes }) => atMs <= toMs && leader === lane.id && writes !== 'refused',
  );
  if (lastLed === undefined) return period.fromMs;
  const contactsMs = lastLed.nodes.flatMap(({ id, lastContactMs }) => (id === lane.id ? [] : (lastContactMs ?? [])));
  return Math.min(period.fromMs, Math.max(lastHeardAtMs, lastLed.atMs - Math.min(CONTACT_TIMEOUT_MS, ...contactsMs)));
}

/**
 * If a poll finds no leader, the followers seem to have been without one since the previous poll. Delays these periods
 * to the end of the leadership, which is known more exactly.
 */
function alignContactLosses(lanes: readonly Lane[], overviews: readonly ClusterOverview[]): readonly Lane[] {
  const leaderships = findLeadershipPeriods(lanes);
  const leaderlessPolls = overviews.flatMap(({ atMs, leader }, i) =>
    leader === null ? [[overviews[i - 1]?.atMs, atMs] as const] : [],
  );
  // A time can repeat if the clock was set back. The first poll counts, and a map keeps the last entry.
  const pollMsByPrevious = new Map(leaderlessPolls.toReversed());
  const findStart: FindStart = ({ phase, fromMs, toMs }, previous) => {
    if (phase !== 'no-contact' || previous?.phase !== 'follower') return fromMs;
    const untilMs = Math.min(pollMsByPrevious.get(fromMs) ?? fromMs, toMs);
    return leaderships.findLast((each) => each.toMs > fromMs && each.toMs <= untilMs)?.toMs ?? fromMs;
  };
  return lanes.map((lane) => ({ ...lane, periods: moveStarts(lane.periods, findStart) }));
}

type FindStart = (period: PhasePeriod, previous: PhasePeriod | undefined) => number;

/** Moves the start of each period, and with it the end of an adjacent period before it. */
function moveStarts(periods: readonly PhasePeriod[], findStart: FindStart): readonly PhasePeriod[] {
  const startTimes = periods.map((period, i) => findStart(period, periods[i - 1]));
  return periods.map((period, i) => {
    const [fromMs = period.fromMs, nextStartMs] = [startTimes[i], startTimes[i + 1]];
    const isAdjacent = periods[i + 1]?.fromMs === period.toMs;
    return { ...period, fromMs, toMs: isAdjacent && nextStartMs !== undefined ? nextStartMs : period.toMs };
  });
}

interface Sample {
  readonly atMs: number;
  readonly node: NodeOverview;
  readonly heardAtMs: number | null;
}

/** Lists what each poll during a period saw of a lane's node. */
function listSamples(period: TimeSpan, lane: Lane, listPolls: ListPolls): readonly Sample[] {
  return listPolls(period)
    .filter(({ atMs }) => isWithin(atMs, period))
    .flatMap((overview) => {
      const node = findLaneNode(overview, lane);
      return node === undefined
        ? []
        : [{ atMs: overview.atMs, node, heardAtMs: findLeaderContactAtMs(node, overview) }];
    });
}

function findLastHeardAtMs(samples: readonly Sample[]): number | undefined {
  return samples.find(({ heardAtMs }) => heardAtMs !== null)?.heardAtMs ?? undefined;
}
