import { rename, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { formatLogTable } from '../../../../src/cli/log/log-table.ts';
import { shortenNames } from '../../../../src/cli/tui/inspector/table/table-lines.ts';
import { describeReplacement } from '../../../../src/cli/tui/inspector/table/table-view.ts';
import { SecretMasker } from '../../../../src/inspect/log/entry/secrets.ts';
import { encodeFrames } from '../../../../src/logfmt/frame.ts';
import { entriesOf, NOOP } from '../../../inspect/entries.ts';
import { collect, segmentName, TempDir } from '../../../inspect/temp-dir.ts';
import { type Contents, type NodeOptions, writeNode } from '../../../support/node-files.ts';
import { expectFrame } from '../expect-frame.ts';
import { openTable, show } from './show-table.ts';

type Nodes = readonly (readonly [terms: string, NodeOptions])[];

/** Each digit is an entry of that term. */
function toContents(terms: string): Contents {
  return [...terms].map((term, i) => [Number(term), term === terms[i - 1] ? `put key${i + 1} term${term}` : NOOP]);
}

const SCENES = {
  'figure-7': [
    ['1114455666', { committed: 9 }],
    ['111445566', { committed: 9 }],
    ['1114', { committed: 4 }],
    ['11144556666', { committed: 9 }],
    ['111445566677', { committed: 9 }],
    ['1114444', { committed: 5 }],
    ['11122233333', { committed: 3 }],
  ],
  compacted: [
    ['11122222', { committed: 8, first: 6 }],
    ['11122222', { committed: 8, first: 3 }],
    ['111222', { committed: 6 }],
  ],
  damaged: [
    ['1112222', { committed: 6 }],
    ['111222', { committed: 6, damaged: 3 }],
    ['11122222', { committed: 8, damaged: 8 }],
  ],
} satisfies Record<string, Nodes>;

function writeNodes(dir: TempDir, nodes: Nodes): Promise<readonly string[]> {
  return Promise.all(nodes.map(([terms, options], i) => writeNode(dir, `node${i + 1}`, toContents(terms), options)));
}

async function print(paths: readonly string[]): Promise<string> {
  return (await collect(formatLogTable(await openTable(paths), new SecretMasker(true)))).join('');
}

describe.each([
  [80, 24],
  [160, 50],
])('logs side by side on %dx%d', (columns, rows) => {
  it.each(Object.entries(SCENES))('look as stored: %s', async (name, nodes) => {
    await using dir = await TempDir.make();
    expectFrame(`${columns}x${rows}-table-${name}`, await show(await writeNodes(dir, nodes), '', columns, rows));
  });
});

it.each([
  ['', 4],
  ['n', 5],
  ['nnN', 5],
  ['Gg', 1],
  [':11<enter>', 11],
  ['gt', 4],
])('selects, after the keys "%s", index %d', async (keys, index) => {
  await using dir = await TempDir.make();
  expect(await show(await writeNodes(dir, SCENES['figure-7']), keys)).toContain(`╭ Entry ${index} `);
});

it('names no winner before a version is committed, and none if the logs contradict each other', async () => {
  await using dir = await TempDir.make();
  const open = await show(
    await writeNodes(dir, [
      ['111', { committed: 2 }],
      ['112', { committed: 2 }],
    ]),
  );
  expect(open).toMatch(
    /term 2 +in the newest log, not known to be committed +in node2.*term 1 +from a deposed leader +in node1/s,
  );
  const broken = await show(
    await writeNodes(dir, [
      ['111', { committed: 3 }],
      ['112', { committed: 3 }],
    ]),
  );
  expect(broken).toMatch(/> +3 .*!1 .*!2 .*Raft rules this out/s);
  expect(open + broken).not.toContain('won');
});

it.each([
  ['compacted', '111', { first: 6 }, /^ +3 +\?1 +~ /m],
  ['damaged', '1111', { damaged: 3 }, /^ +3 +!1 +x /m],
])('marks an uncommitted entry at an index that the other log has %s', async (_, terms, options, row) => {
  await using dir = await TempDir.make();
  const text = await print(
    await writeNodes(dir, [
      [terms, { committed: 2 }],
      ['1122222', { committed: 7, ...options }],
    ]),
  );
  expect(text).toMatch(row);
  expect(text.match(/\?\d/g) ?? []).toHaveLength('first' in options ? 1 : 0);
});

const encode = (terms: string, from: number, to?: number) => encodeFrames(entriesOf(toContents(terms)).slice(from, to));

it.each([
  ['garbage', Buffer.alloc(50, 'garbage')],
  ['repeated entries', encode('111', 1)],
  ['a second history', encode('122', 1)],
])('opens at the entry after %s, although no index is hidden', async (_, inserted) => {
  await using dir = await TempDir.make();
  const node = ['11122', { committed: 5 }] as const;
  const paths = await writeNodes(dir, [node, node]);
  await writeFile(join(dir.path, 'node2', segmentName(1)), [encode('11122', 0, 3), inserted, encode('11122', 3)]);
  expect(await show(paths)).toMatch(/first damage at index 4.*> +4 +2 +\[ 2x\].*follows damage in node2/s);
  expect((await print(paths)).match(/^.*\dx/gm)).toEqual([expect.stringMatching(/^ +4 +2 +2x$/)]);
});

it('keeps comparing the other logs while one is gone', async () => {
  await using dir = await TempDir.make();
  const node = ['11', { committed: 2 }] as const;
  const table = await openTable(await writeNodes(dir, [node, node]));
  const listCells = () => Array.from({ length: table.rows.rowCount }, (_, row) => table.rows.at(row).cells.join());
  await table.update();
  await rename(join(dir.path, 'node2'), join(dir.path, 'moved'));
  for (const terms of ['111', '1111']) {
    await writeNodes(dir, [[terms, { committed: 2 }]]);
    expect(await table.update()).toBe(true);
    expect(listCells()).toEqual([...terms].map((_, row) => `${row},missing`));
  }
  expect(await table.update()).toBe(false);
  await expect(collect(formatLogTable(table, new SecretMasker(true)))).rejects.toThrow('node2');
  await rename(join(dir.path, 'moved'), join(dir.path, 'node2'));
  await table.update();
  expect([table.failure, listCells()]).toEqual([undefined, ['0,0', '1,1', '2,missing', '3,missing']]);
});

it('scrolls to the selected log if there are too many for the screen', async () => {
  await using dir = await TempDir.make();
  const paths = await writeNodes(
    dir,
    Array.from({ length: 9 }, () => ['11', { committed: 2 }]),
  );
  expect(await show(paths, '<right>'.repeat(9), 50, 12)).toMatch(/index +node7 node8 node9 +entry/);
});

it('prints the table without a terminal', async () => {
  await using dir = await TempDir.make();
  expectFrame('table-printed', (await print(await writeNodes(dir, SCENES['figure-7']))).trimEnd());
});

it.each([
  [['raft-data/node1', 'raft-data/node2'], 'node1 node2'],
  [['/a/m1/member/wal', '/a/m2/member/wal/'], 'm1 m2'],
  [['node1', 'node1/log'], 'node1 node1/log'],
])('shortens the names %j', (paths, names) => {
  expect(shortenNames(paths).join(' ')).toBe(names);
});

it('does not call logs free of conflicts if they have no entry in common', async () => {
  await using dir = await TempDir.make();
  const paths = await writeNodes(dir, [
    ['111', { committed: 3 }],
    ['11122222', { committed: 8, first: 7 }],
  ]);
  expect(await show(paths)).toContain('no log has index 4 to 6');
});

it('draws no conclusion from a log while it is unknown', async () => {
  await using dir = await TempDir.make();
  const table = await openTable(
    await writeNodes(dir, [
      ['12', { committed: 2 }],
      ['11', { committed: 1 }],
    ]),
  );
  const update = async (unknownReason?: string) => {
    for (const column of table.columns.slice(1)) column.unknownReason = unknownReason;
    await table.update();
    return table.rows;
  };
  const [before, during, after] = [await update(), await update('It is down.'), await update()];
  expect(during.at(1).cells).toEqual([1, 'unknown']);
  expect(during.logs[1]).toMatchObject({ standing: 'unknown', committedThrough: 0n });
  expect(describeReplacement(before, during, ['node1', 'node2'])).toBeUndefined();
  expect(after.runs).toEqual(before.runs);
});
