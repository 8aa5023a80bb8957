import type { NodeReport } from '../../../client/protocol/schema.ts';
import type { DenialCause } from '../../../lib/denial.ts';
import { withoutScheme } from '../../../lib/node-url.ts';
import { type Finding, findDenial, names, type Suggestion } from '../finding.ts';
import type { Observation, ObservedNode } from '../observation.ts';
import { isCutOff } from './availability-rules.ts';

/**
 * Another cluster uses the addresses of this one, or some nodes belong to a different cluster and refuse the others.
 */
export function otherClusters({ nodes, leader }: Observation): readonly Finding[] {
  const [first, ...others] = nodes.filter(({ probeFailure }) => probeFailure?.type === 'foreign');
  if (first === undefined) return [];
  const own = nodes.filter(({ report }) => report !== null);
  if (own.length === 0) {
    const message = `No node of this cluster answers, and another cluster uses its addresses: ${first.probeFailure?.reason}.`;
    return [
      { code: 'other-cluster', nodes: [first, ...others], message, next: [{ raft: 'cluster status' }] },
    ];
  }
  const areNew = [first, ...others].every(({ probeFailure }) => probeFailure?.isNew === true);
  if (leader === null && areNew && own.every(({ report }) => report?.status.commitIndex === 0)) {
    const message = `${names([...own, first, ...others])} were started with different --peers, so they do not form a cluster.`;
    const next = { text: 'Start all nodes with the same --peers, and with new data directories.' };
    return [{ code: 'other-cluster', nodes, message, next: [next] }];
  }
  // A node with another id only uses the address.
  const foreign = [first, ...others].filter(({ id, probeFailure }) => probeFailure?.foreignId === id);
  if (foreign.length === 0) return [];
  const message = `${names(foreign)} ${foreign.length === 1 ? 'belongs' : 'belong'} to a different cluster than ${names(own)}, so they refuse each other.`;
  const next: readonly Suggestion[] = [
    { text: `${showProgram(foreign[0] ?? first)}. Does it use the right directory?` },
    // To restore all would undo what the others have written since the backup.
    ...(leader === null
      ? RESTORE_ONCE
      : foreign.map((node) => copyFromOthers(node, addressOf(nodes, leader)))),
  ];
  return [{ code: 'other-cluster', nodes: foreign, message, next }];
}

const RESTORE_ONCE: readonly Suggestion[] = [
  { text: 'Was a backup restored on each machine? Restore it once, and copy each node its directory:' },
  { text: 'raft snapshot restore --help' },
];

function copyFromOthers({ name }: ObservedNode, server: string): Suggestion {
  return {
    local: `node rejoin ${name}   # if nobody uses the other cluster: sets its data aside, and copies that of the others`,
    else: `raft node rejoin --data-dir DIR --server ${server}   # on the machine of ${name}, if nobody uses the other cluster, once it is stopped: sets its data aside, and copies that of the others`,
  };
}

function addressOf(nodes: readonly ObservedNode[], leader: NodeReport): string {
  return nodes.find(({ report }) => report === leader)?.url ?? 'URL';
}

/**
 * Members that run at another address than the others know. Without a leader, nothing can tell them from a copy whose original
 * is cut off, so they get votes only if a person says that they have moved. A leader can be told their new address.
 */
export function movedNodes({ leader, nodes, peerProbes }: Observation): readonly Finding[] {
  const knownUrl = ({ id, report }: ObservedNode) =>
    report?.status.members.find((member) => member.id === id)?.url;
  const moved = nodes.filter((node) => {
    const known = knownUrl(node);
    const isMissed = peerProbes.some(({ to, answer }) => to === node.id && answer.type !== 'report');
    return known != null && isElsewhere(known, node.url) && node.probeFailure === undefined && isMissed;
  });
  // Each needs the addresses of all.
  const addresses = moved.map(({ id, url }) => `${id}=${url}`).join();
  return moved.flatMap((node): readonly Finding[] => {
    const known = knownUrl(node);
    const where = `${node.name} runs at ${node.url}, but the others look for it at ${known}`;
    if (leader !== null) {
      const correction = { raft: `config add ${node.id}=${node.url}` };
      if (!isCutOff(node, leader)) return [];
      return [{ code: 'node-moved', nodes: [node], message: `${where}.`, next: [correction] }];
    }
    const message = `${where}, and do not vote for it.`;
    const next = {
      text: `raft node run --data-dir DIR --moved ${addresses}   # on its machine, after you have stopped it`,
    };
    return [{ code: 'node-moved', nodes: [node], message, next: [next] }];
  });
}

