import { quoteShellArg } from '../../../lib/text/shell-word.ts';
import { type Finding, isDamaged, names, restartSuggestions, type Suggestion } from '../finding.ts';
import type { Observation, ObservedNode } from '../observation.ts';
import { canVote, isMajority } from '../reach.ts';

/** Whether a node runs without its log: it was deleted or replaced since its start. */
function hasLostLog({ report }: ObservedNode): boolean {
  return report?.stats.disk.isLogLost === true;
}

/** Treats nodes without their log as down: what they acknowledge is lost when they stop. */
export function withoutLostLogs(observation: Observation): Observation {
  const nodes = observation.nodes.map(
    (node): ObservedNode => (hasLostLog(node) ? { ...node, report: null, state: 'stopped' } : node),
  );
  return { ...observation, nodes };
}

export function lostLogs({ nodes, source }: Observation): readonly Finding[] {
  const lost = nodes.filter(hasLostLog);
  if (lost.length === 0) return [];
  const [log, was, its, stops] =
    lost.length === 1 ? ['log', 'was', 'Its', 'it stops'] : ['logs', 'were', 'Their', 'they stop'];
  const message = `The ${log} of ${names(lost)} ${was} deleted or replaced while ${lost.length === 1 ? 'it runs' : 'they run'}. ${its} data is lost when ${stops}.`;
  const whole = nodes.filter((node) => canVote(node) && !hasLostLog(node));
  const members = source?.members ?? [];
  if (isMajority(whole, members)) return [{ code: 'log-lost', nodes: lost, message, next: [restart(lost)] }];
  const absent = nodes.filter((node) => node.report === null && !isDamaged(node));
  const next = isMajority([...whole, ...absent], members)
    ? [...restartSuggestions(absent), restart(lost, absent)]
    : BACKUP;
  return [{ code: 'log-lost', nodes: lost, message, next }];
}

/** A node that starts without its log copies that of the others, which need a majority: also those in `absent`. */
function restart(lost: readonly ObservedNode[], absent: readonly ObservedNode[] = []): Suggestion {
  const them = lost.map(({ name }) => quoteShellArg(name)).join(' ');
  const [first, once] =
    absent.length === 0 ? ['', ''] : [`once ${names(absent)} can vote: `, ` once ${names(absent)} can vote`];
  return {
    local: `cluster stop ${them} && raft cluster start ${them}   # ${first}copies the log from the others`,
    else:
      lost.length === 1
        ? `Restart ${names(lost)}${once}: it copies the log from the others.`
        : `Restart ${names(lost)}${once}, one after the other: each copies the log from the others.`,
  };
}

/** Without these nodes, no majority has the log. */
const BACKUP: readonly Suggestion[] = [
  { raft: 'snapshot save backup.snapshot   # before you stop any of them' },
  { text: 'Then start a new cluster from the backup: raft snapshot restore --help' },
];
