import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { findLog } from '../../../../src/cli/log/find-log.ts';
import { openLogTable } from '../../../../src/cli/log/log-table.ts';
import { readDescribedRows } from '../../../../src/cli/tui/inspector/table/table-lines.ts';
import { createLogSource } from '../../../../src/inspect/log/create-source.ts';
import { SecretMasker } from '../../../../src/inspect/log/entry/secrets.ts';
import { LogIndexer } from '../../../../src/inspect/log/index/log-indexer.ts';
import { readRowContents } from '../../../../src/inspect/log/index/row-content.ts';
import { locateLog } from '../../../../src/inspect/log/locate.ts';
import { KeyHistoryLoader } from '../../../../src/inspect/tools/history/key-history-loader.ts';
import { EXCERPT_BYTES_MAX } from '../../../../src/lib/limits.ts';
import { createPrng, nextUint32 } from '../../../../src/lib/prng.ts';
import { FRAME_FIELD_OFFSETS } from '../../../../src/logfmt/frame.ts';
import { createCluster } from '../../../../src/operate/local/cluster-file.ts';
import { encodeClusterFile } from '../../../../src/operate/local/cluster-format.ts';
import { segmentName } from '../../../inspect/temp-dir.ts';
import { writeNode } from '../../../support/node-files.ts';
import { temporaryDirectory } from '../../../support/temporary-directory.ts';
import { createChangingNode } from './changing-node.ts';
import { expectSameAsNew, openView } from './compare-views.ts';

const EVENTS = [
  ['append'],
  ['commit'],
  ['addSegment'],
  ['truncate'],
  ['snapshot'],
  ['compact'],
  ['installSnapshot'],
  ['loseSnapshot', 'snapshot'],
  ['damage', 'repairInPlace'],
  ['damage', 'repairByRename'],
  ['rejoin'],
  ['addNode'],
] as const;

it.each([1, 3])('open views show what new ones show after random events (seed %i)', async (seed) => {
  const cluster = await createCluster(temporaryDirectory(), { machine: 'kv', ports: [1, 2, 3] });
  const { dir } = cluster;
  const listNodes = (count: number) =>
    writeFileSync(join(dir, 'cluster.json'), encodeClusterFile({ ...cluster, nodes: cluster.nodes.slice(0, count) }));
  listNodes(2);
  const directory = join(dir, 'node1');
  createChangingNode(join(dir, 'node2'), seed).append();
  const changes = {
    ...createChangingNode(directory, seed),
    addNode() {
      createChangingNode(join(dir, 'node3'), seed);
      listNodes(3);
    },
  };
  const openTable = () => openLogTable([], { dir, note() {}, requireLog: (name) => findLog(name, dir, () => {}) });
  const table = await openTable();
  const readTable = async (each: typeof table) => {
    await each.update();
    const rows = await readDescribedRows(each, 0, each.rows.rowCount, new SecretMasker(true));
    return { rows, commitIndex: each.rows.commitIndex, standings: each.rows.logs.map(({ standing }) => standing) };
  };
  await readTable(table);
  const view = await openView(directory);
  const prng = createPrng(seed);
  const events = EVENTS.map((names) => ({ names, rank: nextUint32(prng) }))
    .sort((a, b) => a.rank - b.rank)
    .flatMap(({ names }) => names);
  for (const [i, event] of events.entries()) {
    const label = events.slice(0, i + 1).join(', ');
    await changes[event]();
    await expectSameAsNew(view, directory, label);
    await table.update();
    await table.checkRows(0, table.rows.rowCount);
    expect(await readTable(table), label).toEqual(await readTable(await openTable()));
  }
  expect(table.columns).toHaveLength(3);
});

it('notices a damaged size in a long file', async () => {
  const contents = ['a', 'b'.repeat(EXCERPT_BYTES_MAX), 'c', 'd'].map((text) => [1, text] as const);
  const directory = await writeNode({ path: temporaryDirectory() }, 'node', contents, { committed: 4 });
  const indexer = new LogIndexer(await locateLog(directory));
  await indexer.update();
  const path = join(directory, segmentName(1));
  writeFileSync(path, readFileSync(path).with(FRAME_FIELD_OFFSETS.size + 3, 1));
  const rows = [0, 1].map((row) => indexer.rows.getRow(row));
  expect((await readRowContents(rows, new SecretMasker(true))).map(({ type }) => type)).toEqual(['changed', 'entry']);
});

it('calls an effect unknown if the replay ends before the entry', async () => {
  const directory = temporaryDirectory();
  createChangingNode(directory, 1);
  const source = createLogSource(await locateLog(directory));
  const loader = new KeyHistoryLoader(source, { areSecretsMasked: true, onUpdate() {} });
  onTestFinished(() => loader.close());
  await expect
    .poll(() => loader.query({ key: 'a', index: 4n }), { timeout: 10_000 })
    .toEqual({ type: 'unavailable', reason: 'Unknown, because the replay did not reach this entry.' });
});

it.each([
  ['an idle', 0],
  ['a growing', 3],
])('stops indexing %s log again for a row that stays unreadable', async (kind, expected) => {
  const directory = temporaryDirectory();
  const node = createChangingNode(directory, 1);
  const indexer = new LogIndexer(await locateLog(directory));
  await indexer.update();
  let restarts = 0;
  indexer.rows.truncateListeners.add((keptCount) => {
    if (keptCount === 0 && indexer.rows.rowCount > 0) restarts++;
  });
  for (let i = 0; i < 10; i++) {
    if (kind === 'a growing') node.append();
    indexer.invalidate();
    await indexer.update();
  }
  expect(restarts).toBe(expected);
});

it('compares the first rows before the logs are indexed', async () => {
  const dir = temporaryDirectory();
  const contents = Array(30).fill([1, 'x'.repeat(200_000)]);
  const names = await Promise.all(
    ['a', 'b'].map((name) => writeNode({ path: dir }, name, contents, { committed: 30 })),
  );
  const table = await openLogTable(names, { dir, note() {}, requireLog: (name) => findLog(name, dir, () => {}) });
  const rowCounts: number[] = [];
  await table.update({ onProgress: async () => void rowCounts.push(table.rows.rowCount) });
  expect(rowCounts[0]).toBeGreaterThan(0);
  expect(rowCounts[0]).toBeLessThan(30);
  expect(table.rows.rowCount).toBe(30);
});
