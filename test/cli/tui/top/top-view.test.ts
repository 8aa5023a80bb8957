import { describe, expect, it } from 'vitest';
import { renderRows } from '../../../../src/cli/tui/screen/canvas.ts';
import { measureText } from '../../../../src/cli/tui/screen/text-width.ts';
import { renderNodeDetail } from '../../../../src/cli/tui/top/node-detail.ts';
import { createTopState } from '../../../../src/cli/tui/top/top-state.ts';
import { formatTopText } from '../../../../src/cli/tui/top/top-text.ts';
import { renderTopScreen } from '../../../../src/cli/tui/top/top-view.tsx';
import { requirePresent } from '../../../../src/lib/assert.ts';
import type { ClusterOverview, NodeOverview } from '../../../../src/operate/health/overview.ts';
import { Timeline } from '../../../../src/operate/monitor/timeline/timeline.ts';
import { expectFrame } from '../expect-frame.ts';
import { HALF_UPGRADED, HEALTHY, JOINT, LEADER_DIED, MAJORITY_LOST } from '../overviews.ts';

const SIZES = { '80x24': [80, 24], '200x60': [200, 60], '40x10': [40, 10] } as const;
const CLUSTERS = {
  healthy: HEALTHY,
  'leader-died': LEADER_DIED,
  'majority-lost': MAJORITY_LOST,
  joint: JOINT,
  'half-upgraded': HALF_UPGRADED,
};

function frameOf(overview: ClusterOverview, columns: number, rows: number): readonly string[] {
  return renderRows(renderTopScreen(createTopState({ columns, rows }, { canChangeCluster: true }), overview), columns);
}

describe('the frames of raft top', () => {
  for (const [size, [columns, rows]] of Object.entries(SIZES)) {
    it.each(Object.entries(CLUSTERS))(`on ${size} show a cluster that is %s`, (name, overview) => {
      const lines = frameOf(overview, columns, rows);
      expect(lines).toHaveLength(rows);
      for (const line of lines) expect(measureText(line)).toBeLessThanOrEqual(columns);
      expectFrame(`top-${size}-${name}`, lines.join('\n'));
    });
  }
});

it("a node's pane names its role as the table does", () => {
  const node = requirePresent(
    LEADER_DIED.nodes.find(({ role }) => role === 'pre-candidate'),
    'a pre-candidate',
  );
  const text = renderNodeDetail(node, LEADER_DIED, 80).flatMap((spans) => spans.map((each) => each.text));
  expect(text.join('')).toMatch(/role +pre-vote/);
});

it.each(Object.entries(SIZES))('the pages on %s are as they were', (size, [columns, rows]) => {
  for (const type of ['node', 'problems', 'help'] as const) {
    const state = {
      ...createTopState({ columns, rows }, { canChangeCluster: true }),
      page: { type, top: 0 },
    };
    expectFrame(`top-${size}-${type}`, renderRows(renderTopScreen(state, MAJORITY_LOST), columns).join('\n'));
  }
});

it.each([60, 5_000])("charts a node's lag and disk latency over %i s, and keeps a short peak", (seconds) => {
  const timeline = new Timeline({ intervalMs: 1_000 });
  for (let ago = seconds; ago >= 0; ago--) {
    const delays = { lagMs: ago === seconds * 0.75 ? 700 : 0, diskP99Ms: ago < seconds / 4 ? 35 : 2 };
    const nodes = HEALTHY.nodes.map((node) => (node.name === 'node1' ? { ...node, ...delays } : node));
    timeline.add({ ...HEALTHY, atMs: HEALTHY.atMs - 1_000 * ago, nodes });
  }
  const state = createTopState({ columns: 80, rows: 24 }, { canChangeCluster: true });
  const screen = renderTopScreen({ ...state, page: { type: 'node', top: 0 } }, HEALTHY, timeline);
  expectFrame(`top-node-charts-${seconds}`, renderRows(screen, 80).join('\n'));
  for (const node of HEALTHY.nodes) expect(timeline.getDelays(node).length).toBeLessThanOrEqual(2_000);
});

