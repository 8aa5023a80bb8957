import { readFile, rm, truncate } from 'node:fs/promises';
import { join } from 'node:path';
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { createLogTable } from '../../../../src/cli/log/log-table.ts';
import { type Contents, writeNode } from '../../../support/node-files.ts';
import { segmentName, TempDir } from '../../temp-dir.ts';
import { expectVerdictsOfDiff, locate } from './table-verdicts.ts';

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