/** Whether two addresses differ for certain: a name with the same port may lead to the other one. */
function isElsewhere(known: string, url: string): boolean {
  const [a, b] = [new URL(known), new URL(url)];
  const isNumeric = ({ hostname }: URL) => /^[\d.]+$|^\[/.test(hostname);
  return a.port !== b.port || (a.hostname !== b.hostname && isNumeric(a) === isNumeric(b));
}

/** A copy of a node that has moved: an old machine that came back. */
export function copiedNodes({ copies }: Observation): readonly Finding[] {
  return copies.map(({ node, url }) => ({
    code: 'node-copied',
    nodes: [node],
    message: `Two processes run as ${node.name}: the members use the one at ${withoutScheme(node.url)}, but another one runs at ${withoutScheme(url)}.`,
    next: [{ text: `Stop the one at ${withoutScheme(url)}, and do not start it again.` }],
  }));
}

/** Another program listens at the address of a node. */
export function otherPrograms(
  { nodes }: Observation,
  explained: ReadonlySet<ObservedNode>,
): readonly Finding[] {
  return nodes
    .filter(
      (node) =>
        !explained.has(node) &&
        // Else the others reach it.
        node.report === null &&
        (node.probeFailure?.type === 'stranger' || node.probeFailure?.type === 'foreign'),
    )
    .map((node) => ({
      code: 'other-program',
      nodes: [node],
      message: `${node.name} is not at its address: ${node.probeFailure?.reason}.`,
      next: [...removeReplaced(node, nodes), { text: showProgram(node) }],
    }));
}

/** A new node may have been started at the address of one that is gone for good. */
function removeReplaced(node: ObservedNode, nodes: readonly ObservedNode[]): readonly Suggestion[] {
  const other = nodes.find(({ id }) => id !== null && id === node.probeFailure?.foreignId);
  if (other === undefined || node.id === null) return [];
  // The other one is also at its own address.
  if (other.url !== node.url)
    return [{ text: `getent hosts ${new URL(node.url).hostname}   # is this the machine of ${node.name}?` }];
  return [{ raft: `config remove ${node.id}   # if ${other.name} has replaced it` }];
}

function showProgram({ url }: ObservedNode): string {
  const { port, protocol } = new URL(url);
  const usual = protocol === 'https:' ? '443' : '80';
  return `ss -ltnp 'sport = :${port || usual}'   # on its machine: shows that program`;
}

/** Nodes that have another address for the leader than the leader itself. They accept nothing from it. */
export function wrongAddresses({ leader, nodes }: Observation): readonly Finding[] {
  if (leader === null) return [];
  const addressIn = ({ status }: NodeReport): string | null | undefined =>
    status.members.find(({ id }) => id === leader.status.id)?.url;
  const [right, name] = [addressIn(leader), nodes.find(({ report }) => report === leader)?.name];
  return nodes.flatMap((node): readonly Finding[] => {
    const wrong = node.report === null ? right : addressIn(node.report);
    if (wrong == null || right == null || wrong === right || !isCutOff(node, leader)) return [];
    const message = `${node.name} does not follow ${name}, the leader: it uses the address ${wrong} for the leader, not ${right}.`;
    const next = {
      local: `node rejoin ${node.name}`,
      else: `raft node rejoin --data-dir DIR --server ${right}   # on the machine of ${node.name}, once it is stopped`,
    };
    return [{ code: 'wrong-address', nodes: [node], message, next: [next] }];
  });
}

/** Nodes that run, but whose certificate somebody does not accept. */
export function refusedCertificates(
  { nodes, peerProbes, leader, silentLeader }: Observation,
  explained: ReadonlySet<ObservedNode>,
): readonly Finding[] {
  return nodes
    .filter(({ report, probeFailure }) => report === null && probeFailure?.type === 'forbidden')
    .filter((node) => !explained.has(node))
    .map((node) => {
      const refusals = peerProbes.flatMap(({ from, to, answer }) =>
        to === node.id && answer.type === 'forbidden' ? [{ from, answer }] : [],
      );
      const refusing = nodes.filter(({ id }) => refusals.some(({ from }) => from === id));
      // What a majority accepts is right. Without a leader, a single node can be the one that is wrong.
      const isRight =
        refusing.length > 1 || refusing.some(({ report }) => report !== null && report === leader);
      const others = nodes.filter((other) => other !== node && other.report !== null);
      const areAll = isRight && refusing.length >= others.length;
      const who = refusing.length === 0 ? 'this machine' : areAll ? 'the other nodes' : names(refusing);
      const failure = refusals[0]?.answer ?? node.probeFailure;
      const reason = (failure?.reason ?? '').replace(/\.$/, '');
      const name = `${node.name}${node === silentLeader ? ', the leader,' : ''}`;
      return {
        code: 'certificate-refused',
        nodes: [node],
        message: `${name} runs, but ${who} cannot connect to it: ${reason}.`,
        next: [certificateSuggestion(node, findDenial(failure)?.cause, isRight ? undefined : who)],
      };
    });
}

/** `other` has refused the certificate, and may itself have the wrong one. */
function certificateSuggestion(
  node: ObservedNode,
  cause: DenialCause | undefined,
  other: string | undefined,
): Suggestion {
  if (cause === 'server-without-tls')
    return { text: `Restart it with --tls FILE, on the machine of ${node.name}.` };
  if (cause === 'client-without-tls')
    return {
      text: `Restart ${node.name} with --accept-plain, until all nodes and clients use TLS.`,
    };
  if (other !== undefined && (cause === 'server-untrusted' || cause === 'client-untrusted'))
    return {
      text: `raft tls show FILE   # for the file of ${node.name} and that of ${other}: they need the same authority`,
    };
  return {
    authority: 'tls renew',
    else: `raft tls renew   # then copy the new file of ${node.name} to its machine`,
  };
}

/** Nodes that other nodes reach, but this machine does not. The cluster has no problem with them. */
export function outOfReach({ nodes }: Observation, explained: ReadonlySet<ObservedNode>): readonly Finding[] {
  // A node that has just stopped may have answered another one before.
  const hidden = nodes.filter(
    (node) =>
      !explained.has(node) &&
      node.report !== null &&
      node.probeFailure !== undefined &&
      !['stopped', 'paused'].includes(node.probeFailure.type),
  );
  if (hidden.length === 0) return [];
  const reasons = hidden.map(({ name, probeFailure }) => `${name} (${probeFailure?.reason})`);
  const message = `This machine gets no response from ${reasons.join(', ')}, but the other nodes do.`;
  return [{ code: 'out-of-reach', nodes: hidden, message, next: [] }];
}
