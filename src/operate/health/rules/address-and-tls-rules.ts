// Health rules for addresses and certificates. A probe (a request for a node's report) fails as `foreign` if a node
// of another cluster responds, and as `stranger` if any other unexpected node or program does. `peerProbes` are the
// probes between members. `diagnosed` holds the nodes that earlier rules have already reported.

import type { NodeReport } from '../../../client/protocol/schema.ts';
import type { DenialCause } from '../../../lib/denial.ts';
import { stripScheme } from '../../../lib/node-url.ts';
import { pluralize } from '../../../lib/text/pluralize.ts';
import { quoteShellArg } from '../../../lib/text/quote.ts';
import { suggest } from '../../../lib/text/suggestion.ts';
import { DAY_MS } from '../../../lib/time.ts';
import {
  describeAuthorityDeadline,
  isDueForRenewal,
  OWN_AUTHORITY_PREFIX,
  RENEW_AUTHORITY_SUGGESTION,
} from '../../../net/tls/validity.ts';
import { isUserMachine } from '../../../raft/model/machine-name.ts';
import { type Finding, formatNodeNames, PLANNED_STEPS, type Suggestion } from '../finding.ts';
import { isTunnelled, mayBeLinkFailure } from '../indirect-nodes.ts';
import {
  findForeignReport,
  hasProbeFailure,
  isRunning,
  type Observation,
  type ObservedNode,
  type ProbeFailure,
} from '../observation.ts';
import { isCutOffFromLeader } from './availability-rules.ts';

/** Reports nodes of another cluster at this cluster's addresses. */
export function findOtherClusters({ nodes, leader, predecessor }: Observation): readonly Finding[] {
  const foreignNodes = nodes.filter((node) => hasProbeFailure(node, 'foreign'));
  const [first] = foreignNodes;
  if (first === undefined) return [];
  const respondingNodes = nodes.filter(isRunning);
  if (respondingNodes.length === 0) {
    const message = `No node of this cluster answers, and another cluster uses its addresses: ${first.probeFailure?.reason}.`;
    return [{ code: 'other-cluster', nodes: foreignNodes, message, suggestions: [suggest('cluster status')] }];
  }
  // If neither our nodes nor the foreign ones have ever committed an entry, they probably never formed a cluster.
  const haveNeverCommitted =
    foreignNodes.every(({ probeFailure }) => probeFailure?.foreignReport?.status.commitIndex === 0) &&
    respondingNodes.every(({ report }) => report.status.commitIndex === 0);
  if (leader === null && haveNeverCommitted) {
    const message = `${formatNodeNames([...respondingNodes, ...foreignNodes])} were started with different --peers, so they do not form a cluster.`;
    const advice = 'Start all nodes with the same --peers, and with new data directories.';
    return [{ code: 'other-cluster', nodes, message, suggestions: [advice] }];
  }
  // If the responder has another id than the member at that address, `findOtherPrograms` reports it instead.
  const otherClusterNodes = foreignNodes.filter((node) => findForeignReport(node) !== undefined);
  if (otherClusterNodes.length === 0) return [];
  const [own, others] = [formatNodeNames(respondingNodes), formatNodeNames(otherClusterNodes)];
  const reports = otherClusterNodes.flatMap(({ probeFailure }) => probeFailure?.foreignReport ?? []);
  const isPredecessor = reports.every(({ status }) => status.clusterId === predecessor?.clusterId);
  const isSuccessor = reports.some(
    ({ recoveredFrom }) => recoveredFrom?.clusterId === respondingNodes[0]?.report.status.clusterId,
  );
  const message = [
    `${others} ${otherClusterNodes.length === 1 ? 'belongs' : 'belong'} to a different cluster than ${own}, so they reject each other's connections.`,
    ...(isPredecessor ? [`The cluster of ${own} was recovered from that of ${others}.`] : []),
    ...(isSuccessor ? [`The cluster of ${others} was recovered from that of ${own}.`] : []),
    ...(leader !== null && reports.some(({ status }) => status.leaderId !== null) ? ['Both have a leader.'] : []),
  ].join(' ');
  // Restoring all nodes of a cluster that has a leader would undo the writes since the backup.
  const mayBeRestored = leader === null && !isPredecessor && !isSuccessor;
  const suggestions: readonly Suggestion[] = [PLANNED_STEPS, ...(mayBeRestored ? RESTORE_ONCE_SUGGESTIONS : [])];
  return [{ code: 'other-cluster', nodes: otherClusterNodes, message, suggestions }];
}