it('is plain text where nothing can be drawn', () => {
  expectFrame('top-text', formatTopText(LEADER_DIED, { columns: 80 }));
});

it.each([
  [80, 24],
  [160, 50],
  [40, 10],
])('keeps each panel in its place on %ix%i when problems appear', (columns, rows) => {
  const findCorners = (overview: ClusterOverview) =>
    frameOf(overview, columns, rows).map((row) => row.lastIndexOf('╭'));
  for (const overview of [LEADER_DIED, MAJORITY_LOST, HALF_UPGRADED])
    expect(findCorners(overview)).toEqual(findCorners(HEALTHY));
});

it('fits every size, with few or many nodes', () => {
  for (const count of [0, 1, 9])
    for (const [columns, rows] of [
      [40, 24],
      [60, 20],
      [80, 24],
      [80, 50],
      [120, 30],
      [160, 50],
    ] as const) {
      const nodes = HEALTHY.nodes
        .slice(0, 1)
        .flatMap((node) => Array.from({ length: count }, (_, i) => ({ ...node, url: `http://${i}` })));
      const lines = frameOf({ ...HEALTHY, nodes }, columns, rows);
      expect(lines.slice(0, -1).map(measureText)).toEqual(Array(rows - 1).fill(columns));
    }
});

function withNodeCount(overview: ClusterOverview, count: number): ClusterOverview {
  const more = overview.nodes.slice(-1).flatMap((node) =>
    Array.from({ length: count - 3 }, (_, i) => ({
      ...node,
      id: `more${i}`,
      name: `node${i + 4}`,
      url: `http://${i}`,
    })),
  );
  return { ...overview, nodes: [...overview.nodes, ...more] };
}

it.each([3, 5, 7, 9])('shows the term, the indexes and the election of %i nodes on 80x24', (count) => {
  const [, status, ...rest] = frameOf(withNodeCount(LEADER_DIED, count), 80, 24);
  expect(status).toContain('no leader. Term 3.');
  expect(rest.join('\n')).toMatch(/role +term +last index +committed +delay/);
  expect(rest.join('\n')).toContain('node2  started an election');
});

it.each([
  [80, 24],
  [160, 50],
])('shows five nodes and a problem on %ix%i', (columns, rows) => {
  expectFrame(`top-${columns}x${rows}-five-nodes`, frameOf(withNodeCount(LEADER_DIED, 5), columns, rows).join('\n'));
});

it('fills the lanes of a cluster that is three seconds old', () => {
  const text = frameOf({ ...HEALTHY, leaderForMs: 3_000, events: [] }, 80, 24).join('\n');
  expect(text).toMatch(/│ > node1 ■{36} │/);
  expect(text).toMatch(/ -2s ─+ -1s ─+ now ╯╰/);
});

it('does not mark an unknown value as a problem', () => {
  const nodes = JOINT.nodes.map((node) => ({ ...node, diskP99Ms: null }));
  expect(frameOf({ ...JOINT, nodes }, 80, 24).join('\n')).not.toContain('!-');
  expect(formatTopText({ ...JOINT, nodes }, { columns: 100 })).not.toContain('!-');
});

