// Turns a step into the command or sentence that fits the place where its nodes run.

import { assertNever } from '../../lib/assert.ts';
import { joinWithAnd } from '../../lib/text/pluralize.ts';
import { quoteShellArg } from '../../lib/text/quote.ts';
import { addReason, suggest } from '../../lib/text/suggestion.ts';
import { type Pods, rewriteForPods, wordPodRecoveryStep, wordPodStep } from './pod-wording.ts';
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
  readonly recovery?: { readonly operands: readonly string[]; readonly machine: string | undefined };
}

/** The commands still lack the flags that select the cluster. */
export function wordStep(step: PlannedStep, surroundings: Surroundings): Step {
  const isLocal = surroundings.isLocal && step.isRemote !== true;
  const { text, command, reason, before = [], after = [], isOnHost } = wordForPlace(step, { ...surroundings, isLocal });
  const line = command === undefined ? text : addReason(text === undefined ? command : `${text}: ${command}`, reason);
  return {
    action: step.action,
    ...(step.action === 'check' && { check: step.check }),
    nodes: step.nodes.map(({ name }) => name),
    place: isOnHost === true && !isLocal ? 'host' : 'here',
    risk: step.risk,
    isFallback: step.isFallback === true,
    command: command ?? null,
    suggestions: [...before, line ?? '', ...after],
  };
}

function wordForPlace(step: PlannedStep, surroundings: Surroundings): Wording {
  const { isInPod, pods, recovery } = surroundings;
  const general = wordAction(step, surroundings);
  if (isInPod && recovery !== undefined) return wordPodRecoveryStep(step) ?? general;
  if (pods === undefined) return general;
  if ((step.action === 'add' || step.action === 'transfer') && general.command !== undefined)
    return { ...general, command: rewriteForPods(general.command, pods) };
  return wordPodStep(step, pods, general.before) ?? general;
}

const SECOND_CLUSTER_WARNING =
  'Only if you give up the other cluster: once this one has a quorum again, both accept writes.';

function wordAction(step: PlannedStep, { isLocal, tlsDirectory, recovery }: Surroundings): Wording {
  const { nodes, isFallback } = step;
  const [names, list] = [nodes.map(({ name }) => name), formatNames(nodes)];
  const before = step.risk === 'decision' ? [SECOND_CLUSTER_WARNING] : [];
  const ids = nodes.map(({ id, url }) => id ?? url);
  switch (step.action) {
    case 'check':
      return wordCheck(step, recovery !== undefined);
    case 'start': {
      if (isLocal) return { before, command: suggest('cluster start', names) };
      // If nothing listens at an address, the process may have exited or may listen elsewhere.
      const [address, itIs] = nodes.length === 1 ? ['its address', 'it is'] : ['their addresses', 'they are'];
      const otherwise =
        recovery === undefined ? `, or correct ${address} if ${itIs} running` : `, unless ${itIs} running`;
      return { before, text: `Start ${list} again${otherwise}.`, isOnHost: true };
    }
    case 'stop':
      return { command: suggest('cluster down') };
    case 'resume':
      if (isLocal) return { before, command: suggest('cluster resume', names) };
      return { before, command: 'kill -CONT PID', reason: `on ${list}`, isOnHost: true };
    case 'heal':
      return { command: suggest('cluster heal') };
    case 'transfer':
      return { command: suggest('leader transfer') };
    case 'renew': {
      if (tlsDirectory !== undefined) return { command: suggest('tls renew', [tlsDirectory]) };
      const files = nodes.length === 1 ? `file of ${list} to its host` : 'files over the old ones on each host';
      return { command: suggest('tls renew'), reason: `then copy the new ${files}` };
    }
    case 'add': {
      const server = step.needsServer === true ? 'URL' : undefined;
      const command = suggest('config add', [`${ids[0]}=${step.url}`, { server }]);
      return { command, reason: server && 'the address of a member' };
    }
    case 'remove':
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
      const subject = step.cause === 'rejoin' ? `The rejoin of ${list}` : `A ${step.cause}`;
      return { text: `${subject} was interrupted. Finish it`, command: commands[step.cause] };
    }
    case 'examine': {
      if (recovery !== undefined)
        return { command: suggest('recover plan', [...recovery.operands, { machine: recovery.machine }]) };
      const purpose = isFallback
        ? 'if their data is permanently lost'
        : 'compares the logs, and shows how to restore quorum';
      if (isLocal) return { command: suggest('recover plan'), reason: purpose };
      return {
        command: suggest('recover plan', ['DIR', 'DIR']),
        reason: `${purpose}; give it copies of all data directories`,
      };
    }
    case 'recover':
      return {
        command: suggest('recover apply', [...(recovery?.operands ?? []), { machine: recovery?.machine }]),
        isOnHost: true,
      };
    case 'restore':
      return {
        command: suggest('snapshot restore', [{ help: true }]),
        reason: 'if nothing else helps: starts a new cluster from a backup, without the writes since',
      };
    default:
      return assertNever(step, 'action');
  }
}

