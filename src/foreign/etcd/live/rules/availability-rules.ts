// Health rules for etcd's availability: lost quorum, split brain, down or partitioned members, stale addresses.
// `diagnosed` holds the members that an earlier rule has reported. A `silent` member accepts connections but hangs.

import { quoteShellArg } from '../../../../lib/text/quote.ts';
import { suggest } from '../../../../lib/text/suggestion.ts';
import {
  describeMissingNodes,
  describeProbeFailure,
  type Finding,
  formatNodeNames,
  suggestForFailure,
  suggestNetworkChecks,
} from '../../../../operate/health/finding.ts';
import {
  classifyEtcdWrites,
  computeAvailability,
  isDown,
  isUpButUnreachable,
  listUnknownVersions,
} from '../availability.ts';
import { suggestServerCertificateFix } from '../certificate-problems.ts';
import { formatStep, type InstallationAdvice } from '../installation-advice.ts';
import { type EtcdMember, type EtcdObservation, getActivePeerSamples, isMemberRunning } from '../observation.ts';
import { type EtcdRule, type EtcdRuleContext, pickCommandTarget, suggestReplacement } from '../rule.ts';
import { hasNoPeerTraffic } from '../traffic.ts';

const COMPARE_DATA_SUGGESTION = suggest(
  'status',
  ['DIR', 'DIR'],
  'if quorum is permanently lost: compares copies of the surviving data directories, and shows which to recover from',
);

const MORE_ENDPOINTS_SUGGESTION = 'If it has other members, give their addresses too: --endpoints URL,URL';

const STARTUP_WAIT_SUGGESTION =
  'After starting, etcd answers only once it can reach a quorum. Its log shows what prevents that, such as an expired peer certificate.';

/** Reports members at whose address another cluster answers, and that their peers have lost. */
export const findMembersInOtherClusters: EtcdRule = (observation, context) =>
  observation.members
    .filter((member) => member.probeFailure?.type === 'foreign' && isDown(member))
    .map((member) => ({
      code: 'other-cluster',
      nodes: [member],
      message: `The cluster has split: ${member.probeFailure?.reason}, the address of ${member.name}. Writes to it do not reach ${formatNodeNames(observation.running)}. This happens if a member is restored alone.`,
      suggestions: [
        `To keep the data of ${member.name}, stop the other members and restore them too. To keep theirs:`,
        formatStep(member.name, context.advice.stop),
        // A change of members needs a leader.
        ...(observation.hasLeader ? suggestReplacement(member, pickCommandTarget(observation), context) : []),
      ],
    }));

/** Reports the endpoints that belong to an unrelated cluster. All other rules look at one cluster only. */
export const findOtherEtcdClusters: EtcdRule = ({ otherClusterResults: results, members, clusterId }) => {
  const atMemberUrls = results.filter(({ url }) => members.some(({ clientUrls }) => clientUrls.includes(url)));
  const otherClusterResults = results.filter(
    ({ status }) => !atMemberUrls.some((each) => each.status?.id === status?.id),
  );
  if (otherClusterResults.length === 0) return [];
  const urls = otherClusterResults.map(({ url }) => url).join(', ');
  const ids = [...new Set(otherClusterResults.map(({ status }) => status?.clusterId))].join(', ');
  const message = `The addresses belong to different clusters: ${urls} to ${ids}, and the others to ${clusterId} (shown here).`;
  return [{ code: 'other-cluster', nodes: [], message, suggestions: ['Give the addresses of one cluster.'] }];
};