const RESTORE_ONCE_SUGGESTIONS: readonly Suggestion[] = [
  'Was a backup restored on each host? Restore it only once, and copy one directory to each node:',
  suggest('snapshot restore', [{ help: true }]),
];

/**
 * Reports members that run at an address other than the configured one. With a leader, the fix is a configuration
 * change. Without a leader, the others cannot tell a moved node from a copy of a partitioned node, so they vote for it
 * only after an operator confirms the move with `--moved`.
 */
export function findMovedNodes({ leader, nodes, peerProbes }: Observation): readonly Finding[] {
  const getConfiguredUrl = ({ id, report }: ObservedNode) =>
    report?.status.members.find((member) => member.id === id)?.url;
  const getUrl = ({ report, url }: ObservedNode) => report?.ownUrl ?? url;
  const moved = nodes.filter((node) => {
    const configuredUrl = getConfiguredUrl(node);
    const hasFailedProbe = peerProbes.some(({ to, response }) => to === node.id && response.type !== 'report');
    if (configuredUrl == null || node.probeFailure !== undefined) return false;
    const { ownUrl } = node.report ?? {};
    // Prefer the node's own word, because this host may use a tunnel.
    if (ownUrl !== undefined) return ownUrl !== configuredUrl && (hasFailedProbe || isOnlyVoter(node));
    return hasFailedProbe && areCertainlyDifferent(configuredUrl, node.url);
  });
  // Each moved node needs the new addresses of all moved nodes.
  const movedFlagValue = moved.map((node) => `${node.id}=${getUrl(node)}`).join();
  return moved.flatMap((node): readonly Finding[] => {
    const configuredUrl = getConfiguredUrl(node);
    const expectation = isOnlyVoter(node) ? 'the configuration lists' : 'the others expect';
    const addressText = `${node.name} is running at ${getUrl(node)}, but ${expectation} it at ${configuredUrl}`;
    if (leader !== null) {
      const correction = { action: 'add', nodes: [node], url: getUrl(node) } as const;
      if (!isOnlyVoter(node) && !isCutOffFromLeader(node, leader)) return [];
      return [{ code: 'node-moved', nodes: [node], message: `${addressText}.`, suggestions: [correction] }];
    }
    const message = `${addressText}${isOnlyVoter(node) ? '' : ', and do not vote for it'}.`;
    const machine = isUserMachine(node.report?.status.machine ?? 'kv') && 'FILE';
    const suggestion = suggest('node run', [{ 'data-dir': 'DIR', machine, moved: movedFlagValue }], 'on its host');
    return [
      {
        code: 'node-moved',
        nodes: [node],
        message,
        suggestions: [{ restart: `Stop ${node.name}, and run: ${suggestion}` }],
      },
    ];
  });
}

function isOnlyVoter({ id, report }: ObservedNode): boolean {
  return report?.status.members.every((member) => member.id === id || member.part === 'learner') === true;
}

