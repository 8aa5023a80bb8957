import { quoteShellArg } from '../../../lib/text/shell-word.ts';
import {
  type Finding,
  formatNodeNames,
  hasDamagedData,
  type Suggestion,
  suggestRestarts,
} from '../finding.ts';
import type { Observation, ObservedNode } from '../observation.ts';
import { canVote, isMajority } from '../reach.ts';

/** Whether a node's log file was deleted or replaced while the node was running. */
function hasLostLog({ report }: ObservedNode): boolean {
  return report?.stats.disk.isLogLost === true;
}

/**
 * Returns the observation with nodes that lost their log marked as stopped: what they acknowledge is lost when they
 * exit.
 */
export function markLostLogsAsDown(observation: Observation): Observation {
  const nodes = observation.nodes.map(
    (node): ObservedNode => (hasLostLog(node) ? { ...node, report: null, state: 'stopped' } : node),
  );
  return { ...observation, nodes };
}

export function findLostLogs({ nodes, source }: Observation): readonly Finding[] {
  const lost = nodes.filter(hasLostLog);
  if (lost.length === 0) return [];
  const [log, was, its, stops] =
    lost.length === 1 ? ['log', 'was', 'Its', 'it stops'] : ['logs', 'were', 'Their', 'they stop'];
  const message = `The ${log} of ${formatNodeNames(lost)} ${was} deleted or replaced while ${lost.length === 1 ? 'it runs' : 'they run'}. ${its} data is lost when ${stops}.`;
  const intact = nodes.filter((node) => canVote(node) && !hasLostLog(node));
  const members = source?.members ?? [];
  if (isMajority(intact, members))
    return [{ code: 'log-lost', nodes: lost, message, next: [suggestRestartToCopyLog(lost)] }];
  const absent = nodes.filter((node) => node.report === null && !hasDamagedData(node));
  const next = isMajority([...intact, ...absent], members)
    ? [...suggestRestarts(absent), suggestRestartToCopyLog(lost, absent)]
    : BACKUP_SUGGESTIONS;
  return [{ code: 'log-lost', nodes: lost, message, next }];
}

/**
 * Suggests a restart, after which a node without a log copies it from the others. That needs a quorum, for which the
 * nodes in `absent` must return first.
 */
function suggestRestartToCopyLog(
  lost: readonly ObservedNode[],
  absent: readonly ObservedNode[] = [],
): Suggestion {
  const nodeArguments = lost.map(({ name }) => quoteShellArg(name)).join(' ');
  const [first, once] =
    absent.length === 0
      ? ['', '']
      : [`once ${formatNodeNames(absent)} can vote: `, ` once ${formatNodeNames(absent)} can vote`];
  return {
    local: `cluster stop ${nodeArguments} && raft cluster start ${nodeArguments}   # ${first}copies the log from the others`,
    else:
      lost.length === 1
        ? `Restart ${formatNodeNames(lost)}${once}: it copies the log from the others.`
        : `Restart ${formatNodeNames(lost)}${once}, one after the other: each copies the log from the others.`,
  };
}

/** For when the nodes with an intact log are not a majority. */
const BACKUP_SUGGESTIONS: readonly Suggestion[] = [
  { raft: 'snapshot save backup.snapshot   # before you stop any of them' },
  { text: 'Then start a new cluster from the backup: raft snapshot restore --help' },
];
