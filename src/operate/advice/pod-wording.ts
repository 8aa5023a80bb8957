// The advice for nodes in the pods of deploy/kubernetes. It is pasted at a workstation, because the image has no shell.
// Kubernetes restarts the nodes, and they run with --auto-join.

import { joinWithAnd } from '../../lib/text/pluralize.ts';
import { formatClaimDeletion, POD_GUIDES } from '../../lib/text/pods.ts';
import { addReason, parseSuggestion, suggest } from '../../lib/text/suggestion.ts';
import type { Check, PlannedStep, Wording } from './steps.ts';

export interface Pods {
  /** The name of each pod, by the address at which its node was polled. */
  readonly names: ReadonlyMap<string, string>;
  /** The pod in which to run raft's commands. */
  readonly runner: string;
  /** Whether a leader has every acknowledged write. Unlike a rejoin, deleting a claim keeps no copy of the data. */
  readonly mayDeleteClaim: boolean;
}

const DNS_NOTICE = 'After a restart, a pod is unreachable for up to 30 s, until cluster DNS has its new address.';
const LIST_PODS = { command: 'kubectl get pods -o wide', reason: 'shows the state and host of each pod' };
const REPLACE_AFTER_COPY = `copy or retain the volume, which may have the only copy of a write, and then follow ${POD_GUIDES.replace}`;

/** What replaces the commands that need a stopped node. */
const PROCEDURES: Readonly<Record<string, string>> = {
  'node rejoin': REPLACE_AFTER_COPY,
  'recover plan': `the Jobs in ${POD_GUIDES.recover}`,
  'recover apply': `the Jobs in ${POD_GUIDES.recover}`,
  'snapshot restore': `for a saved file, see ${POD_GUIDES.snapshot}, and for the continuous backup, the section before it`,
};

/** Rewrites a suggestion with one raft command for a workstation, which has only kubectl. */
export function rewriteForPods(line: string, { runner }: Pods): string {
  const { intro, parts: [call, ...rest] = [], reason } = parseSuggestion(line) ?? {};
  if (typeof call !== 'object' || rest.length > 0) return line;
  const procedure = PROCEDURES[call.command];
  if (procedure !== undefined) return `${intro ?? 'In Kubernetes:'} ${procedure}`;
  if (call.scope !== 'online') return line;
  const exec = `kubectl exec ${call.command === 'top' ? '-it ' : ''}${runner} -- raft ${call.command}`;
  // The file must outlive the pod. Like the command itself, the shell must not overwrite an earlier one.
  const words =
    call.command === 'snapshot save'
      ? [`(set -C; umask 077; ${exec} - >`, ...call.args, '&& sync)']
      : [exec, ...call.args];
  return addReason([intro ?? [], words].flat().join(' '), reason);
}

/** Undefined if the general wording fits. */
export function wordPodStep(step: PlannedStep, pods: Pods): Wording | undefined {
  const names = step.nodes.flatMap(({ url }) => pods.names.get(url) ?? []);
  if (names.length < step.nodes.length) return undefined;
  const list = joinWithAnd(names);
  const deleteClaim = formatClaimDeletion(names);
  switch (step.action) {
    case 'check':
      return wordPodCheck(step, names);
    case 'start':
      return {
        before: [DNS_NOTICE],
        command: formatDescribe(names),
        reason: 'shows why a pod is not running',
      };
    case 'renew':
      return {
        command: suggest('tls renew', [{ 'new-ca': step.replacesAuthority }]),
        reason: 'where you keep the certificate authority',
        after: [`Then follow ${POD_GUIDES.secret}`],
      };
    case 'stop':
      return { text: `Kubernetes would restart ${list}, so stop all clients now, until only one cluster is left.` };
    case 'add':
      return step.target && { text: `If ${list} has an empty volume, it joins by itself once its pod runs.` };
    case 'remove':
      if (step.replacement !== undefined) return undefined;
      return {
        text: `If the host of ${list} is dead, confirm that it is off, and then release its pods`,
        command: 'kubectl delete node HOST',
        after: [
          `If ${list} stays Pending, it may only need a free host. See why: ${formatDescribe(names)}`,
          pods.mayDeleteClaim
            ? `If its volume is lost, or was local to the dead host, delete its data, so that it rejoins: ${deleteClaim}`
            : `Keep the claim of ${list} for now: it may have the only copy of a write.`,
          `If the backup ran on that host, see ${POD_GUIDES.replace}`,
          rewriteForPods(
            `Only if you have scaled ${list} away for good: ${suggest('config remove', [step.nodes[0]?.id ?? list])}`,
            pods,
          ),
        ],
      };
    case 'rejoin':
      if (step.stake === undefined && pods.mayDeleteClaim)
        return {
          text: `If ${list} does not rejoin by itself, delete its data, which the leader has too`,
          command: deleteClaim,
        };
      return { text: `To give up the data of ${list}, ${REPLACE_AFTER_COPY}` };
    case 'examine':
      return {
        text: `Delete no claim yet. ${step.isFallback ? 'If the pods cannot be brought back, or do not stay up' : 'To restore quorum'}, follow ${POD_GUIDES.recover}`,
      };
    default:
      return undefined;
  }
}

function wordPodCheck(step: Check, names: readonly string[]): Wording | undefined {
  const list = joinWithAnd(names);
  switch (step.check) {
    case 'network':
    case 'address':
    case 'port':
      return { before: [DNS_NOTICE], ...LIST_PODS };
    case 'link':
      return { before: [DNS_NOTICE], ...LIST_PODS, after: [`Check the network policies and the host of ${list}.`] };
    case 'process':
      return { before: [DNS_NOTICE], command: formatDescribe(names), reason: 'shows the host, and failed probes' };
    case 'output':
      return {
        text: 'If a pod keeps crashing, read its output',
        command: names.map((name) => `kubectl logs ${name} --tail 50`).join('; '),
        reason: 'add --previous for the run before a crash',
      };
    case 'before-start':
      return { text: 'If this cluster was recovered or restored elsewhere, do not bring its pods back.' };
    case 'mount':
    case 'missing-data':
      return { text: `If an earlier volume of ${list} still exists, bind it to its claim again. That loses nothing.` };
    case 'former-member':
      if (step.isRetired) return undefined;
      return {
        before: [`Not a member, and not answering: ${list}. Drop what you no longer need from your list of servers.`],
        ...LIST_PODS,
      };
    default:
      return undefined;
  }
}

/** Words a step of `raft recover plan`, which sees only one claim in a pod or a Job. */
export function wordPodRecoveryStep(step: PlannedStep): Wording | undefined {
  if (step.action === 'check' && step.check === 'missing-data')
    return {
      text: 'Plan with every other claim that still exists. If a majority of the voters have their data, start their pods instead. That loses nothing.',
    };
  if (step.action === 'recover')
    return {
      before: ['Recover only the newest claim: the one with the highest term, and then the highest last entry.'],
      text: `With all pods stopped, follow ${POD_GUIDES.recover}`,
    };
  if (step.action === 'start') return { text: 'Scale the StatefulSet up again, unless its pods are running.' };
  if (step.action === 'restore')
    return { text: `If no claim is usable, restore a backup, without the writes since: see ${POD_GUIDES.restore}` };
  return undefined;
}

function formatDescribe(names: readonly string[]): string {
  return `kubectl describe ${names.map((name) => `pod/${name}`).join(' ')}`;
}