/** Reports two parts of one cluster that both commit writes. Only the operator knows which part to keep. */
export const findSplitBrain: EtcdRule = ({ splitBrainResults, running }) => {
  if (splitBrainResults.length === 0) return [];
  const nodes = running.filter(({ pollResult }) => splitBrainResults.includes(pollResult));
  const others = formatNodeNames(running.filter((member) => !nodes.includes(member)));
  const splitOffNames =
    nodes.length === splitBrainResults.length
      ? formatNodeNames(nodes)
      : splitBrainResults.map(({ url }) => url).join(', ');
  const message = `The cluster has split: writes to ${splitOffNames} do not reach ${others}. Each side has its own leader and member list. This happens if a member is started with --force-new-cluster.`;
  const suggestions = [
    'Send all clients to one side. Stop the other side, and keep its data directories: they may have writes that exist nowhere else.',
    suggest('log diff', ['DIR', 'DIR'], 'with a data directory from each side: shows where they differ'),
  ];
  return [{ code: 'other-cluster', nodes, message, suggestions }];
};

export const findLostEtcdQuorum: EtcdRule = (observation, context) => {
  const { members, running, alarms } = observation;
  const { voterCount, quorum, servingVoters } = computeAvailability(observation);
  const missing = members.filter(
    (member) => !isMemberRunning(member) && !member.isLearner && !isUpButUnreachable(member),
  );
  if (servingVoters.length >= quorum || missing.length === 0) return [];
  const runningVoters = running.filter(({ isLearner }) => !isLearner);
  // Enough voters are up to elect a leader.
  if (runningVoters.length + members.filter(isUpButUnreachable).length >= quorum) return [];
  // No member has returned the member list.
  if (runningVoters.length === 0 && members.every(({ peerUrls }) => peerUrls.length === 0)) {
    const message = `No member answers: ${describeMissingNodes(missing, { isTotalOutage: true })}.`;
    const suggestions = [
      MORE_ENDPOINTS_SUGGESTION,
      ...suggestForFailure(missing, ['silent'], () => [STARTUP_WAIT_SUGGESTION]),
      ...suggestMemberRestarts(missing, context),
      COMPARE_DATA_SUGGESTION,
    ];
    return [{ code: 'no-quorum', nodes: missing, message, suggestions }];
  }
  // Ignore etcd's alarms: they also stop writes, but do not show that the quorum is lost.
  const isOutageCertain = classifyEtcdWrites({ ...observation, alarms: [] }) === 'refused';
  const reason = `${describeMissingNodes(missing)}. A quorum needs ${quorum} of ${voterCount} voters`;
  const message = isOutageCertain
    ? `Writes are not possible: ${reason}.`
    : `It is unknown whether writes are possible: ${reason}.${describeLeaderless(runningVoters)}`;
  const suggestions = [
    ...(isOutageCertain ? [] : ['Run this command on a member that does not answer here.']),
    ...suggestMemberRestarts(missing, context),
    ...suggestUpgradeCrashFix(observation),
    ...(isOutageCertain && alarms.length === 0 && missing.some(({ hasStarted }) => hasStarted)
      ? [COMPARE_DATA_SUGGESTION]
      : []),
  ];
  return [{ code: isOutageCertain ? 'no-quorum' : 'out-of-reach', nodes: missing, message, suggestions }];
};

/** Returns a sentence if no responding voter has a leader. Unreachable members may still follow a leader. */
function describeLeaderless(runningVoters: readonly EtcdMember[]): string {
  if (runningVoters.length === 0 || runningVoters.some(({ reported }) => reported?.hasLeader === true)) return '';
  return ` ${formatNodeNames(runningVoters)} ${runningVoters.length === 1 ? 'has' : 'have'} no leader.`;
}

/** During an upgrade from 3.4, a request that only the new version supports crashes the 3.4 members. */
function suggestUpgradeCrashFix({ running }: EtcdObservation): readonly string[] {
  const newVersion = running
    .flatMap(({ reported }) => (reported.clusterVersion === '3.4' ? (reported.version ?? []) : []))
    .find((version) => !version.startsWith('3.4.'));
  if (newVersion === undefined) return [];
  return [
    `The cluster was being upgraded from 3.4. If the others exit with "panic: not implemented", start them with ${newVersion}.`,
  ];
}

