// Turns a step into the command or sentence that fits the place where its nodes run.

import { assertNever, requirePresent } from '../../lib/assert.ts';
import { stripScheme } from '../../lib/node-url.ts';
import { joinWithAnd } from '../../lib/text/pluralize.ts';
import { quoteShellArg } from '../../lib/text/quote.ts';
import { addReason, suggest } from '../../lib/text/suggestion.ts';
import { type Pods, rewriteForPods, wordPodRecoveryStep, wordPodStep } from './pod-wording.ts';
import { judgeRisk } from './risk.ts';
import type { DirectoryState, NodeRef } from './situation.ts';
import type { Check, PlannedStep, Step, Wording } from './steps.ts';

export interface Surroundings {
  /** Whether `raft cluster` can start and stop the nodes. */
  readonly isLocal: boolean;
  /** Whether this command runs in Kubernetes. With `recovery`, the data must be that of a pod too. */
  readonly isInPod?: boolean;
  /** Set if nodes are known to run in pods. Any other remote node may run on a host or in a container. */
  readonly pods?: Pods | undefined;
  /** The certificate directory of a local cluster. */
  readonly tlsDirectory?: string | undefined;
  /** What the user gave `raft recover`, which the commands after it need too. */
  readonly recovery?: {
    readonly operands: readonly string[];
    readonly machine: string | undefined;
    readonly force?: boolean;
  };
}

export interface StepContext extends Surroundings {
  /** See `judgeRisk`. */
  readonly isDataAtRisk: boolean;
}

/** The commands still lack the flags that select the cluster. */
export function wordStep(step: PlannedStep, context: StepContext): Step {
  const isLocal = context.isLocal && step.isRemote !== true;
  const risk = judgeRisk(step, context.isDataAtRisk);
  const warning = risk === 'decision' ? describeCost(step) : undefined;
  const { text, command, reason, before = [], after = [], isOnHost } = wordForPlace(step, { ...context, isLocal });
  const line = command === undefined ? text : addReason(text === undefined ? command : `${text}: ${command}`, reason);
  return {
    action: step.action,
    ...(step.action === 'check' && { check: step.check }),
    nodes: step.nodes.map(({ name }) => name),
    place: isOnHost === true && !isLocal ? 'host' : 'here',
    risk,
    isFallback: step.isFallback === true,
    command: command ?? null,
    suggestions: [warning, ...before, line, ...after].filter((each) => each !== undefined),
  };
}

function wordForPlace(step: PlannedStep, surroundings: Surroundings): Wording {
  const { isInPod, pods, recovery } = surroundings;
  const general = wordAction(step, surroundings);
  if (isInPod && recovery !== undefined) return wordPodRecoveryStep(step) ?? general;
  if (pods === undefined) return general;
  const specific = wordPodStep(step, pods);
  if (specific !== undefined) return specific;
  if (!['add', 'remove', 'transfer'].includes(step.action) || general.command === undefined) return general;
  return { ...general, command: rewriteForPods(general.command, pods) };
}

export const STOP_WARNING = 'First save the data that is at risk: a node that stops may lose writes that only it has.';

/** Says what a decision may lose. Undefined if the step's own text does, or the plan around it. */
function describeCost(step: PlannedStep): string | undefined {
  const { action, stake, nodes } = step;
  const list = formatNames(nodes);
  switch (stake) {
    case 'membership':
      return undefined;
    case 'old-cluster':
      return action === 'stop'
        ? `Writes to the old cluster never reach the recovered one. Once it stops, they are only on the disks of ${list}.`
        : `${list} may have writes that the recovered cluster lacks.`;
    case 'other-cluster':
      return action === 'rejoin'
        ? undefined
        : 'Only if you give up the other cluster: once this one has a quorum again, both accept writes.';
    case 'unexamined':
      return action === 'rejoin'
        ? `${list} may have writes that the cluster lacks.`
        : 'A start without the plan loses any write that only a damaged node has.';
    case undefined:
      if (judgeRisk(step, false) === 'decision') return undefined;
      if (action === 'stop') return STOP_WARNING;
      return action === 'transfer'
        ? 'First save the data that is at risk: another leader may lack writes that this one has.'
        : `First save the data that is at risk: ${list} may have writes that the others lack.`;
    default:
      return assertNever(stake, 'stake');
  }
}

