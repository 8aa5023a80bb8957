import { expect, it } from 'vitest';
import { renderClusterEvents, renderWriteStatus } from '../../../src/cli/tui/top/health-lines.ts';
import { renderNodeTable } from '../../../src/cli/tui/top/node-table.ts';
import { fixturePath } from '../../logfmt/logs.ts';
import { Inspected } from './inspected.ts';
import { HEALTHY, MAJORITY_LOST } from './overviews.ts';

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
] as const)('shows the event %o as %s, whatever its message', (kind, style) => {
  const [spans] = renderClusterEvents([{ atMs: 0, node: 'node1', message: 'text', ...kind }], { atMs: 0 });
  expect(spans?.at(-1)).toEqual({ text: 'text', style });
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