/** Reports each unresponsive member that no earlier rule, such as the one for lost quorum, has explained. */
export const findMissingMembers: EtcdRule = (observation, context) => {
  const { members, leader } = observation;
  return members
    .filter((member) => !isMemberRunning(member) && member.hasStarted && !context.diagnosed.has(member))
    .map((member): Finding => {
      if (isUpButUnreachable(member) || lacksAddress(member))
        return buildOutOfReachFinding(member, member === leader, context.advice);
      const reason = describeProbeFailure([member]);
      const isUnresponsive = member.probeFailure?.type === 'silent';
      // If the other members have no connection to this member either, the fault is not on this host.
      const isUnheardByPeers = !isUnresponsive && member.isConnected === false;
      const peersNote = isUnheardByPeers ? ', and the other members receive no messages from it' : '';
      const subject = member === leader ? `${member.name}, the last leader,` : member.name;
      const leaderNote = member === leader ? ' There is no other leader yet.' : '';
      return {
        code: isUnresponsive ? 'node-paused' : 'node-down',
        nodes: [member],
        message: `${subject} ${reason}${peersNote}.${leaderNote}`,
        suggestions: suggestMemberRestarts([member], context),
      };
    });
};

function buildOutOfReachFinding(member: EtcdMember, isLeader: boolean, advice: InstallationAdvice): Finding {
  const subject = isLeader ? `the leader ${member.name}` : member.name;
  const conclusion = isUpButUnreachable(member) ? 'but the other members do' : 'so its state is unknown';
  const message = `This host gets no response from ${subject} (${member.probeFailure?.reason}), ${conclusion}.`;
  const suggestion = suggestServerCertificateFix(member.probeFailure, member.name, advice) ?? suggestEndpoint(member);
  return { code: 'out-of-reach', nodes: [member], message, suggestions: [suggestion] };
}

function lacksAddress(member: EtcdMember): boolean {
  return member.probeFailure?.isUnobserved === true && !isDown(member);
}

function suggestEndpoint({ name }: EtcdMember): string {
  return `Give an address of ${name} that works from this host, with --endpoints or --server.`;
}

/** Leaves out members for which an earlier rule has found a cause that a restart would not fix. */
function suggestMemberRestarts(
  members: readonly EtcdMember[],
  { advice, diagnosed }: EtcdRuleContext,
): readonly string[] {
  const missing = members.filter((member) => !diagnosed.has(member) && !lacksAddress(member));
  return [
    ...members.filter(lacksAddress).map(suggestEndpoint),
    ...suggestForFailure(missing, ['silent'], (names) => [
      `ps -o pid,stat,pcpu,args -C ${advice.processName}   # on ${names}: if STAT shows T, resume it with kill -CONT PID, or else check its log`,
    ]),
    // `stranger`: another member responds at this member's address.
    ...suggestForFailure(missing, ['refused', 'stranger'], (names) => [
      formatStep(names, advice.start),
      suggest('log verify', [advice.dataDirectory], 'if etcd exits again: checks its data directory for damage'),
    ]),
    ...suggestNetworkChecks(missing),
    ...missing.flatMap(({ name, probeFailure }) => suggestServerCertificateFix(probeFailure, name, advice) ?? []),
  ];
}

/** Reports running voters that do not follow the leader or cannot reach it. `isLate` means stale poll data. */
export const findPartitionedMembers: EtcdRule = (observation, { diagnosed }) => {
  const { leader, running } = observation;
  if (leader === null || !isMemberRunning(leader)) return [];
  const { servingVoters } = computeAvailability(observation);
  const partitioned = running.filter(
    (member) => !member.isLearner && !member.isLate && !diagnosed.has(member) && !servingVoters.includes(member),
  );
  if (partitioned.length === 0) return [];
  const [is, does, it] = partitioned.length === 1 ? ['is', 'does', 'it'] : ['are', 'do', 'them'];
  const diskSuggestion = `iostat -x 1   # on ${formatNodeNames(partitioned)}: a hung disk has the same symptoms`;
  const isUnheardByPeers = partitioned.every(({ isConnected }) => isConnected === false);
  // If its peers do not hear from a member, it may still follow the leader: perhaps only its responses are lost.
  const message = isUnheardByPeers
    ? `${formatNodeNames(partitioned)} ${is} running, but ${leader.name}, the leader, gets no answers from ${it}.`
    : `${formatNodeNames(partitioned)} ${is} running, but ${does} not follow ${leader.name}, the leader.`;
  const suggestions = [...suggestTwoWayPeerTest(partitioned[0], leader), diskSuggestion];
  return [{ code: 'partition', nodes: partitioned, message, suggestions }];
};