it('escapes control characters from a node', () => {
  const events = HEALTHY.events.map((event) => ({ ...event, message: 'a\u001b[2J\nb' }));
  const rows = frameOf({ ...HEALTHY, events }, 80, 24);
  expect(rows.join('\n')).toMatch(/a\S+\[2J\S+b/);
});

it('explains every symbol of the lanes on 80 columns', () => {
  const timeline = new Timeline({ intervalMs: 1_000 });
  const states = ['running', 'stopped', 'starting', 'running', 'paused', 'running', 'silent'] as const;
  let overview = HEALTHY;
  for (const [i, state] of states.flatMap((each) => Array.from({ length: 8 }, () => each)).entries()) {
    const atMs = HEALTHY.atMs + 1_000 * i;
    const nodes = HEALTHY.nodes.map((node) => (node.name === 'node3' ? { ...node, state, answeredAtMs: atMs } : node));
    overview = { ...HEALTHY, atMs, nodes };
    timeline.add(overview);
  }
  const state = createTopState({ columns: 80, rows: 24 }, { canChangeCluster: true });
  const text = renderRows(renderTopScreen(state, overview, timeline), 80).join('\n');
  for (const item of ['─ follower', '■ leader', 'x down', '= paused', '? no answer', '. starting'])
    expect(text.slice(text.indexOf('╭ Timeline'))).toContain(item);
});

function withNode3(changes: Partial<NodeOverview>): ClusterOverview {
  return { ...HEALTHY, nodes: HEALTHY.nodes.map((node) => (node.name === 'node3' ? { ...node, ...changes } : node)) };
}

it('explains a failure in the title if the lanes leave no row for the legend', () => {
  const { nodes } = withNode3({ state: 'paused' });
  const more = nodes.map((node) => ({ ...node, id: `${node.id}0`, url: `${node.url}0` }));
  expect(frameOf({ ...HEALTHY, nodes: [...nodes, ...more] }, 80, 24).join('\n')).toMatch(/╭ Timeline .* = paused ╮/);
});

it('does not draw a removed node as down', () => {
  const stopped = { state: 'stopped', reachable: false } as const;
  expect(frameOf(withNode3(stopped), 80, 24).join('\n')).toContain('x down');
  expect(frameOf(withNode3({ ...stopped, part: 'removed' }), 80, 24).join('\n')).not.toMatch(/x down|x │/);
});

it('puts the plain-text lanes of a young cluster beside their names', () => {
  const young = { ...HEALTHY, leaderForMs: 20_000, events: [], history: { writesPerSecond: [], commitP99Ms: [] } };
  expect(formatTopText(young, { columns: 100 })).toMatch(/^ {2}node1 {13,14}■{20,21}$/m);
});

it('does not draw a node in an old term as following the leader', () => {
  expect(frameOf(withNode3({ term: 2 }), 80, 24).join('\n')).toContain('~ no contact');
});

it.each([3, 5])('the votes of %i nodes are readable on 80x24', (count) => {
  const votes = Array.from({ length: count }, (_, i) => ({ id: `${i + 1}`, name: `node${i + 1}` }));
  const names = votes.map(({ name }) => name);
  const election = {
    atMs: HEALTHY.atMs,
    node: 'node1',
    type: 'role',
    message: 'became leader in term 3',
    term: 3,
    votes,
  } as const;
  const overview = {
    ...HEALTHY,
    nodes: votes.map((vote) => ({ ...(HEALTHY.nodes[1] as NodeOverview), ...vote, url: vote.name })),
    events: [election],
  };
  expect(frameOf(overview, 80, 24).join('\n')).toContain(`votes seen: ${names.join(' ')}`);
});

it('the details of a node say that it avoids leading', () => {
  const node = { ...(LEADER_DIED.nodes[1] ?? expect.unreachable()), avoidsLeading: true } as const;
  const text = renderNodeDetail(node, LEADER_DIED, 80).flatMap((spans) => spans.map((each) => each.text));
  expect(text.join('')).toContain('voter, avoids leading');
});

it.each([80, 160])('keeps indexes of 12 digits and terms of 6 apart on %i columns', (columns) => {
  const index = 123_456_789_012;
  const large = { term: 654_321, lastIndex: index, commitIndex: index, lastApplied: index };
  const overview = { ...HEALTHY, nodes: HEALTHY.nodes.map((node) => ({ ...node, ...large })) };
  expect(frameOf(overview, columns, 24).join('\n')).toMatch(/ follower +654321 +123456789012 +123456789012 /);
  expect(formatTopText(overview, { columns })).not.toMatch(/\d{13}/);
});
