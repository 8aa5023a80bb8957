import { getNodeLabel } from '../../health/describe-overview.ts';
import { listLeaderships } from '../../health/leaderships.ts';
import type { ClusterEvent, ClusterOverview, NodeOverview } from '../../health/overview.ts';
import { isAnswering, type Period, type Phase, phaseOf, phaseSince } from './phase.ts';

/** What counts first at a time about which there are several signs: a leader whose process was paused did not lead. */
const BY_WEIGHT: readonly Phase[] = [
  'down',
  'starting',
  'paused',
  'silent',
  'no-contact',
  'leader',
  'follower',
];

/** What the nodes tell about the past of one, after `afterMs`, the oldest first. Times of which they tell nothing are left out. */
export function recalled(node: NodeOverview, overview: ClusterOverview, afterMs = 0): readonly Period[] {
  const { atMs } = overview;
  const phase = phaseOf(node, overview);
  const signs = [...signsOf(node, overview)]
    .map((sign) => ({ ...sign, fromMs: Math.max(sign.fromMs, afterMs), toMs: Math.min(sign.toMs, atMs) }))
    .filter(({ fromMs, toMs }) => fromMs < toMs)
    .sort((a, b) => BY_WEIGHT.indexOf(a.phase) - BY_WEIGHT.indexOf(b.phase));
  const borders = [...new Set(signs.flatMap(({ fromMs, toMs }) => [fromMs, toMs]))].sort((a, b) => a - b);
  const periods: Period[] = [];
  for (const [i, toMs] of borders.entries()) {
    const fromMs = borders[i - 1] ?? toMs;
    const sign = signs.find((each) => each.fromMs <= fromMs && each.toMs >= toMs);
    if (sign === undefined || fromMs === toMs) continue;
    const last = periods.at(-1);
    if (last?.toMs === fromMs && last.phase === sign.phase && last.term === sign.term)
      periods[periods.length - 1] = { ...last, toMs };
    else periods.push({ ...sign, fromMs, toMs });
  }
  const last = periods.at(-1);
  if (last?.toMs === atMs && last.phase === phase) return periods;
  return [...periods, { fromMs: atMs, toMs: atMs, phase, term: node.term }];
}

/** They may overlap. */
function* signsOf(node: NodeOverview, overview: ClusterOverview): Generator<Period> {
  const { atMs, leaderForMs, events } = overview;
  const name = getNodeLabel(node);
  const phase = phaseOf(node, overview);
  const reigns = listLeaderships(overview);
  for (const { node: leader, ...reign } of reigns) if (leader === name) yield { ...reign, phase: 'leader' };
  if (phase !== 'follower')
    yield { fromMs: phaseSince(node, overview) ?? atMs, toMs: atMs, phase, term: node.term };
  // What a node has seen itself is known only while it answers.
  if (!isAnswering(phase)) return;
  const own = events.filter((event) => event.node === name);
  const startedMs = own.find(({ type }) => type === 'started')?.atMs ?? 0;
  const ledSinceMs = leaderForMs === null ? atMs : atMs - leaderForMs;
  for (const { fromMs, toMs } of [...reigns, { fromMs: ledSinceMs, toMs: atMs }])
    yield { fromMs: Math.max(fromMs, startedMs), toMs, phase: 'follower', term: null };
  for (const event of own) {
    // Recordings of earlier releases do not tell when a node found the next leader.
    const foundMs = reigns.find(({ fromMs }) => fromMs >= event.atMs)?.fromMs ?? atMs;
    yield* absencesBy({ leaderlessMs: foundMs - event.atMs, ...event });
  }
}

/** When a node did not take part, by one of its events. */
function* absencesBy(event: ClusterEvent): Generator<Period> {
  const { atMs, type, term, awayMs = 0, pausedMs = 0, leaderlessMs = 0 } = event;
  if (awayMs > 0) yield { fromMs: atMs - awayMs, toMs: atMs, phase: 'silent', term: null };
  if (pausedMs > 0) yield { fromMs: atMs - pausedMs, toMs: atMs, phase: 'paused', term: null };
  if (type === 'started' || (type === 'role' && term === undefined))
    yield { fromMs: atMs, toMs: atMs + leaderlessMs, phase: 'no-contact', term: null };
}