/** Reports followers that do not hear from each other. Writes are not affected, but the next election is. */
export const findDisconnectedFollowers: EtcdRule = (observation, context) => {
  const { diagnosed } = context;
  const { disconnectedFollowers } = computeAvailability(observation);
  const [first, second] = disconnectedFollowers;
  if (first === undefined || disconnectedFollowers.some((member) => diagnosed.has(member))) return [];
  // A single disconnected follower is probably cut off from a member that an earlier rule has reported.
  if (second === undefined && observation.running.some((member) => diagnosed.has(member))) return [];
  const unreachable = findMemberUnreachableByPeers(observation);
  if (unreachable !== undefined && !diagnosed.has(unreachable) && !disconnectedFollowers.includes(unreachable)) {
    const message = `The other members cannot connect to ${unreachable.name} at ${unreachable.peerUrls.join(', ')}. If the leader fails, the election may fail too.`;
    const suggestions = [
      ...suggestPeerTest(first, unreachable),
      ...suggestAddressChange(unreachable, pickCommandTarget(observation), context),
    ];
    return [{ code: 'partition', nodes: [unreachable], message, suggestions }];
  }
  const message =
    second === undefined
      ? `${first.name} receives no messages from another follower. If the leader fails, the election may fail too.`
      : `${formatNodeNames(disconnectedFollowers)} receive no messages from each other. If the leader fails, the election may fail too.`;
  return [
    { code: 'partition', nodes: disconnectedFollowers, message, suggestions: suggestTwoWayPeerTest(first, second) },
  ];
};

/** Before 3.5.31 and 3.6.12, `member update` clears a learner's flag, so that it can never be promoted. */
function suggestAddressChange(member: EtcdMember, via: readonly EtcdMember[], context: EtcdRuleContext) {
  const { id, name, isLearner } = member;
  if (!isLearner)
    return [`${context.etcdctl(via, `member update ${id} --peer-urls=URL`)}   # if ${name} has another address`];
  return [
    `If ${name} has another address, replace it, because member update can break a learner:`,
    ...suggestReplacement({ ...member, peerUrls: ['URL'] }, via, context),
  ];
}

/** Finds a member to which several peers all fail to connect. Its own outgoing connections may still work. */
function findMemberUnreachableByPeers({ running }: EtcdObservation): EtcdMember | undefined {
  const links = running.flatMap(({ pollResult }) => getActivePeerSamples(pollResult));
  return running.find(({ id, peerUrls }) => {
    const incoming = links.filter(({ labels }) => labels.Remote === id);
    return peerUrls.length > 0 && incoming.length > 1 && incoming.every(({ value }) => value === 0);
  });
}