/** Whether two URLs certainly differ. A hostname and an IP address with the same port may be the same endpoint. */
function areCertainlyDifferent(configuredUrl: string, url: string): boolean {
  const [a, b] = [new URL(configuredUrl), new URL(url)];
  const isIpAddress = ({ hostname }: URL) => /^[\d.]+$|^\[/.test(hostname);
  return a.port !== b.port || (a.hostname !== b.hostname && isIpAddress(a) === isIpAddress(b));
}

/** Reports a second process with a member's id, for example on a host that came back after the node moved away. */
export function findCopiedNodes({ duplicateProcesses }: Observation): readonly Finding[] {
  return duplicateProcesses.map(({ node, url }) => ({
    code: 'node-copied',
    nodes: [node],
    message: `Two processes are running as ${node.name}: the members use the one at ${stripScheme(node.url)}, but there is another at ${stripScheme(url)}.`,
    suggestions: [`Stop the one at ${stripScheme(url)}, and do not start it again.`],
  }));
}

/** Reports nodes whose address is taken by another program or node. */
export function findOtherPrograms({ nodes }: Observation, diagnosed: ReadonlySet<ObservedNode>): readonly Finding[] {
  // Skip a node that counts as running despite the failed probe: other members reach it and have relayed its report.
  const displaced = nodes.filter((node) => !isRunning(node) && hasProbeFailure(node, 'stranger', 'foreign'));
  return displaced
    .filter((node) => !diagnosed.has(node))
    .map((node) => ({
      code: 'other-program',
      nodes: [node],
      message: `${node.name} is not at its address: ${node.probeFailure?.reason}.`,
      suggestions: [...suggestIfReplaced(node, nodes), PLANNED_STEPS],
    }));
}

/** Suggests a next step if another member responds at the address of `node`, and so may have replaced it. */
function suggestIfReplaced(node: ObservedNode, nodes: readonly ObservedNode[]): readonly Suggestion[] {
  const responder = nodes.find(({ id }) => id !== null && id === node.probeFailure?.responderId);
  if (responder === undefined || node.id === null) return [];
  // The responder has a different address of its own, so the hostname of `node` may resolve to the wrong host.
  if (responder.url !== node.url)
    return [`getent hosts ${quoteShellArg(new URL(node.url).hostname)}   # is this the host of ${node.name}?`];
  return [{ action: 'remove', nodes: [node], replacement: responder }];
}

/** Reports nodes whose configuration has the wrong address for the leader. They accept no messages from it. */
export function findWrongLeaderAddresses({ leader, nodes }: Observation): readonly Finding[] {
  if (leader === null) return [];
  const findLeaderAddress = ({ status }: NodeReport): string | null | undefined =>
    status.members.find(({ id }) => id === leader.status.id)?.url;
  const [leaderUrl, leaderName] = [findLeaderAddress(leader), nodes.find(({ report }) => report === leader)?.name];
  if (leaderUrl == null) return [];
  return nodes.filter(isRunning).flatMap((node): readonly Finding[] => {
    const assumedLeaderUrl = findLeaderAddress(node.report);
    if (assumedLeaderUrl == null || assumedLeaderUrl === leaderUrl || !isCutOffFromLeader(node, leader)) return [];
    const message = `${node.name} does not follow ${leaderName}, the leader: it uses the address ${assumedLeaderUrl} for the leader, not ${leaderUrl}.`;
    return [{ code: 'wrong-address', nodes: [node], message, suggestions: [PLANNED_STEPS] }];
  });
}

/** Reports running nodes whose certificate is rejected by this host or by other members. */
export function findRejectedCertificates(
  { nodes, peerProbes, leader, unresponsiveLeader }: Observation,
  diagnosed: ReadonlySet<ObservedNode>,
): readonly Finding[] {
  return nodes
    .filter(({ report, probeFailure }) => report === null && probeFailure?.type === 'forbidden')
    .filter((node) => !diagnosed.has(node))
    .map((node) => {
      const rejections = peerProbes.flatMap(({ from, to, response }) =>
        to === node.id && response.type === 'forbidden' ? [{ from, response }] : [],
      );
      const rejectingNodes = nodes.filter(({ id }) => rejections.some(({ from }) => from === id));
      // Trust a rejection by the leader or by several nodes. Any other single node may itself be misconfigured.
      const isConfirmed =
        rejectingNodes.length > 1 || rejectingNodes.some(({ report }) => report !== null && report === leader);
      const others = nodes.filter((other) => other !== node && other.report !== null);
      const isRejectedByAll = isConfirmed && rejectingNodes.length >= others.length;
      const rejectingNames = isRejectedByAll ? 'the other nodes' : formatNodeNames(rejectingNodes);
      const rejectedBy = rejectingNodes.length === 0 ? 'this host' : rejectingNames;
      const failure = rejections[0]?.response ?? node.probeFailure;
      const reason = (failure?.reason ?? '').replace(/\.$/, '');
      const name = `${node.name}${node === unresponsiveLeader ? ', the leader,' : ''}`;
      return {
        code: 'certificate-refused',
        nodes: [node],
        message: `${name} is running, but ${rejectedBy} cannot connect to it: ${reason}.`,
        suggestions: [suggestCertificateFix(node, failure?.denial?.cause, isConfirmed ? undefined : rejectedBy)],
      };
    });
}

/** `suspectRejecterName` names the side that rejected the node, if that side may itself have the wrong certificate. */
function suggestCertificateFix(
  node: ObservedNode,
  cause: DenialCause | undefined,
  suspectRejecterName: string | undefined,
): Suggestion {
  if (cause === 'server-without-tls') return { restart: `Restart ${node.name} with --tls FILE.` };
  if (cause === 'client-without-tls')
    return { restart: `Restart ${node.name} with --accept-plain, until all nodes and clients use TLS.` };
  if (suspectRejecterName !== undefined && (cause === 'server-untrusted' || cause === 'client-untrusted'))
    return suggest(
      'tls show',
      ['FILE'],
      `compare the certificates of ${node.name} and ${suspectRejecterName}: they need the same authority`,
    );
  return { action: 'renew', nodes: [node] };
}

/** Reports nodes that other members reach but this host does not. The cluster itself is not affected. */
export function findNodesOutOfReach({ nodes }: Observation, diagnosed: ReadonlySet<ObservedNode>): readonly Finding[] {
  // Through a tunnel, the advertised addresses are not expected to work.
  const isExpected = (failure: ProbeFailure) => isTunnelled(nodes) && mayBeLinkFailure(failure);
  // Skip stopped and paused nodes: other members may have relayed a report from just before the node stopped.
  const outOfReach = nodes
    .filter((node) => isRunning(node) && node.probeFailure && !isExpected(node.probeFailure))
    .filter((node) => !diagnosed.has(node) && !hasProbeFailure(node, 'stopped', 'paused'));
  if (outOfReach.length === 0) return [];
  const reasons = outOfReach.map(({ name, probeFailure }) => `${name} (${probeFailure?.reason})`);
  const message = `This host cannot reach ${reasons.join(', ')}, but the other nodes can.`;
  return [{ code: 'out-of-reach', nodes: outOfReach, message, suggestions: [] }];
}

/** Reports node certificates that expire soon, as one problem, because one command renews them all, and each such CA. */
export function findExpiringCertificates({ nodes, atMs }: Observation): readonly Finding[] {
  const expiring = nodes.filter(isRunning).flatMap((node) => {
    // Nodes without TLS report no certificate.
    const { certificate, stats } = node.report;
    if (certificate === undefined || !isDueForRenewal(certificate, stats.atMs)) return [];
    return [{ node, leftMs: certificate.endsMs - stats.atMs, ...certificate }];
  });
  return [...new Set(expiring.map(({ authority }) => authority))].map((authority) => {
    const group = expiring.filter((each) => each.authority === authority);
    const [affected, remainingMs] = [group.map(({ node }) => node), group.map(({ leftMs }) => leftMs)];
    const names = formatNodeNames(affected);
    const message =
      authority === undefined
        ? `The ${affected.length === 1 ? 'certificate' : 'certificates'} of ${names} ${describeExpiry(remainingMs)}.`
        : `The certificate of the CA ${authority}, used by ${names}, ${describeExpiry([Math.min(...remainingMs)])}.`;
    const finding = { code: 'certificate-expires', nodes: affected, message } as const;
    if (authority === undefined) return { ...finding, suggestions: [{ action: 'renew', nodes: affected }] };
    const renewal = authority.startsWith(OWN_AUTHORITY_PREFIX)
      ? ({ action: 'renew', nodes: affected, replacesAuthority: true } as const)
      : RENEW_AUTHORITY_SUGGESTION;
    const endsMs = Math.min(...group.map((each) => each.endsMs));
    return { ...finding, suggestions: [renewal, describeAuthorityDeadline(endsMs, atMs)] };
  });
}

function describeExpiry(remainingMs: readonly number[]): string {
  const days = Math.floor(Math.min(...remainingMs) / DAY_MS);
  const earliestText = days < 0 ? 'has expired' : `expires ${days === 0 ? 'today' : `in ${pluralize(days, 'day')}`}`;
  return remainingMs.length === 1 ? earliestText : `expire soon: the first ${earliestText}`;
}

export function findPlaintextNodes({ nodes, membershipSource }: Observation): readonly Finding[] {
  const open = nodes.filter(({ report }) => report?.acceptsPlain);
  if (open.length === 0) return [];
  const names = formatNodeNames(open);
  const message = `Anyone can read and change all data through ${names}, without TLS or a credential.`;
  const plainMembers = (membershipSource?.members ?? []).filter(({ url }) => url?.startsWith('http:'));
  const suggestions: readonly Suggestion[] = [
    ...(plainMembers.length === 0
      ? []
      : ['Finish the move to TLS: see docs/guides/tls.md#move-a-running-cluster-to-tls']),
    { restart: `Once all members and clients use https://, restart ${names} without --accept-plain.` },
  ];
  return [{ code: 'accepts-plain', nodes: open, message, suggestions }];
}

/** A name holds only while a member lists it. */
export function findDifferentDenyLists({ nodes }: Observation): readonly Finding[] {
  const running = nodes.filter(isRunning);
  const suggestions = ['Give every node the same names in its --deny-file.'];
  const groups = [...new Set(running.map(({ report }) => report.denyList?.digest))]
    .map((digest) => running.filter(({ report }) => report.denyList?.digest === digest))
    .map((group) => ({ group, count: group[0]?.report.denyList?.count }))
    .sort((a, b) => (b.count ?? -1) - (a.count ?? -1) || b.group.length - a.group.length);
  // The member that lists the name may be down, so that only the other nodes' copies show it.
  const gap = running.find(({ report }) => report.denyGap !== undefined)?.report.denyGap;
  if (gap !== undefined) {
    const lacking = running.filter(({ report }) => report.denyGap?.name === gap.name);
    const message = `The deny lists differ: node ${gap.listedBy} lists ${JSON.stringify(gap.name)}, but ${formatNodeNames(lacking)} ${lacking.length === 1 ? 'does' : 'do'} not. The name is denied only while a member lists it.`;
    return [{ code: 'deny-lists-differ', nodes: lacking, message, suggestions }];
  }
  if (groups.length < 2) return [];
  const parts = groups.map(({ group, count }, i) => {
    const list = count === undefined ? 'no list' : `${i === 0 ? 'a' : 'another'} list of ${pluralize(count, 'name')}`;
    return `${formatNodeNames(group)} ${group.length === 1 ? 'has' : 'have'} ${list}`;
  });
  const message = `The deny lists differ, so a denied client may still have access: ${parts.join('; ')}.`;
  return [{ code: 'deny-lists-differ', nodes: groups.slice(1).flatMap(({ group }) => group), message, suggestions }];
}

/** Shows only the number of the line, which may hold a token. */
export function findUnclearDenyLines({ nodes }: Observation): readonly Finding[] {
  const unclear = nodes.filter(isRunning).filter(({ report }) => report.denyList?.unclearLine !== undefined);
  const groups = Map.groupBy(unclear, ({ report }) => report.denyList?.unclearLine);
  return [...groups].map(([line, group]) => ({
    code: 'deny-line-unclear',
    nodes: group,
    message: `Line ${line} of the deny file of ${formatNodeNames(group)} is not one name, so a client may still have access.`,
    suggestions: ['Write one name a line, in double quotes if it has spaces, and put # before a remark.'],
  }));
}
