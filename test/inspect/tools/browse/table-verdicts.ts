import { expect } from 'vitest';
import type { NamedLog } from '../../../../src/inspect/log/log-cursor.ts';
import { locateAnyLog } from '../../../../src/inspect/open/locate-any.ts';
import type { LogTable } from '../../../../src/inspect/tools/browse/log-table.ts';
import { type DiffEntry, diffLogs } from '../../../../src/inspect/tools/report/diff.ts';
import { examineLog } from '../../../../src/inspect/tools/report/recovery-source.ts';

export async function locate(paths: readonly string[]): Promise<readonly NamedLog[]> {
  return await Promise.all(
    paths.map(async (name) => ({ name, location: await locateAnyLog(name), writerStatus: 'none' as const })),
  );
}

/** Returns the verdicts that were compared. */
export async function expectVerdictsOfDiff(table: LogTable, paths: readonly string[]): Promise<readonly string[]> {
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
