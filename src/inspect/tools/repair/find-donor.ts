import { requireSameCluster } from '../../log/cluster-id.ts';
import type { NamedLog } from '../../log/log-cursor.ts';
import { createLogProgress, type OnProgress } from '../../log/progress.ts';
import { Donor } from './donor.ts';
import { planRepair, type RepairPlan } from './plan.ts';
import type { LogSurvey } from './survey.ts';

/**
 * Plans the repair with each of `logs` as the donor, and returns the first one that keeps the most entries, if any does
 * better than `current`. Commit indexes cannot decide this: a log may be damaged at the same entries, or compacted.
 */
export async function findBetterDonor(
  current: RepairPlan,
  logs: readonly NamedLog[],
  onProgress: OnProgress,
): Promise<NamedLog | undefined> {
  let bestPlan = current;
  let bestLog: NamedLog | undefined;
  for (const log of logs) {
    // An unusable log must not hide the others. A running node may also delete a segment at any time.
    const plan = await planRepairFrom(current.survey, log, onProgress).catch(() => undefined);
    if (plan?.verdict !== 'repairable') continue;
    if (plan.abstainThrough === undefined) return log;
    if (bestPlan.verdict === 'refused' || plan.lastIndex > bestPlan.lastIndex) [bestPlan, bestLog] = [plan, log];
  }
  return bestLog;
}

async function planRepairFrom(survey: LogSurvey, log: NamedLog, onProgress: OnProgress): Promise<RepairPlan> {
  await requireSameCluster(survey.location, log.location);
  await using donor = await Donor.open({ ...log, progress: await createLogProgress(log.location, onProgress) });
  return await planRepair(survey, donor);
}
