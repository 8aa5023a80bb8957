import { describe, expect, it } from 'vitest';
import { createInspectorState } from '../../../src/cli/tui/inspector/inspector-state.ts';
import { readScreenContent } from '../../../src/cli/tui/inspector/screen-content.ts';
import { toPlainText } from '../../../src/cli/tui/screen/line.ts';
import { LogIndexer } from '../../../src/inspect/log/index/log-indexer.ts';
import { locateLog } from '../../../src/inspect/log/locate.ts';
import { encodeFrames } from '../../../src/logfmt/frame.ts';
import { entriesOf } from '../../inspect/entries.ts';
import { TempDir } from '../../inspect/temp-dir.ts';
import { Inspected } from './inspected.ts';

async function inspected(dir: TempDir, text: string, columns: number): Promise<Inspected> {
  const path = await dir.write('a.log', encodeFrames(entriesOf([[1, { session: 1, sequence: 1, text }]])));
  return Inspected.open(path, { columns, rows: 24 });
}

describe('the list', () => {
  it('has more than half of 120 columns for the commands', async () => {
    await using dir = await TempDir.make();
    const screen = await inspected(dir, `put k ${'v'.repeat(200)}`, 120);
    const [, heading = '', row = ''] = screen.frame.split('\n');
    expect(heading).toMatch(/ entry +│$/);
    expect(heading.indexOf('entry')).toBeLessThan(60);
    expect(row).toHaveLength(120);
    screen.close();
  });

  it('shows long commands to their end, half a screen at a time', async () => {
    await using dir = await TempDir.make();
    const screen = await inspected(dir, `put k ${'a'.repeat(1000)}END`, 80);
    await screen.press('<right>');
    expect(screen.frame).toContain('entry from column 39 (←)');
    await screen.press('<right>'.repeat(50));
    expect(screen.frame).toMatch(/a+END" /);
    await screen.press('<left>'.repeat(50));
    expect(screen.frame).toContain('put "k" = "aaa');
    screen.close();
  });
});

it('the detail has JSON indented, unless the user wants the bytes', async () => {
  await using dir = await TempDir.make();
  const screen = await inspected(dir, JSON.stringify({ op: 'put', key: 'k', value: '{"a":{"b":1}}' }), 160);
  expect(screen.lines.map(toPlainText).join('\n')).toMatch(/^k:\n\{\n {2}"a": \{\n {4}"b": 1\n/m);
  await screen.press('x');
  expect(screen.frame).toMatch(/│ 00000000 {2}/);
  await screen.press('x');
  expect(screen.frame).toMatch(/│ k: /);
  screen.close();
});

it('large entries are not decoded again after a key, unless the list needs more of them', async () => {
  await using dir = await TempDir.make();
  const command = { session: 1, sequence: 1, text: `put k ${'v'.repeat(300_000)}` };
  const indexer = new LogIndexer(await locateLog(await dir.write('a.log', encodeFrames(entriesOf([[1, command]])))));
  await indexer.update();
  const state = createInspectorState({ columns: 120, rows: 40 });
  const first = await readScreenContent(state, indexer.rows);
  const second = await readScreenContent(state, indexer.rows, first);
  expect(second.bytes).toBe(first.bytes);
  expect(second.rowContents[0]).toBe(first.rowContents[0]);
  const scrolled = await readScreenContent({ ...state, commandScrollColumns: 60 }, indexer.rows, first);
  expect(scrolled.rowContents).toMatchObject([{ preview: expect.stringMatching(/^.{460}$/) }]);
});
