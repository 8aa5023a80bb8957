import { parquetMetadata } from 'hyparquet';
import { renderDiffEntry } from '../../src/cli/log/diff-lines.ts';
import { findLog } from '../../src/cli/log/find-log.ts';
import { formatInspectRow } from '../../src/cli/log/log-lines.ts';
import { createLogSource } from '../../src/inspect/log/create-source.ts';
import { dumpLog, inspectLog } from '../../src/inspect/log/entry/output-rows.ts';
import { Selection } from '../../src/inspect/log/entry/selection.ts';
import type { NamedLog } from '../../src/inspect/log/log-cursor.ts';
import { createLogProgress } from '../../src/inspect/log/progress.ts';
import { Replay, replayLog } from '../../src/inspect/log/replay/replay.ts';
import { verifyLog } from '../../src/inspect/log/verify.ts';
import { bisectLog, compileBisectCondition } from '../../src/inspect/tools/history/bisect.ts';
import { applyRepair } from '../../src/inspect/tools/repair/apply.ts';
import { Donor } from '../../src/inspect/tools/repair/donor.ts';
import { planRepair, type RepairPlan } from '../../src/inspect/tools/repair/plan.ts';
import { locateRepairedLog, readLostRows, toPlanReport } from '../../src/inspect/tools/repair/report.ts';
import { surveyLog } from '../../src/inspect/tools/repair/survey.ts';
import { type DiffEntry, diffLogs } from '../../src/inspect/tools/report/diff.ts';
import { type ExportCounters, exportAsText, exportPeterbourgonLog } from '../../src/inspect/tools/report/export.ts';
import { exportParquet } from '../../src/inspect/tools/report/export-parquet.ts';
import { computeLogStats } from '../../src/inspect/tools/report/stats.ts';
import { assert } from '../../src/lib/assert.ts';
import { concatBytes } from '../../src/lib/bytes.ts';
import { RaftError, type RaftErrorCode } from '../../src/lib/errors.ts';
import { renderDiffSummary, renderLogStats, renderRepairPlan, renderVerifyReport } from '../support/piped.ts';
import { checkOneHistory, goodFrames } from './one-history.ts';
import { collect } from './temp-dir.ts';

/** With what a tool may answer whatever stands in a log. */
const ANSWERS: readonly RaftErrorCode[] = ['damaged', 'unsupported'];

const SELECTION = await Selection.create({ where: 'key != "" || size > 3', grep: '.' });
const WHEN = await compileBisectCondition('size(state) > 1');

/** Two logs on disk, and what is known of the first. */
export interface LogPair {
  readonly first: string;
  readonly second: string;
  readonly isNamedTruly: boolean;
}

/**
 * Does everything with two logs that the log commands do, and compares what they say of the same. The first is
 * repaired.
 */
export async function tryAllTools({ first, second, isNamedTruly }: LogPair): Promise<void> {
  const [log, other] = [await find(first), await find(second)];
  // A directory without a segment is no log, or has lost it.
  if (log === undefined || other === undefined) return;
  const { entries, isWhole } = await lookAt(log);
  await exportAs(log, entries);
  await answered(() => compare(log, other));
  await answered(() => collect(replayLog(log.location, new Replay(), log)));
  await answered(() => bisectLog(createLogSource(log.location), WHEN, log));
  for (const donor of [undefined, other]) await answered(() => planFor(log, donor));
  const [before, donor] = [await goodFrames(log.location), await goodFrames(other.location)];
  await answered(async () => {
    const plan = await repair(log, other);
    assert(!isWhole || plan.verdict === 'whole', `verify finds it whole, and a repair ${plan.verdict}`);
    if (plan.verdict !== 'repairable') return;
    if (isNamedTruly) await checkRepaired(log);
    const after = await goodFrames(await locateRepairedLog(log.location));
    checkOneHistory(plan, { before, donor, after });
  });
}

async function find(path: string): Promise<NamedLog | undefined> {
  try {
    return { name: path, ...(await findLog(path, undefined, () => {})) };
  } catch (error) {
    if (error instanceof RaftError && ['no-such-file', 'damaged'].includes(error.code)) return undefined;
    throw error;
  }
}

