import { requireSameCluster } from '../source/cluster-id.ts';
import type { NamedLog } from '../source/log-cursor.ts';
import { createLogProgress, type OnProgress } from '../source/progress.ts';
import { Donor } from './donor.ts';
import { planRepair, type RepairPlan } from './plan.ts';
import type { LogSurvey } from './survey.ts';

/**
 * Plans the repair with each of `logs` as the donor, and returns the first one that restores the most entries, if any
 * allows a repair. Commit indexes cannot decide this: a log may be damaged at the same entries, or compacted past them.
 */
export async function findDonor(
  survey: LogSurvey,
  logs: readonly NamedLog[],
  onProgress: OnProgress,
): Promise<NamedLog | undefined> {
  let best: { log: NamedLog; lastIndex: bigint } | undefined;
  for (const log of logs) {
    // An unusable log must not hide the others. A running node may also delete a segment at any time.
    const plan = await planRepairFrom(survey, log, onProgress).catch(() => undefined);
    if (plan?.verdict !== 'repairable') continue;
    if (plan.abstainThrough === undefined) return log;
    if (best === undefined || plan.lastIndex > best.lastIndex) best = { log, lastIndex: plan.lastIndex };
  }
  return best?.log;
}

async function planRepairFrom(survey: LogSurvey, log: NamedLog, onProgress: OnProgress): Promise<RepairPlan> {
  await requireSameCluster(survey.location, log.location);
  await using donor = await Donor.open({ ...log, progress: await createLogProgress(log.location, onProgress) });
  return await planRepair(survey, donor);
}
