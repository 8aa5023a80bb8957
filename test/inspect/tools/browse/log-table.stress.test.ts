import { readFile, rm, truncate } from 'node:fs/promises';
import { join } from 'node:path';
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { createLogTable } from '../../../../src/cli/log/log-table.ts';
import type { NamedLog } from '../../../../src/inspect/log/log-cursor.ts';
import { locateAnyLog } from '../../../../src/inspect/open/locate-any.ts';
import type { LogTable } from '../../../../src/inspect/tools/browse/log-table.ts';
import { type DiffEntry, diffLogs } from '../../../../src/inspect/tools/report/diff.ts';
import { examineLog } from '../../../../src/inspect/tools/report/recovery-source.ts';
import { fixturePath } from '../../../logfmt/logs.ts';
import { type Contents, writeNode } from '../../../support/node-files.ts';
import { unpackFixture } from '../../../support/unpack-fixture.ts';
import { segmentName, TempDir } from '../../temp-dir.ts';

const rarely = <Value>(value: fc.Arbitrary<Value>) => fc.oneof({ arbitrary: fc.constant(undefined), weight: 5 }, value);

/** A node copies a part of an earlier node's log, and then leads for a term. Now and then, something goes wrong. */
const anyNode = fc.record({
  source: fc.nat(),
  dropped: fc.nat(4),
  appended: fc.nat(6),
  uncommitted: fc.nat(12),
  reusedTerm: rarely(fc.constant(true)),
  compacted: rarely(fc.nat()),
  damaged: rarely(fc.nat()),
  tornBytes: rarely(fc.integer({ min: 1, max: 9 })),
});

type Node = typeof anyNode extends fc.Arbitrary<infer Value> ? Value : never;

async function writeNodes(dir: TempDir, nodes: readonly Node[]): Promise<readonly string[]> {
  const histories: Contents[] = [Array.from({ length: 8 }, (_, i) => [1, `put first ${i}`])];
  const paths = [];
  for (const [
    i,
    { source, dropped, appended, uncommitted, reusedTerm, compacted, damaged, tornBytes },
  ] of nodes.entries()) {
    const base = histories[source % histories.length] ?? [];
    const kept = base.slice(0, Math.max(1, base.length - dropped));
    const term = reusedTerm ? (kept.at(-1)?.[0] ?? 1) : i + 2;
    const contents = [...kept, ...Array.from({ length: appended }, (_, n) => [term, `put node${i} ${n}`] as const)];
    histories.push(contents);
    const committed = Math.max(0, contents.length - uncommitted);
    const first = 1 + ((compacted ?? 0) % Math.max(1, committed));
    const options = { committed, first, damaged: damaged && first + (damaged % (contents.length - first + 1)) };
    const path = await writeNode(dir, `node${i}`, contents, { ...options, damaged: options.damaged || undefined });
    const segment = join(path, segmentName(first));
    if (tornBytes !== undefined) await truncate(segment, (await readFile(segment)).length - tornBytes);
    paths.push(path);
  }
  return paths;
}

async function locate(paths: readonly string[]): Promise<readonly NamedLog[]> {
  return await Promise.all(
    paths.map(async (name) => ({ name, location: await locateAnyLog(name), writerStatus: 'none' as const })),
  );
}

