import { describe, expect, it } from 'vitest';
import { encodeFrames } from '../../../../src/logfmt/frame.ts';
import { type Content, entriesOf } from '../../../inspect/entries.ts';
import { TempDir } from '../../../inspect/temp-dir.ts';
import { fixturePath } from '../../../logfmt/logs.ts';
import { Inspected } from '../inspected.ts';
import { showFile } from './show-file.ts';

async function show(entries: readonly (readonly [number, Content])[], keys: string, rows?: number): Promise<string> {
  await using dir = await TempDir.make();
  return await showFile(await dir.write('log', encodeFrames(entriesOf(entries))), keys, rows);
}

it('shows the members at the selected entry, and its bytes only after x', async () => {
  const entries = [
    [1, { voters: ['1', '2'] }],
    [1, 'put a b'],
    [1, { voters: ['1', '2', '3'] }],
  ] as const;
  const frame = await show(entries, '2G');
  expect(frame).toMatch(/╭ Members ─+ since index 1 /);
  expect(frame).not.toMatch(/Bytes|offset|[0-9a-f]{8}/);
  expect(await show(entries, '2Gx')).toMatch(/╭ Bytes [\s\S]*put a b[\s\S]*╭ Members /);
  expect(frame.match(/│ voter +\d/g)).toHaveLength(2);
});

it('shows the state in the rows that a short entry leaves free', async () => {
  const longValue = JSON.stringify(Array.from({ length: 99 }, (_, i) => i));
  const entries = ['put a 1', 'put b 2', 'put a 3', `put c ${longValue}`].map((text) => [1, text] as const);
  expect(await show(entries, 'j')).toMatch(/╭ State after index 2: 2 keys [\s\S]*│ {3}a = 1 [\s\S]*│ \* b = 2 /);
  expect(await show(entries, 'G')).not.toContain('╭ State');
});

it('replays no long log without being asked', async () => {
  const entries = Array.from({ length: 100 }, (_, i) => [1, `put a ${'b'.repeat(i < 2 ? 1 : 100_000)}`] as const);
  expect(await show(entries.slice(0, 80), 'j')).toContain('╭ State');
  expect(await show(entries, 'j')).not.toContain('╭ State');
});

it('shows no empty state for the log of another machine', async () => {
  expect(
    await show(
      [
        [1, { voters: ['1'] }],
        [1, 'incr 5'],
      ],
      '',
    ),
  ).not.toContain('╭ State');
});

it('shows no state after damage, and no message in its place', async () => {
  await using dir = await TempDir.make();
  const frames = encodeFrames(entriesOf([1, 2, 3].map((i) => [1, `put a ${i}`])));
  const path = await dir.write('log', frames.fill(0xff, frames.length / 3, frames.length / 3 + 4));
  expect(await showFile(path, 'g')).toContain('╭ State after index 1');
  expect(await showFile(path, 'G')).not.toMatch(/╭ (No state|State)/);
});

it('aligns keys and values, by their width on the screen, and keeps what a search matches', async () => {
  const commands = ['put a 1', 'delete a', 'put 日本 2', `put ${'k'.repeat(40)} 3`];
  await using dir = await TempDir.make();
  const path = await dir.write('log', encodeFrames(entriesOf(commands.map((text) => [1, text]))));
  const inspector = await Inspected.open(path, { columns: 160, rows: 50 });
  using _ = { [Symbol.dispose]: () => inspector.close() };
  await inspector.press('/t "a" = "1<enter>');
  const rows = ['put    "a"      = "1"', 'delete "a"', 'put    "日本"   = "2"', `put    "${'k'.repeat(40)}" = "3"`];
  for (const row of rows) expect(inspector.frame).toContain(`1  ${row}`);
  const matched = inspector.lines[1]?.filter(({ style }) => style === 'match').map(({ text }) => text);
  expect(matched?.join('')).toBe('t    "a"      = "1');
});

it('scrolls bytes that do not fit a panel of their own', async () => {
  const frame = await show([[1, `put a ${JSON.stringify(Array.from({ length: 199 }, (_, i) => i))}`]], 'x');
  expect(frame).toContain('J K scroll');
  expect(frame).toMatch(/││ put "a" = \[0,1,2,.*…/);
  expect(frame).not.toContain('╭ Bytes');
});

it.each([16, 50])('keeps the selected term in view on %d rows', async (rows) => {
  const entries = Array.from({ length: 30 }, (_, i) => [i + 1, 'put a b'] as const);
  for (const term of [1, 15, 30])
    expect(await show(entries, `${term}G`, rows)).toMatch(new RegExp(`> +${term} +${term} +1 +■`));
});

it.each([45, 46, 47, 60])('shows the rows on both sides of a jump to row %d', async (index) => {
  const entries = Array.from({ length: 200 }, (_, i) => [1, `put key${i + 1} v`] as const);
  const frame = await show(entries, `${index}G`);
  for (const neighbour of [index - 1, index + 1]) expect(frame).toContain(`"key${neighbour}"`);
});

it('shows all bytes of damage below what it means', async () => {
  const frame = await showFile(fixturePath('damaged-log/bitflip-command.log'), 'e');
  expect(frame).toMatch(/Entry 202 has a bad checksum\.[\s\S]*effect +Fatal[\s\S]*╭ Bytes ─+ CRC TERM [\s\S]*000046c8/);
});

describe('shows no members', () => {
  const entries = entriesOf([
    [1, { voters: ['1', '2', '3'] }],
    [1, 'put a b'],
    [1, { voters: ['1', '2'] }],
    [1, 'put c d'],
    [1, 'put e f'],
    [1, 'put g h'],
  ]);

  it('if an index occurs twice', async () => {
    await using dir = await TempDir.make();
    const path = await dir.write('log', encodeFrames([...entries, ...entries.slice(1, 2)]));
    expect(await showFile(path, 'gjjj')).not.toContain('╭ Members');
  });

  it('for damage whose preceding entry is filtered out', async () => {
    await using dir = await TempDir.make();
    const offset = encodeFrames(entries.slice(0, 4)).length;
    const path = await dir.write('log', encodeFrames(entries).fill(0xff, offset, offset + 4));
    expect(await showFile(path, 'e')).toMatch(/╭ Members ─+ since index 3 /);
    expect(await showFile(path, '&"a"\rG')).toMatch(/╭ Damage(?![\s\S]*╭ Members)/);
  });
});

it('keeps an index of 12 digits and a term of 6 apart on 80 columns', async () => {
  await using dir = await TempDir.make();
  const path = await dir.write('log', encodeFrames(entriesOf([[654_321, 'put a b']], 123_456_789_012)));
  const inspector = await Inspected.open(path, { columns: 80, rows: 24 });
  using _ = { [Symbol.dispose]: () => inspector.close() };

  expect(inspector.frame).toMatch(/>123456789012 +654321~ put "a" = "b"/);
});