function wordAction(step: PlannedStep, { isLocal, tlsDirectory, recovery }: Surroundings): Wording {
  const { nodes, stake } = step;
  const [names, list] = [nodes.map(({ name }) => name), formatNames(nodes)];
  const ids = nodes.map(({ id, url }) => id ?? url);
  switch (step.action) {
    case 'check':
      return wordCheck(step, recovery !== undefined);
    case 'start': {
      if (isLocal) return { command: suggest('cluster start', names) };
      // If nothing listens at an address, the process may have exited or may listen elsewhere.
      const [address, itIs] = nodes.length === 1 ? ['its address', 'it is'] : ['their addresses', 'they are'];
      const otherwise =
        recovery === undefined ? `, or correct ${address} if ${itIs} running` : `, unless ${itIs} running`;
      return { text: `Start ${list} again${otherwise}.`, isOnHost: true };
    }
    case 'stop':
      if (stake === undefined) return { command: suggest('cluster down') };
      if (isLocal) return { text: 'Stop it now', command: suggest('cluster stop', names) };
      return { text: `Stop ${list} now, and disable automatic restarts.`, isOnHost: true };
    case 'resume':
      if (isLocal) return { command: suggest('cluster resume', names) };
      return { command: 'kill -CONT PID', reason: `on ${list}`, isOnHost: true };
    case 'heal':
      return { command: suggest('cluster heal') };
    case 'transfer':
      return { command: suggest('leader transfer', step.target ? [step.target.name] : []), reason: step.reason };
    case 'renew':
      return wordRenewal(step, tlsDirectory);
    case 'add': {
      if (step.target !== undefined) return wordEmptyHost(step.nodes, step.target);
      if (step.url === undefined) return { text: `To add ${list} again`, command: suggest('config add', names) };
      const server = step.needsServer === true ? 'URL' : undefined;
      const command = suggest('config add', [`${ids[0]}=${step.url}`, { server }]);
      return { command, reason: server && 'the address of a member' };
    }
    case 'remove':
      if (stake === 'membership')
        return { text: `To drop ${list} from the cluster directory`, command: suggest('cluster remove', names) };
      if (step.replacement !== undefined)
        return { text: `If ${step.replacement.name} has replaced it`, command: suggest('config remove', ids) };
      return {
        text: `If ${list} is gone for good, remove it, and then add a new node`,
        command: suggest('config remove', ids),
      };
    case 'rejoin':
      return wordRejoin(step, isLocal);
    case 'repair':
      return {
        command: suggest('log repair', [step.directory, { from: step.donor.directory, apply: true }]),
        isOnHost: true,
      };
    case 'finish': {
      const commands = {
        recovery: suggest('recover apply'),
        restore: suggest('cluster up', [{ restore: 'FILE' }]),
        rejoin: suggest('node rejoin', names),
      };
      const reason = step.cause === 'rejoin' ? undefined : 'moves the old data aside, with any newer writes';
      const subject = step.cause === 'rejoin' ? `The rejoin of ${list}` : `A ${step.cause}`;
      return { text: `${subject} was interrupted. Finish it`, command: commands[step.cause], reason };
    }
    case 'examine':
      if (recovery === undefined) return wordExamination(step, isLocal);
      return { command: suggest('recover plan', [...recovery.operands, { machine: recovery.machine }]) };
    case 'recover': {
      const { operands = [], machine, force } = recovery ?? {};
      return { command: suggest('recover apply', [...operands, { machine, force }]), isOnHost: true };
    }
    case 'restore':
      return {
        text: 'If nothing else helps',
        command: suggest('snapshot restore', [{ help: true }]),
        reason: 'starts a new cluster from a backup, without the writes since',
      };
    default:
      return assertNever(step, 'action');
  }
}

