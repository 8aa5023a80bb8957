import { expect, it } from 'vitest';
import { withLocalTime } from '../../../src/cli/node/output-line.ts';
import { renderClusterEvents, renderWriteStatus } from '../../../src/cli/tui/top/health-lines.ts';
import { renderNodeDetail } from '../../../src/cli/tui/top/node-detail.ts';
import { filterAndSortNodes } from '../../../src/cli/tui/top/node-order.ts';
import { renderNodeTable } from '../../../src/cli/tui/top/node-table.ts';
import { createTopState } from '../../../src/cli/tui/top/top-state.ts';
import { requirePresent } from '../../../src/lib/assert.ts';
import type { ClusterOverview, NodeOverview } from '../../../src/operate/health/overview.ts';
import { READD_ADVICE } from '../../../src/operate/local/names.ts';
import { fixturePath } from '../../logfmt/logs.ts';
import { Inspected } from './inspected.ts';
import { HEALTHY, MAJORITY_LOST } from './overviews.ts';

const DOWN = MAJORITY_LOST.nodes.find(({ state }) => state === 'stopped');

it('stresses the warning, not the good news, while a voter is out', () => {
  const nodes = HEALTHY.nodes.map((node, i) => (i === 2 ? { ...node, state: 'stopped' as const } : node));
  expect(renderWriteStatus(HEALTHY).map(({ style }) => style)).toEqual(['healthy', 'plain']);
  expect(renderWriteStatus({ ...HEALTHY, nodes }).map(({ style }) => style)).toEqual(['plain', 'warning']);
});

it('gives each failed node a badge', () => {
  const spans = renderNodeTable(MAJORITY_LOST.nodes, MAJORITY_LOST, 80, '').flat();
  expect(spans.filter(({ style }) => style === 'alarm')).toHaveLength(2);
});

it.each([
  [{ type: 'answers', state: 'stopped' }, 'fatal'],
  [{ type: 'answers' }, 'fatal'],
  [{ type: 'answers', state: 'running' }, 'plain'],
  [{ type: 'role' }, 'note'],
  [{ type: 'role', term: 2 }, 'plain'],
  [{ type: 'started' }, 'plain'],
] as const)('shows the event %o as %s while its trouble lasts', (kind, style) => {
  const event = { atMs: 0, node: DOWN?.name ?? '', message: 'text', ...kind };
  const render = (overview: ClusterOverview) => renderClusterEvents([event], overview)[0]?.at(-1);
  const later = [
    { atMs: 2, node: 'other', message: '', type: 'role', term: 9 },
    { atMs: 1, node: event.node, message: '', type: 'started' },
  ] as const;

  expect(render({ ...MAJORITY_LOST, events: [event] })).toEqual({ text: 'text', style });
  expect(render({ ...MAJORITY_LOST, events: [...later, event] })?.style).toBe('plain');
  expect(render({ ...HEALTHY, events: [event] })?.style).toBe('plain');
});

it('shows removed nodes in grey, after the others', () => {
  const nodes = HEALTHY.nodes.map(
    (node, i): NodeOverview => (i === 0 ? { ...node, state: 'stopped', part: 'removed' } : node),
  );
  const overview = { ...HEALTHY, nodes };
  const sorted = filterAndSortNodes(
    overview,
    createTopState({ columns: 80, rows: 24 }, { canChangeCluster: true, isLocal: true }),
  );
  const lastRow = renderNodeTable(sorted, overview, 80, '').at(-1) ?? [];

  expect(lastRow.map(({ text }) => text).join('')).toMatch(/^ +node1 +removed /);
  expect(new Set(lastRow.filter(({ text }) => text.trim() !== '').map(({ style }) => style))).toEqual(new Set(['dim']));
});

it('does not explain the exit of a removed node by the signal that ended its earlier run', () => {
  const output = [
    'stopping: SIGTERM',
    'node1 has stopped',
    'node1 (1) listens on',
    `${READD_ADVICE} raft config add node1`,
    'node1 has stopped',
  ];
  const node = { ...requirePresent(DOWN, 'a stopped node'), reason: '' };
  const [, reason] = renderNodeDetail(
    node,
    HEALTHY,
    80,
    output.map((text) => withLocalTime(`2026-05-12T14:03:00.000Z info ${text}`)),
  );
  expect(reason?.[0]?.text).toBe('It exited because it was removed from the cluster.');
});

it('keeps selected damage red, and shows a command that can be pasted', async () => {
  const path = fixturePath('damaged-log/bitflip-command.log');
  const screen = await Inspected.open(path, { columns: 80, rows: 24 }, 'my node.log');
  await screen.press('e');
  expect(screen.lines.flat().find(({ text }) => text.includes('!!'))?.style).toBe('alarm');
  expect(screen.frame).toContain("raft log verify 'my node.log'");
  screen.close();
});

it('does not say that a leader refuses the writes that it only cannot commit', () => {
  const [headline] = renderWriteStatus({ ...HEALTHY, canWrite: false, writes: 'refused' });
  expect(headline?.text).toMatch(/^Writes are not possible: node\d cannot commit them\.$/);
});
