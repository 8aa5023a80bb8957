// The advice of `raft log diff`: how to examine or repair the damaged logs, and how to recover if the quorum is lost.

import type { RecoveryChoice } from '../../inspect/model/recovery.ts';
import { suggest } from '../../lib/text/suggestion.ts';
import type { LogNamer } from './diff-lines.ts';

/** `onlyLog` is the argument of `--alone`. Commands keep the paths of the logs, so that they work anywhere. */
export function renderRecovery(
  choice: RecoveryChoice,
  onlyLog: string | undefined,
  walDirectory?: string,
  getName: LogNamer = String,
): readonly string[] {
  return [
    ...(choice.warnings ?? []),
    ...renderRepairs(choice),
    ...renderAdvice(choice, onlyLog, getName, walDirectory),
  ];
}

/** Repairs come before a recovery, because they can restore the quorum without dropping a member or an entry. */
function renderRepairs({ repairs = [] }: RecoveryChoice): readonly string[] {
  if (repairs.length === 0) return [];
  return [
    'If the cluster has a leader, restart the damaged nodes one at a time. If not, preview a repair:',
    ...repairs.map(({ log, donor }) => `  ${suggest('log repair', [log, { from: donor }])}`),
  ];
}

function renderAdvice(
  choice: RecoveryChoice,
  onlyLog: string | undefined,
  getName: LogNamer,
  walDirectory?: string,
): readonly string[] {
  const { damagedServers } = choice;
  const suggestVerify = (log: string) => `  ${suggest('log verify', [log, { 'wal-dir': walDirectory }])}`;
  const steps = renderSteps(choice, onlyLog !== undefined, getName);
  const verifyCommands = damagedServers.map(suggestVerify);
  if (steps.length === 0 && onlyLog !== undefined)
    return ['These files allow no safe recovery. To see why:', suggestVerify(onlyLog)];
  if (damagedServers.length === 0) return steps;
  if (steps.length === 0) return ['None of these servers can start from its files. To see why:', ...verifyCommands];
  return [...steps, `To see what is wrong with ${damagedServers.map(getName).join(', ')}:`, ...verifyCommands];
}

function renderSteps(
  { best, newerServers, rescue }: RecoveryChoice,
  isAlone: boolean,
  getName: LogNamer,
): readonly string[] {
  if (rescue !== undefined) {
    const standing = `, but ${rescue.isKnownNewest ? 'has' : 'may have'} the newest data`;
    const steps = [`${getName(rescue.log)} is damaged${isAlone ? '' : standing}.`, ...rescue.steps];
    if (best === undefined || best.log === rescue.log) return steps;
    return [
      ...steps,
      `To accept losing any newer writes, run \`${suggest('log diff', [{ alone: true }, best.log])}\`.`,
    ];
  }
  if (best === undefined) return [];
  const { command, notes, firstSteps = [], isRestore } = best;
  const log = getName(best.log);
  const action = isRestore
    ? `restore the state of ${log}, which has the newest intact database`
    : `recover from ${log}`;
  const heading =
    newerServers.length === 0
      ? [`If quorum is permanently lost, ${action}:`]
      : [
          `No server is safe to recover from. ${log} lacks entries that may have been acknowledged. Only damaged logs have them: ${newerServers.map(getName).join(', ')}.`,
          `As a last resort, if quorum is permanently lost and you accept losing these entries, ${action}:`,
        ];
  const commandLines = command === '' ? [] : command.split('\n').map((line) => `  ${line}`);
  return [...firstSteps, ...heading, ...commandLines, ...notes];
}
