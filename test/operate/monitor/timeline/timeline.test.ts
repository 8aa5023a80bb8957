import { describe, expect, it } from 'vitest';
import type { ClusterEvent, ClusterOverview, NodeOverview } from '../../../../src/operate/health/overview.ts';
import {
  computeLastMinuteHistory,
  computePhaseCells,
  computeThroughputCells,
} from '../../../../src/operate/monitor/timeline/cells.ts';
import type { Phase } from '../../../../src/operate/monitor/timeline/phase.ts';
import { Timeline } from '../../../../src/operate/monitor/timeline/timeline.ts';
import { HEALTHY } from '../../../cli/tui/overviews.ts';

const START_MS = 1_800_000_000_000;

/** What is different from three healthy nodes, of which node1 leads and all have committed `commits`. Times are in seconds. */
interface Change {
  readonly leader?: string | null;
  readonly ledFrom?: number;
  readonly commits?: number;
  readonly nodes?: Readonly<Record<string, Partial<NodeOverview>>>;
  readonly events?: readonly ClusterEvent[];
  readonly history?: ClusterOverview['history'];
}

function at(second: number, change: Change = {}): ClusterOverview {
  const { leader = '1', ledFrom, commits = 100, nodes = {}, events = [], history } = change;
  const atMs = START_MS + 1000 * second;
  return {
    ...HEALTHY,
    atMs,
    leader,
    leaderForMs: ledFrom === undefined ? null : 1000 * (second - ledFrom),
    events,
    history: history ?? { writesPerSecond: [], commitP99Ms: [] },
    nodes: HEALTHY.nodes.map((node) => ({
      ...node,
      commitIndex: commits,
      answeredAtMs: atMs,
      ...nodes[node.name ?? ''],
    })),
  };
}

function gone(state: NodeOverview['state'], answered: number): Partial<NodeOverview> {
  return {
    state,
    reachable: false,
    role: null,
    commitIndex: null,
    lastContactMs: null,
    answeredAtMs: START_MS + 1000 * answered,
  };
}

function event(second: number, node: string, more: Partial<ClusterEvent> = {}): ClusterEvent {
  return { atMs: START_MS + 1000 * second, node, type: 'role', message: '', ...more };
}

type Told = readonly [phase: Phase, from: number, to: number];

function timelineOf(...overviews: readonly ClusterOverview[]): Timeline {
  const timeline = new Timeline({ intervalMs: 1000 });
  for (const overview of overviews) timeline.add(overview);
  return timeline;
}

function lane(timeline: Timeline, name: string): readonly Told[] {
  const periods = timeline.lanes.find((each) => each.name === name)?.periods ?? [];
  return periods.map(({ phase, fromMs, toMs }) => [phase, (fromMs - START_MS) / 1000, (toMs - START_MS) / 1000]);
}

describe('the lane of a node', () => {
  it('has its end when it last answered, although its silence is noticed later', () => {
    const timeline = timelineOf(
      at(0),
      at(1),
      // It does not answer, so its last answer counts, but the others have elected another leader.
      at(2, { leader: '2', ledFrom: 1.4 }),
      at(3, { leader: '2', ledFrom: 1.4 }),
      at(4, { leader: '2', ledFrom: 1.4, nodes: { node1: gone('paused', 1) } }),
      at(5, { leader: '2', ledFrom: 1.4, nodes: { node1: gone('stopped', 1) } }),
    );
    expect(lane(timeline, 'node1')).toEqual([
      ['leader', 0, 1],
      ['paused', 1, 4],
      ['down', 4, 5],
    ]);
    expect(lane(timeline, 'node2')).toEqual([
      ['follower', 0, 1.4],
      ['leader', 1.4, 5],
    ]);
  });

  it('is as exact as what the others have heard of it', () => {
    const down = { ...gone('stopped', 0), lastContactMs: 300 };
    expect(lane(timelineOf(at(0), at(1, { nodes: { node3: down } })), 'node3')).toEqual([
      ['follower', 0, 0.7],
      ['down', 0.7, 1],
    ]);
    const later = timelineOf(at(0), at(1), at(2), at(3, { nodes: { node3: { ...down, lastContactMs: 1200 } } }));
    expect(lane(later, 'node3')).toEqual([
      ['follower', 0, 1.8],
      ['down', 1.8, 3],
    ]);
  });

  it('begins in the past, as far as the nodes tell', () => {
    const events = [
      event(-10, 'node1', { term: 3 }),
      event(-20, 'node1', { leaderlessMs: 10_000 }),
      event(-20, 'node2', { leaderlessMs: 12_000 }),
      event(-30, 'node3', { type: 'slow', pausedMs: 5_000 }),
      event(-40, 'node1', { type: 'started', awayMs: 15_000, leaderlessMs: 1_000 }),
      event(-60, 'node2', { term: 2 }),
    ];
    const timeline = timelineOf(at(0, { ledFrom: -10, events }));
    expect(lane(timeline, 'node1')).toEqual([
      ['silent', -55, -40],
      ['no-contact', -40, -39],
      ['follower', -39, -20],
      ['no-contact', -20, -10],
      ['leader', -10, 0],
    ]);
    expect(lane(timeline, 'node2')).toEqual([
      ['leader', -60, -20],
      ['no-contact', -20, -8],
      ['follower', -8, 0],
    ]);
    expect(lane(timeline, 'node3')).toEqual([
      ['follower', -60, -35],
      ['paused', -35, -30],
      ['follower', -30, -20],
      ['follower', -10, 0],
    ]);
  });

  it('has nothing where nobody watched and no node tells', () => {
    const timeline = timelineOf(at(0), at(1), at(60), at(61));
    expect(lane(timeline, 'node3')).toEqual([
      ['follower', 0, 1],
      ['follower', 60, 61],
    ]);
    const told = timelineOf(at(0, { ledFrom: -5 }), at(1, { ledFrom: -5 }), at(60, { ledFrom: -5 }));
    expect(lane(told, 'node1')).toEqual([
      ['leader', -5, 1],
      ['leader', 1, 60],
    ]);
  });
});