function wordRenewal(
  { nodes, replacesAuthority }: Extract<PlannedStep, { action: 'renew' }>,
  tlsDirectory: string | undefined,
): Wording {
  if (tlsDirectory !== undefined)
    return { command: suggest('tls renew', [tlsDirectory, { 'new-ca': replacesAuthority }]) };
  const isOneFile = nodes.length === 1 && !replacesAuthority;
  const files = isOneFile ? `file of ${formatNames(nodes)} to its host` : 'files over the old ones on each host';
  return { command: suggest('tls renew', [{ 'new-ca': replacesAuthority }]), reason: `then copy the new ${files}` };
}

function wordExamination({ nodes, isFallback }: PlannedStep, isLocal: boolean): Wording {
  const doNot = nodes.length === 1 ? 'does not' : 'do not';
  const condition = `If ${formatNames(nodes)} cannot be brought back, or ${doNot} stay up`;
  const reason = 'compares the logs, and shows how to restore quorum';
  if (isLocal) return { text: isFallback ? condition : undefined, command: suggest('recover plan'), reason };
  const text = `${isFallback ? `${condition}, copy` : 'Copy'} all remaining data directories to one host, and run`;
  return { text, command: suggest('recover plan', ['DIR', 'DIR']), reason };
}

function wordRejoin(step: Extract<PlannedStep, { action: 'rejoin' }>, isLocal: boolean): Wording {
  const { nodes, target, stake, isFallback } = step;
  const name = formatNames(nodes);
  if (isLocal) {
    const command = suggest('node rejoin', [name]);
    const reason = stake === undefined || stake === 'membership' ? undefined : 'moves its data aside';
    if (stake === 'other-cluster') return { text: 'If nobody needs the writes of the other cluster', command, reason };
    if (!isFallback) return { command, reason };
    return { text: stake === undefined ? 'If its data is gone' : `To add ${name} again`, command, reason };
  }
  const wording = {
    command: suggest('node rejoin', [{ 'data-dir': 'DIR', server: target?.url }]),
    reason: `on ${name}: moves the stopped node's data aside${stake === 'old-cluster' ? ', and says how to read those writes' : ''}`,
    isOnHost: true,
  };
  if (stake === 'other-cluster')
    return {
      ...wording,
      text: `To keep the data of ${target?.name}, and give up the writes of ${name}, stop ${name} and run`,
    };
  if (isFallback) return { ...wording, text: 'If a host still has its old data, keep its node stopped, and run' };
  return { ...wording, text: `Stop ${name}, and run` };
}

