// The renderers of the commands, with their output as a pipe gets it.

import * as recovery from '../../src/cli/backup/recovery.ts';
import * as status from '../../src/cli/cluster/status-report.ts';
import * as failure from '../../src/cli/failure.ts';
import { type Output, renderOutput } from '../../src/cli/io/output.ts';
import { table } from '../../src/cli/io/table.ts';
import * as diff from '../../src/cli/log/diff-lines.ts';
import * as log from '../../src/cli/log/log-lines.ts';
import * as repair from '../../src/cli/log/repair-lines.ts';
import * as stats from '../../src/cli/log/stats-lines.ts';
import * as config from '../../src/cli/members/config-report.ts';
import * as tolerance from '../../src/cli/members/fault-tolerance.ts';
import * as chaos from '../../src/cli/trials/chaos-report.ts';

export function pipe<Args extends unknown[]>(render: (...args: Args) => Output) {
  return (...args: Args) => renderOutput(render(...args));
}

function pipeIfPresent<Args extends unknown[]>(render: (...args: Args) => Output) {
  return (...args: Args) => renderOutput(render(...args)) || undefined;
}

export const describeVoterChange = pipeIfPresent(tolerance.describeVoterChange);
export const renderChaosSummary = pipe(chaos.renderChaosSummary);
export const renderClusterStatus = pipe(status.renderClusterStatus);
export const renderConfigReport = pipe(config.renderConfigReport);
export const renderDiffSummary = pipe(diff.renderDiffSummary);
export const renderFailure = (each: failure.Failure) => `${renderOutput(failure.renderFailure(each))}\n`;
export const renderLogStats = pipe(stats.renderLogStats);
export const renderRecoveryPlan = pipe(recovery.renderRecoveryPlan);
export const renderRepairPlan = pipe(repair.renderRepairPlan);
export const renderSpaceReport = pipe(stats.renderSpaceReport);
export const renderStateFileReport = pipe(log.renderStateFileReport);
export const renderTable = pipe(table);
export const renderVerifyReport = pipe(log.renderVerifyReport);