function wordRejoin(step: Extract<PlannedStep, { action: 'rejoin' }>, isLocal: boolean): Wording {
  const { nodes, target, stake, isFallback } = step;
  const name = formatNames(nodes);
  const before = {
    divergence: [
      'First follow the steps for the nodes that have diverged: a rejoin keeps only the side of the leader.',
    ],
    'old-cluster': [
      `${name} may have writes that the recovered cluster lacks. Read them first, with only its address in --server: a rejoin leaves them only in before-rejoin-N.`,
    ],
    'other-cluster': [],
    none: [],
  }[stake ?? 'none'];
  if (isLocal) {
    const condition =
      stake === 'other-cluster' ? 'if nobody needs the data of the other cluster: moves it aside' : undefined;
    return { before, command: suggest('node rejoin', [name]), reason: isFallback ? 'if its data is gone' : condition };
  }
  const purpose = stake === 'other-cluster' ? `to keep the data of ${target?.name}: ` : '';
  return {
    before,
    command: suggest('node rejoin', [{ 'data-dir': 'DIR', server: target?.url }]),
    reason: `${purpose}stop ${name} and run this on its host, which moves its data aside`,
    isOnHost: true,
  };
}

function wordCheck(step: PlannedStep & Check, isInRecoveryPlan: boolean): Wording {
  const list = formatNames(step.nodes);
  const [node = { id: null, name: '', url: '' }] = step.nodes;
  switch (step.check) {
    case 'directory':
      return wordDirectoryCheck(list, step.directory);
    case 'before-start':
      return {
        text: 'First check that each disk is mounted, and that this cluster was not recovered or restored elsewhere. Do not start a node without its data, or one of a cluster that was given up.',
        isOnHost: true,
      };
    case 'missing-data':
      return {
        text: `If the data of ${list} still exists, for example on a disk that is not mounted, put it back ${isInRecoveryPlan ? 'and plan again with it' : 'while the node is stopped'}. That loses nothing.`,
        isOnHost: true,
      };
    case 'repair':
      return { command: suggest('log repair', [step.directory]), reason: 'shows what a repair would keep' };
    case 'output':
      return {
        before: ["If a start fails, read the node's output."],
        command: 'journalctl -u raft -n 50',
        reason: `on ${step.nodes.length === 1 ? list : 'its host'}, if it runs under systemd`,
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
        text: 'Find out which cluster has your data: read from each with --stale, and only one address in --server.',
        after:
          leaderless === ''
            ? []
            : [`To keep the data of ${leaderless}, first start or recover that cluster: it has no leader.`],
      };
    }
    case 'former-member':
      return step.directory === undefined
        ? wordFormerHost(node, step.leader)
        : wordFormerLocalNodes(step.nodes, step.directory);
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

function wordFormerLocalNodes(nodes: readonly NodeRef[], directory: DirectoryState['type']): Wording {
  const names = nodes.map(({ name }) => name);
  const [it, was, has] = names.length === 1 ? ['it', 'was', 'has'] : ['them', 'were', 'have'];
  const removal = suggest('cluster remove', names);
  if (directory === 'new')
    return {
      before: [`${formatNames(nodes)} ${has} not joined the cluster yet.`],
      text: `Unless a command is starting ${it}`,
      command: suggest('cluster start', names),
      after: [`To give ${it} up: ${removal}`],
    };
  return {
    before: [`${names.join(', ')} ${was} removed from the cluster.`],
    text: `To add ${it} again`,
    command: suggest(directory === 'usable' ? 'config add' : 'node rejoin', names),
    after: [`To remove ${it} from the cluster directory too: ${removal}`],
  };
}

function wordFormerHost({ id, name, url }: NodeRef, leader: NodeRef): Wording {
  const tls = url.startsWith('https:') && 'FILE';
  const [host, join] = [new URL(url).host, leader.url];
  const start = suggest('node run', [{ id: id ?? 'ID', 'data-dir': 'DIR', listen: host, tls, join }], `on ${name}`);
  return {
    before: [
      `${name} does not answer, and is not a member. If you no longer need it, drop it from your list of servers.`,
    ],
    text: 'If that host should return with its data',
    command: suggest('node rejoin', [{ 'data-dir': 'DIR', server: leader.url }]),
    reason: `on ${name}, while its node is stopped; moves its data aside`,
    after: [`With an empty disk, or on a new host at that address: ${start}`],
    isOnHost: true,
  };
}

function formatNames(nodes: readonly NodeRef[]): string {
  return joinWithAnd(nodes.map(({ name }) => name));
}
