// Examines the servers of a cluster that has lost a majority, and lets their system plan the recovery.

import { requirePresent } from '../../../lib/assert.ts';
import { maxBigInt } from '../../../lib/math.ts';
import { createLogSource } from '../../log/create-source.ts';
import { listLogArguments } from '../../log/locate.ts';
import type { NamedLog } from '../../log/log-cursor.ts';
import type { ServerExamination } from '../../log/log-source.ts';
import type { OnProgress } from '../../log/progress.ts';
import type { Candidate, PlanRecovery, RecoveryChoice } from '../../model/recovery.ts';
import { loadForeignFor } from '../../open/foreign-files.ts';
import type { DiffSummary } from './diff.ts';

export type ExaminedLog = NamedLog & ServerExamination;

export async function examineLog(log: NamedLog, onProgress: OnProgress = () => {}): Promise<ExaminedLog> {
  return {
    ...log,
    ...(await createLogSource(log.location).examineServer({ writerStatus: log.writerStatus, onProgress })),
  };
}

/** Errors: `configuration`. */
export async function chooseRecoverySource(
  logs: readonly ExaminedLog[],
  summary: DiffSummary,
  directoriesWithoutLog: readonly string[] = [],
): Promise<RecoveryChoice> {
  const planRecovery = logs[0]?.planRecovery ?? (await findPlannerWithoutLog(directoriesWithoutLog));
  if (planRecovery === undefined || !canRankServers(logs, summary))
    return { best: undefined, damagedServers: [], newerServers: [] };
  const candidates = logs.map((log, logNumber) => toCandidate(log, summary, logNumber));
  return await planRecovery(candidates, directoriesWithoutLog);
}

/** Returns undefined unless one of the directories has a database from which its system can recover. */
export async function findPlannerWithoutLog(directories: readonly string[]): Promise<PlanRecovery | undefined> {
  const cases = await Promise.all(
    directories.map(async (path) => (await loadForeignFor(path))?.findMissingLogCase(path)),
  );
  return cases.flatMap((each) => each?.planRecovery ?? [])[0];
}

/** False if the logs conflict or may have split, or if one of them allows no plan. */
function canRankServers(logs: readonly ExaminedLog[], summary: DiffSummary): boolean {
  if (logs.some(({ planRecovery }) => planRecovery === undefined)) return false;
  if (summary.newest.length > 0 || logs.length === 0) return true;
  return summary.logs.every(({ last }) => last === null) && logs.some(({ outcome }) => outcome?.recorded);
}

function toCandidate(log: ExaminedLog, { logs }: DiffSummary, logNumber: number): Candidate {
  const summary = requirePresent(logs[logNumber], 'the summary of a log');
  const { isDamaged, committedThrough, standing, endsInDamage, problems } = summary;
  const { index, term } = summary.newerState ?? { index: summary.last, term: summary.lastTerm };
  const lastPosition = index === null || term === null ? undefined : { index: BigInt(index), term: BigInt(term) };
  const commitIndex = maxBigInt(BigInt(committedThrough), log.outcome?.recorded?.appliedIndex ?? 0n);
  const hasTornTail = problems > 0 && !isDamaged;
  const logExtent = endsInDamage || hasTornTail ? 'partial' : 'complete';
  const hasData = lastPosition !== undefined || commitIndex > 0n;
  const canRunAlone = log.outcome?.asOnlyMember !== undefined || log.outcome?.isDataUsable === true;
  const isUsable = !isDamaged && hasData && (log.outcome?.ok !== false || canRunAlone);
  return {
    ...log.outcome,
    name: log.name,
    logArguments: listLogArguments({ ...log.location, path: log.name }),
    memberId: log.outcome?.summary?.metadata.member,
    lastPosition,
    commitIndex,
    standing,
    logExtent: lastPosition ? logExtent : 'none',
    isLogDamaged: isDamaged,
    isUsable,
    survivor: log.survivor,
  };
}