/** Reports that a quorum of voters responds but none is leader. */
export const findMissingEtcdLeader: EtcdRule = (observation) => {
  const { running, leader, hasLeader } = observation;
  const runningVoters = running.filter(({ isLearner }) => !isLearner);
  if (hasLeader || leader !== null || runningVoters.length < computeAvailability(observation).quorum) return [];
  const peerTests = suggestTwoWayPeerTest(runningVoters[0], runningVoters[1]);
  // Also check the traffic: if packets are dropped, etcd still counts the connections as active.
  const knowsKeepAlives = listUnknownVersions(observation).length === 0;
  const areDisconnected = runningVoters.every(
    ({ isConnected, pollResult }) =>
      isConnected === false || (knowsKeepAlives && hasNoPeerTraffic(pollResult.readings)),
  );
  if (runningVoters.length > 1 && areDisconnected) {
    const message = `Writes are not possible: ${formatNodeNames(runningVoters)} are running, but receive no messages from each other.`;
    return [{ code: 'partition', nodes: runningVoters, message, suggestions: peerTests }];
  }
  // A member that is blocked on its disk does not notice that its leader has stepped down.
  const withStaleLeader = runningVoters.filter(({ reported }) => reported.hasLeader);
  const message = 'No leader, although enough members are running. Their responses do not show why.';
  const suggestions = [
    'Check again in a few seconds: an election may be in progress. If there is still no leader:',
    `iostat -x 1   # on ${formatNodeNames(withStaleLeader.length > 0 ? withStaleLeader : runningVoters)}: is the disk hung?`,
    ...peerTests,
  ];
  return [{ code: 'no-leader', nodes: [], message, suggestions }];
};

/** Suggests testing the connection in both directions, because it may fail in only one. */
function suggestTwoWayPeerTest(one: EtcdMember | undefined, other: EtcdMember | undefined): readonly string[] {
  const [forwardTest, logHint] = suggestPeerTest(one, other);
  return [forwardTest, ...suggestPeerTest(other, one).slice(0, 1), logHint].filter((each) => each !== undefined);
}

/** Returns two suggestions: a `curl` command that tests the connection, and a hint to read the log. */
function suggestPeerTest(from: EtcdMember | undefined, to: EtcdMember | undefined): readonly string[] {
  const [url] = to?.peerUrls ?? [];
  if (from === undefined || to === undefined || url === undefined) return [];
  // Without these flags (certificate, HTTP/1.1), even a healthy peer would close the connection.
  const [tlsFlags, filesNote] = url.startsWith('https:')
    ? ['--http1.1 --cacert CA --cert CERT --key KEY ', ' (take CA, CERT and KEY from its --peer-* flags)']
    : ['', ''];
  return [
    `curl -m 2 ${tlsFlags}${quoteShellArg(`${url}/version`)}   # on ${from.name}${filesNote}: does ${to.name} answer?`,
    `If it does, the log of ${from.name} shows why they cannot connect, such as an expired certificate.`,
  ];
}

/** Reports removed members that still run, as happens if they were partitioned during the removal. */
export const findRemovedMembers: EtcdRule = ({ removedResults }) =>
  removedResults.map(({ url }) => ({
    code: 'not-added',
    nodes: [],
    message: `The member at ${url} was removed from the cluster, but is still running.`,
    suggestions: ['Stop it, and move its data directory aside.'],
  }));

/** Reports unresponsive addresses that are not in the member list, unless a member is down and so may own them. */
export const findUnlistedAddresses: EtcdRule = ({ unlistedResults, members }) =>
  (members.every(isMemberRunning) ? unlistedResults : []).map(({ url, failure }) => ({
    code: 'out-of-reach',
    nodes: [],
    message: `${url} is not in the member list, and does not respond: ${failure?.reason}.`,
    suggestions: ['If its member was removed, take it out of the endpoints of all clients.'],
  }));

/** Reports members that were added but have never started. They count as voters that are down. */
export const findUnstartedMembers: EtcdRule = (observation, { etcdctl }) =>
  observation.members
    .filter(({ hasStarted }) => !hasStarted)
    .map((member) => ({
      code: 'change-stuck',
      nodes: [member],
      message: `The member at ${member.peerUrls.join(', ')} was added, but has never started.`,
      suggestions: [
        'Start it with --initial-cluster-state=existing, or remove it, which needs a majority:',
        etcdctl(pickCommandTarget(observation), `member remove ${member.id}`),
        'If etcd logs "permanently removed" at startup, move its data directory aside: it is from an earlier member.',
      ],
    }));
