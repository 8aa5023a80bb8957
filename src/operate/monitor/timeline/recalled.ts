import { getNodeLabel } from '../../health/describe-overview.ts';
import { listLeaderships } from '../../health/leaderships.ts';
import type { ClusterEvent, ClusterOverview, NodeOverview } from '../../health/overview.ts';
import { classifyPhase, findPhaseStart, isResponsivePhase, type Phase, type PhasePeriod } from './phase.ts';

/**
 * Decides which phase wins if candidate periods overlap. For example, a leader whose process was paused was not
 * leading.
 */
const PHASES_BY_PRECEDENCE: readonly Phase[] = [
  'down',
  'starting',
  'paused',
  'silent',
  'no-contact',
  'leader',
  'follower',
];

/**
 * Reconstructs a node's periods after `afterMs` from the events in one overview, oldest first. Times without any
 * evidence are left out.
 */
export function reconstructPeriods(
  node: NodeOverview,
  overview: ClusterOverview,
  afterMs = 0,
): readonly PhasePeriod[] {
  const { atMs } = overview;
  const phase = classifyPhase(node, overview);
  const candidates = [...listCandidatePeriods(node, overview)]
    .map((candidate) => ({
      ...candidate,
      fromMs: Math.max(candidate.fromMs, afterMs),
      toMs: Math.min(candidate.toMs, atMs),
    }))
    .filter(({ fromMs, toMs }) => fromMs < toMs)
    .sort((a, b) => PHASES_BY_PRECEDENCE.indexOf(a.phase) - PHASES_BY_PRECEDENCE.indexOf(b.phase));
  const boundaries = [...new Set(candidates.flatMap(({ fromMs, toMs }) => [fromMs, toMs]))].sort(
    (a, b) => a - b,
  );
  const periods: PhasePeriod[] = [];
  for (const [i, toMs] of boundaries.entries()) {
    const fromMs = boundaries[i - 1] ?? toMs;
    const candidate = candidates.find((each) => each.fromMs <= fromMs && each.toMs >= toMs);
    if (candidate === undefined || fromMs === toMs) continue;
    const last = periods.at(-1);
    if (last?.toMs === fromMs && last.phase === candidate.phase && last.term === candidate.term)
      periods[periods.length - 1] = { ...last, toMs };
    else periods.push({ ...candidate, fromMs, toMs });
  }
  const last = periods.at(-1);
  if (last?.toMs === atMs && last.phase === phase) return periods;
  return [...periods, { fromMs: atMs, toMs: atMs, phase, term: node.term }];
}

/** Yields every period that the overview implies for a node. The periods may overlap. */
function* listCandidatePeriods(node: NodeOverview, overview: ClusterOverview): Generator<PhasePeriod> {
  const { atMs, leaderForMs, events } = overview;
  const name = getNodeLabel(node);
  const phase = classifyPhase(node, overview);
  const leaderPeriods = listLeaderships(overview);
  for (const { node: leader, ...leaderPeriod } of leaderPeriods)
    if (leader === name) yield { ...leaderPeriod, phase: 'leader' };
  if (phase !== 'follower')
    yield { fromMs: findPhaseStart(node, overview) ?? atMs, toMs: atMs, phase, term: node.term };
  // A node's own events are available only while it responds.
  if (!isResponsivePhase(phase)) return;
  const nodeEvents = events.filter((event) => event.node === name);
  const startedMs = nodeEvents.find(({ type }) => type === 'started')?.atMs ?? 0;
  const ledSinceMs = leaderForMs === null ? atMs : atMs - leaderForMs;
  for (const { fromMs, toMs } of [...leaderPeriods, { fromMs: ledSinceMs, toMs: atMs }])
    yield { fromMs: Math.max(fromMs, startedMs), toMs, phase: 'follower', term: null };
  for (const event of nodeEvents) {
    // Recordings from earlier releases lack `leaderlessMs`, so estimate it from the next election.
    const leaderFoundMs = leaderPeriods.find(({ fromMs }) => fromMs >= event.atMs)?.fromMs ?? atMs;
    yield* inferAbsences({ leaderlessMs: leaderFoundMs - event.atMs, ...event });
  }
}

/** Yields the periods in which a node was out of service, according to one of its events. */
function* inferAbsences(event: ClusterEvent): Generator<PhasePeriod> {
  const { atMs, type, term, awayMs = 0, pausedMs = 0, leaderlessMs = 0 } = event;
  if (awayMs > 0) yield { fromMs: atMs - awayMs, toMs: atMs, phase: 'silent', term: null };
  if (pausedMs > 0) yield { fromMs: atMs - pausedMs, toMs: atMs, phase: 'paused', term: null };
  if (type === 'started' || (type === 'role' && term === undefined))
    yield { fromMs: atMs, toMs: atMs + leaderlessMs, phase: 'no-contact', term: null };
}