function wordCheck(step: PlannedStep & Check, isInRecoveryPlan: boolean): Wording {
  const list = formatNames(step.nodes);
  const [node = { id: null, name: '', url: '' }] = step.nodes;
  switch (step.check) {
    case 'directory':
      return wordDirectoryCheck(list, step.directory);
    case 'before-start':
      return {
        text: 'Before a start, check that each disk is mounted, and that this cluster was not recovered or restored elsewhere. Do not start a node without its data, on an older copy of it, or in a cluster that was given up.',
        isOnHost: true,
      };
    case 'missing-data':
      return {
        text: `If the data of ${list} still exists, for example on a disk that is not mounted, put it back ${isInRecoveryPlan ? 'and plan again with it' : 'while the node is stopped'}. That loses nothing.`,
        isOnHost: true,
      };
    case 'mount':
      return {
        text: `If a disk is not mounted on ${list}, stop that node, mount the disk, and start the node again.`,
        isOnHost: true,
      };
    case 'repair':
      return { command: suggest('log repair', [step.directory]), reason: 'shows what a repair would keep' };
    case 'output':
      return {
        text: "If a start fails, read the node's output",
        command: 'journalctl -u raft -n 50',
        reason: `on ${step.nodes.length === 1 ? list : 'its host'}, with systemd`,
        isOnHost: true,
      };
    case 'process':
      return {
        text: `On ${list}, check whether the process is paused, short of CPU, or blocked on disk I/O. Resume it if it is paused, and restart it if it hangs.`,
        isOnHost: true,
      };
    case 'network':
      return { text: `Check the host and network of ${list}.` };
    case 'address':
      return { text: `Check the address of ${list}.` };
    case 'port': {
      const { port, protocol } = new URL(node.url);
      const command = `ss -ltnp 'sport = :${port || (protocol === 'https:' ? '443' : '80')}'`;
      return { command, reason: 'on its host: shows the process that listens on the port', isOnHost: true };
    }
    case 'link': {
      const command = `curl -m 2 ${step.url.startsWith('https:') ? '-k ' : ''}${quoteShellArg(`${step.url}/raft/id`)}`;
      return { command, reason: `on ${list}: does it answer within a second?`, isOnHost: true };
    }
    case 'which-cluster': {
      const leaderless = formatNames(step.leaderless);
      return {
        text: 'Find out which cluster has your data. To compare them, read from each with --stale, and only one address in --server.',
        after:
          leaderless === ''
            ? []
            : [`To keep the data of ${leaderless}, first start or recover that cluster: it has no leader.`],
      };
    }
    case 'former-member':
      if (step.isRetired) return { text: describeRetiredHost(node) };
      return { text: describeNonMembers(step.nodes, step.directory) };
    case 'status':
      return { command: suggest('status') };
    default:
      return assertNever(step, 'check');
  }
}

function wordDirectoryCheck(name: string, directory: DirectoryState): Wording {
  const path = quoteShellArg(directory.path);
  switch (directory.type) {
    case 'misplaced':
      return { text: `If the directories of ${name} and ${directory.owner} were swapped, swap them back.` };
    case 'unreadable':
      return { command: `ls -ld ${path}`, reason: 'shows its owner. Run as that user, or correct the permissions' };
    case 'full':
      return { text: `Free up space or inodes on the disk of ${name} (df -h ${path}).` };
    default:
      return { text: `Check that the disk of ${name} is mounted. If its directory was moved, put it back.` };
  }
}

function describeRetiredHost({ name, url }: NodeRef): string {
  const address = stripScheme(url);
  return `${name} was removed. Drop ${name === address ? 'it' : address} from your list of servers.`;
}

function describeNonMembers(nodes: readonly NodeRef[], directory: 'new' | 'used' | undefined): string {
  const list = formatNames(nodes);
  const [it, was, has] = nodes.length === 1 ? ['it', 'was', 'has'] : ['them', 'were', 'have'];
  if (directory === 'new') return `${list} ${has} not joined the cluster yet. Unless a command is starting ${it}:`;
  if (directory === 'used') return `${list} ${was} removed from the cluster.`;
  const state = nodes.length === 1 ? 'does not answer, and is not a member' : 'do not answer, and are not members';
  return `${list} ${state}. If you no longer need ${it}, drop ${it} from your list of servers.`;
}

function wordEmptyHost(nodes: readonly NodeRef[], { url: join }: NodeRef): Wording {
  const { id, name, url } = requirePresent(nodes[0], 'a node');
  const tls = url.startsWith('https:') && 'FILE';
  return {
    text: `If ${name} has an empty disk, or a new host has its address`,
    command: suggest('node run', [{ id: id ?? 'ID', 'data-dir': 'DIR', listen: new URL(url).host, tls, join }]),
    reason: `on ${name}; add the settings of the other nodes, such as --deny-file`,
    isOnHost: true,
  };
}

function formatNames(nodes: readonly NodeRef[]): string {
  return joinWithAnd(nodes.map(({ name }) => name));
}