describe('the writes', () => {
  it('go on when the leader dies, and stop only while there is none', () => {
    const nodes = { node1: gone('stopped', 1) };
    const timeline = timelineOf(
      at(0, { commits: 100 }),
      at(1, { commits: 150 }),
      at(2, { commits: 150, leader: null, nodes }),
      at(3, { commits: 230, leader: '2', nodes }),
    );
    expect(timeline.steps.map(({ writesPerSecond }) => writesPerSecond)).toEqual([50, 0, 80]);
    expect(computeLastMinuteHistory(timeline, at(3)).writesPerSecond.slice(-4)).toEqual([null, 50, 0, 80]);
  });

  it('begin with the minute that the nodes remember', () => {
    const history = { writesPerSecond: [7, null, 9], commitP99Ms: [1, null, 2] };
    const { steps } = timelineOf(at(0, { history }));
    expect(steps.map(({ toMs, writesPerSecond }) => [toMs - START_MS, writesPerSecond])).toEqual([
      [-2000, 7],
      [0, 9],
    ]);
  });
});

it('shows the phase that matters most in each column, and the average of the writes', () => {
  const timeline = timelineOf(
    ...[0, 1, 2, 3].map((second) => at(second, { commits: 10 * second ** 2 })),
    at(4, { commits: 160, nodes: { node3: gone('stopped', 3) } }),
  );
  const grid = { toMs: START_MS + 4000, cellMs: 2000, count: 3 };
  expect(computePhaseCells(timeline.lanes[2]?.periods ?? [], grid)).toEqual([undefined, 'follower', 'down']);
  expect(computeThroughputCells(timeline.steps, grid).map(({ writesPerSecond }) => writesPerSecond)).toEqual([
    null,
    20,
    60,
  ]);
});

it('keeps a long time in a few thousand steps, and no more periods than it can show', () => {
  const timeline = new Timeline({ intervalMs: 1000 });
  for (let second = 0; second < 30_000; second++)
    timeline.add(at(second, { leader: second % 2 === 0 ? '1' : '2', commits: 10 * second }));
  expect(timeline.steps.length).toBeLessThanOrEqual(10_000);
  expect(timeline.steps[0]?.fromMs).toBe(START_MS);
  expect(timeline.steps.every(({ writesPerSecond }) => Math.round(writesPerSecond ?? 0) === 10)).toBe(true);
  for (const { periods } of timeline.lanes) expect(periods.length).toBeLessThanOrEqual(5_000);
});

it('counts writes anew some time after a backup was restored', () => {
  const restored = Array.from({ length: 20 }, (_, i) => at(i + 1, { commits: 100 + 10 * i }));
  const timeline = timelineOf(at(0, { commits: 9_000 }), ...restored);

  expect(timeline.steps.at(-1)?.writesPerSecond).toBe(10);
});