async function answered(use: () => Promise<unknown>): Promise<void> {
  try {
    await use();
  } catch (error) {
    if (!(error instanceof RaftError && ANSWERS.includes(error.code))) throw error;
  }
}

/**
 * Reads the log by every tool that only shows it, and says how many entries it has, and whether a node starts on it.
 */
async function lookAt({
  location,
  writerStatus,
}: NamedLog): Promise<{ readonly entries: number; readonly isWhole: boolean }> {
  let entries = 0;
  let isWhole = true;
  for (const report of await collect(verifyLog(location, { writerStatus }))) {
    renderVerifyReport(report);
    entries += report.entries;
    isWhole &&= report.ok;
  }
  const progress = await createLogProgress(location, () => {});
  const options = { writerStatus, progress };
  const rows = await collect(inspectLog(location, options));
  for (const row of rows) formatInspectRow(row);
  const stats = await computeLogStats(location, options);
  renderLogStats(stats);
  const dumped = JSON.stringify(await collect(dumpLog(location, options)));
  assert(dumped.length >= 2 * rows.length, 'a dump has a line for each row');
  await collect(inspectLog(location, { ...options, selection: SELECTION }));
  const shown = rows.filter(({ type }) => type === 'entry').length;
  assert(shown === entries && stats.entries === entries, `verify ${entries}, inspect ${shown} entries`);
  return { entries, isWhole };
}

/** Every format has the same entries. */
async function exportAs({ location, writerStatus }: NamedLog, entries: number): Promise<void> {
  const counts = [noCount(), noCount(), noCount()] as const;
  const options = { writerStatus };
  const ndjson = (await collect(exportAsText(location, 'ndjson', counts[0], options))).join('');
  for (const line of ndjson.split('\n').slice(0, -1)) JSON.parse(line);
  await collect(exportAsText(location, 'csv', counts[1], { ...options, selection: SELECTION }));
  const { buffer } = concatBytes(await collect(exportParquet(location, counts[2], options)));
  assert(buffer instanceof ArrayBuffer, 'bytes of their own');
  const { num_rows } = parquetMetadata(buffer);
  assert(counts[0].entries === entries && Number(num_rows) === entries, `${num_rows} of ${entries} rows`);
  await answered(() => collect(exportPeterbourgonLog(location, 5n, noCount())));
}

async function compare(log: NamedLog, other: NamedLog): Promise<void> {
  const comparison = diffLogs([log, other]);
  let step: IteratorResult<DiffEntry, unknown> = await comparison.next();
  for (; step.done !== true; step = await comparison.next()) renderDiffEntry(step.value);
  renderDiffSummary(await diffOf([other, log]));
}

async function diffOf(logs: readonly NamedLog[]) {
  const comparison = diffLogs(logs);
  for (;;) {
    const { done, value } = await comparison.next();
    if (done === true) return value;
  }
}

async function planFor({ location }: NamedLog, other: NamedLog | undefined): Promise<RepairPlan> {
  await using donor = other === undefined ? undefined : await Donor.open(other);
  const plan = await planRepair(await surveyLog(location), donor);
  renderRepairPlan(toPlanReport(plan), true);
  await collect(readLostRows(plan));
  return plan;
}

async function repair(log: NamedLog, other: NamedLog): Promise<RepairPlan> {
  const plan = await planFor(log, other);
  await using donor = await Donor.open(other);
  await applyRepair(plan, donor);
  return plan;
}

/** What was repaired is good, and is whole to the next plan. */
async function checkRepaired(log: NamedLog): Promise<void> {
  const location = await locateRepairedLog(log.location);
  const reports = await collect(verifyLog(location));
  assert(
    reports.every(({ ok }) => ok),
    `it is still damaged: ${JSON.stringify(reports)}`,
  );
  assert((await planFor({ ...log, location }, undefined)).verdict === 'whole', 'it can be repaired again');
}

function noCount(): ExportCounters {
  return { entries: 0, problems: 0, nonCommands: 0 };
}