/** Returns the verdicts that were compared. */
async function expectVerdictsOfDiff(table: LogTable, paths: readonly string[]): Promise<readonly string[]> {
  const entries: DiffEntry[] = [];
  const comparison = diffLogs(await Promise.all((await locate(paths)).map((log) => examineLog(log))));
  let step = await comparison.next();
  for (; step.done !== true; step = await comparison.next()) entries.push(step.value);
  const { logs, ranges, divergeAt } = step.value;
  await table.update();
  const rows = Array.from({ length: table.rows.rowCount }, (_, row) => table.rows.at(row)).filter(
    ({ versions }) => versions.length > 0,
  );
  const diverged = rows.filter(({ index }) => divergeAt !== null && index >= BigInt(divergeAt));
  const isCommitted = (index: string, holders: readonly string[]) =>
    ranges.some(
      ({ from, committedThrough, logs }) =>
        `${logs}` === `${holders}` && BigInt(from) <= BigInt(index) && BigInt(index) <= BigInt(committedThrough ?? 0),
    );

  expect(
    diverged.map(({ index, isContradictory, versions }) => [
      `${index}`,
      isContradictory,
      versions
        .map(({ term, columns, verdict }) => `${term} ${columns.map((i) => paths[i])} ${verdict === 'committed'}`)
        .sort(),
    ]),
  ).toEqual(
    entries.map(({ index, isConflict, versions }) => [
      index,
      isConflict,
      versions.map(({ term, logs }) => `${term} ${logs} ${isCommitted(index, logs)}`).sort(),
    ]),
  );
  expect(rows.filter(({ versions }) => versions.length > 1)).toEqual(
    diverged.filter(({ versions }) => versions.length > 1),
  );
  expect(
    table.rows.logs.map(({ committedThrough, standing = 'unknown', deposed = null }, i) => [
      `${committedThrough}`,
      standing,
      deposed,
      rows.filter(({ cells }) => typeof cells[i] === 'number').length,
    ]),
  ).toEqual(
    logs.map(({ committedThrough, standing, deposed, entries }) => [committedThrough, standing, deposed, entries]),
  );
  return rows.flatMap((row) => [
    ...row.versions.map(({ verdict }) => verdict),
    ...row.cells.filter((cell) => typeof cell === 'string'),
    ...(row.isContradictory ? ['contradictory'] : []),
  ]);
}

it('has the committed and conflicting entries of log diff, on 200 seeded sets of logs', {
  timeout: 600_000,
}, async () => {
  const seen = new Set<string>();
  for (const nodes of await fc.sample(fc.array(anyNode, { minLength: 2, maxLength: 7 }), { seed: 1, numRuns: 200 })) {
    await using dir = await TempDir.make();
    const paths = await writeNodes(dir, nodes);
    for (const each of await expectVerdictsOfDiff(await createLogTable(await locate(paths)), paths)) seen.add(each);
  }
  expect([...seen].sort().join(' ')).toBe(
    'committed compacted contradictory damaged deposed missing newest replaced unknown',
  );
});

it('keeps the verdicts of log diff while the logs grow, replace entries and are compacted', async () => {
  await using dir = await TempDir.make();
  const logs = [[1], [1], [1]];
  const firstIndexes = [1, 1, 1];
  const write = (i: number, committed: number) =>
    writeNode(
      dir,
      `node${i}`,
      (logs[i] ?? []).map((term, n) => [term, `put k ${n}.${term}`]),
      { committed, first: firstIndexes[i] ?? 1 },
    );
  const paths = await Promise.all(logs.map((_, i) => write(i, 0)));
  const table = await createLogTable(await locate(paths));
  const steps = await fc.sample(fc.tuple(fc.nat(2), fc.nat(2), fc.nat(5), fc.nat(8)), { seed: 1, numRuns: 100 });
  for (const [step, [node, other, action, lag]] of steps.entries()) {
    const own = logs[node] ?? [];
    if (action === 0 && own.length > (firstIndexes[node] ?? 1)) {
      await rm(join(paths[node] ?? '', segmentName(firstIndexes[node] ?? 1)));
      firstIndexes[node] = (firstIndexes[node] ?? 1) + 1;
    } else if (action < 3 && (logs[other]?.length ?? 0) >= (firstIndexes[node] ?? 1))
      logs[node] = [...(logs[other] ?? [])];
    else own.push(step + 2, step + 2);
    await write(node, Math.max(0, (logs[node]?.length ?? 0) - lag));
    await expectVerdictsOfDiff(table, paths);
  }
});

it.each([
  ['etcd/overwritten/m1', 'etcd/overwritten/m3'],
  ['etcd/lagging/m1', 'etcd/lagging/m3'],
  ['etcd/deposed', 'etcd/other'],
])('has the verdicts of log diff on %s and %s', async (...names) => {
  const paths = names.map((name) => fixturePath(name));
  expect(await expectVerdictsOfDiff(await createLogTable(await locate(paths)), paths)).toContain('committed');
});

it.each([
  ['nomad-diverged/n1', 'nomad-diverged/n3', 'nomad-diverged/n1-snapshot-only'],
  ['consul-split/newest', 'consul-split/behind', 'consul-split/recovered'],
])('has the verdicts of log diff on %s and the other servers', async (...names) => {
  await using dir = await TempDir.make();
  unpackFixture('hashicorp-servers.tar.br', dir.path);
  const paths = names.map((name) => join(dir.path, name));
  expect(await expectVerdictsOfDiff(await createLogTable(await locate(paths)), paths)).toContain('missing');
});
