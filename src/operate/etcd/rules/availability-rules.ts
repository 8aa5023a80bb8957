import {
  describeFailure,
  describeMissing,
  type Finding,
  names,
  type Suggestion,
} from '../../health/finding.ts';
import { availabilityOf, isDown, isOutOfReach, writesOf } from '../availability.ts';
import { serverCertificateAdvice } from '../certificate-trouble.ts';
import { isRunning, type Member, type Observation } from '../observation.ts';
import { anyOf, type Rule } from '../rule.ts';
import { getsNothing } from '../traffic.ts';

const WHICH_ONE: Suggestion = {
  text: 'raft status DIR DIR   # with copies of all data directories, if none comes back: which one to continue from',
};

const OTHERS: Suggestion = {
  text: 'If it has other members, give their addresses too: --endpoints URL,URL',
};

const WAITING: Suggestion = {
  text: 'After a start, etcd answers only once it reaches a majority. Its log shows what prevents that, such as an expired peer certificate.',
};

/** Addresses that belong to another cluster. Everything else is said about one cluster. */
export const otherClusters: Rule = ({ strangers, clusterId }) => {
  if (strangers.length === 0) return [];
  const urls = strangers.map(({ url }) => url).join(', ');
  const ids = [...new Set(strangers.map(({ status }) => status?.clusterId))].join(', ');
  const message = `The addresses belong to different clusters: ${urls} to ${ids}, the others to ${clusterId}, which is shown.`;
  return [
    { code: 'other-cluster', nodes: [], message, next: [{ text: 'Give the addresses of one cluster.' }] },
  ];
};

/** Two parts of one cluster commit writes. Which of them matter, only the operator knows. */
export const splitBrain: Rule = ({ splitOff, members }) => {
  if (splitOff.length === 0) return [];
  const running = members.filter(isRunning);
  const nodes = running.filter(({ answer }) => splitOff.includes(answer));
  const others = names(running.filter((member) => !nodes.includes(member)));
  const part = nodes.length === splitOff.length ? names(nodes) : splitOff.map(({ url }) => url).join(', ');
  const message = `The cluster has split: writes to ${part} do not reach ${others}. Each part has its own leader and member list, as after --force-new-cluster.`;
  const next = [
    'Send all clients to one part. Stop the other part, and keep its data directories: they may have writes that exist nowhere else.',
    'raft log diff DIR DIR   # with a data directory of each part: shows where they differ',
  ];
  return [{ code: 'other-cluster', nodes, message, next: next.map((text) => ({ text })) }];
};

/** Too few voters take part in writes. */
export const lostQuorum: Rule = (observation) => {
  const { members, alarms } = observation;
  const { voters, quorum, serving } = availabilityOf(observation);
  const missing = members.filter(
    (member) => !isRunning(member) && !member.isLearner && !isOutOfReach(member),
  );
  if (serving.length >= quorum || missing.length === 0) return [];
  const running = members.filter((member) => isRunning(member) && !member.isLearner);
  // The others can elect a leader.
  if (running.length + members.filter(isOutOfReach).length >= quorum) return [];
  // Then there is no list of the members.
  if (running.length === 0 && members.every(({ peerUrls }) => peerUrls.length === 0)) {
    const message = `No member answers: ${describeMissing(missing)}.`;
    const waiting = missing.some(({ probeFailure }) => probeFailure?.type === 'silent') ? [WAITING] : [];
    const next = [OTHERS, ...waiting, ...bringBack(missing), WHICH_ONE];
    return [{ code: 'no-quorum', nodes: missing, message, next }];
  }
  const isKnown = writesOf({ ...observation, alarms: [] }) === 'refused';
  const why = `${describeMissing(missing)}, and ${quorum} of ${voters} voters are needed`;
  const message = isKnown
    ? `Writes are not possible: ${why}.`
    : `It is unknown whether writes are possible: ${why}.${alone(running)}`;
  const next = [
    ...(isKnown ? [] : [{ text: 'Run this command on the machine of a member that does not answer here.' }]),
    ...bringBack(missing),
    ...upgradeStopped(observation),
    ...(isKnown && alarms.length === 0 && missing.some(({ hasStarted }) => hasStarted) ? [WHICH_ONE] : []),
  ];
  return [{ code: isKnown ? 'no-quorum' : 'out-of-reach', nodes: missing, message, next }];
};

/** Members that are cut off from this machine may still serve each other. */
function alone(running: readonly Member[]): string {
  if (running.length === 0 || running.some(({ facts }) => facts?.hasLeader === true)) return '';
  return ` ${names(running)} ${running.length === 1 ? 'has' : 'have'} no leader.`;
}

/** In a cluster that is being upgraded, one request of the new version ends the members of the old one. */
function upgradeStopped({ members }: Observation): readonly Suggestion[] {
  const newer = members.filter(isRunning).find(({ facts: { version, clusterVersion } }) => {
    return clusterVersion === '3.4' && version !== null && !version.startsWith('3.4.');
  });
  if (newer === undefined) return [];
  const { version } = newer.facts;
  const text = `The cluster was being upgraded from 3.4. If the others end with "panic: not implemented", start them with ${version}.`;
  return [{ text }];
}

/** Members that do not answer, if the others can go on. */
export const missingMembers: Rule = (observation, { explained }) => {
  const { members, leader } = observation;
  return members
    .filter((member) => !isRunning(member) && member.hasStarted && !explained.has(member))
    .map((member): Finding => {
      if (isOutOfReach(member)) return outOfReach(member, member === leader);
      const reason = describeFailure([member]);
      const isSilent = member.probeFailure?.type === 'silent';
      // Then this machine is not the only one that gets no answer.
      const isLost = !isSilent && member.isConnected === false;
      const seen = isLost ? ', and the other members get nothing from it' : '';
      const led = member === leader ? `${member.name}, the last leader,` : member.name;
      const then = member === leader ? ' There is no other leader yet.' : '';
      return {
        code: isSilent ? 'node-paused' : 'node-down',
        nodes: [member],
        message: `${led} ${reason}${seen}.${then}`,
        next: bringBack([member]),
      };
    });
};

function outOfReach(member: Member, isLeader: boolean): Finding {
  const who = isLeader ? `the leader ${member.name}` : member.name;
  const message = `This machine gets no response from ${who} (${member.probeFailure?.reason}), but the other members do.`;
  const text =
    serverCertificateAdvice(member.probeFailure, member.name) ??
    `Give an address of ${member.name} that works from this machine, with --endpoints or --server.`;
  const next = [{ text }];
  return { code: 'out-of-reach', nodes: [member], message, next };
}

/** What brings back members that do not answer. How etcd is started, only their machines know. */
function bringBack(missing: readonly Member[]): readonly Suggestion[] {
  const kinds: readonly (readonly [Member[], (them: string) => readonly string[]])[] = [
    [
      missing.filter(({ probeFailure }) => probeFailure?.type === 'silent'),
      (them) => [
        `ps -o pid,stat,pcpu,args -C etcd   # on the machine of ${them}: T in STAT is a paused process, which kill -CONT PID resumes; else its log says what it waits for`,
      ],
    ],
    [
      missing.filter(({ probeFailure }) => ['refused', 'stranger'].includes(probeFailure?.type ?? '')),
      (them) => [
        `Start ${them} again.`,
        'raft log verify DIR   # with its data directory, if it ends again: finds damage',
      ],
    ],
    [
      missing.filter(({ probeFailure }) => probeFailure?.type === 'unreachable'),
      (them) => [`Check the machine and the network of ${them}.`],
    ],
    [
      missing.filter(({ probeFailure }) => probeFailure?.type === 'unresolved'),
      (them) => [`Check the address of ${them}.`],
    ],
  ];
  const certificates = missing.flatMap(
    ({ name, probeFailure }) => serverCertificateAdvice(probeFailure, name) ?? [],
  );
  const texts = kinds.flatMap(([members, textsFor]) =>
    members.length === 0 ? [] : textsFor(names(members)),
  );
  return [...texts, ...certificates].map((text) => ({ text }));
}

/** Members that run, but do not follow the leader of the others. */
export const cutOff: Rule = (observation, { explained }) => {
  const { leader, members } = observation;
  if (leader === null || !isRunning(leader)) return [];
  const { serving } = availabilityOf(observation);
  const apart = members.filter(
    (member) =>
      isRunning(member) &&
      !member.isLearner &&
      !member.isLate &&
      !explained.has(member) &&
      !serving.includes(member),
  );
  if (apart.length === 0 || isDown(leader)) return [];
  const [runs, does, it] = apart.length === 1 ? ['runs', 'does', 'it'] : ['run', 'do', 'them'];
  const disk = {
    text: `iostat -x 1   # on the machine of ${names(apart)}: a disk that hangs looks the same`,
  };
  const isLost = apart.every(({ isConnected }) => isConnected === false);
  // It may follow the leader, which does not know that.
  const message = isLost
    ? `${names(apart)} ${runs}, but ${leader.name}, the leader, gets no answers from ${it}.`
    : `${names(apart)} ${runs}, but ${does} not follow ${leader.name}, the leader.`;
  return [{ code: 'partition', nodes: apart, message, next: [...tryPeers(apart[0], leader), disk] }];
};

/** Followers that do not hear each other. Writes do not need that, but the election after the next failure does. */
export const followersApart: Rule = (observation, { explained, etcdctl }) => {
  const { apart } = availabilityOf(observation);
  const [first, second] = apart;
  if (first === undefined || apart.some((member) => explained.has(member))) return [];
  // The follower that it misses is already reported as cut off.
  if (second === undefined && [...explained].some(isRunning)) return [];
  const closed = closedToPeers(observation);
  if (closed !== undefined && !explained.has(closed) && !apart.includes(closed)) {
    const message = `The other members cannot connect to ${closed.name} at ${closed.peerUrls.join(', ')}. If the leader fails, there may be no new one.`;
    const update = etcdctl(anyOf(observation), `member update ${closed.id} --peer-urls=URL`);
    const next = [...tryPeer(first, closed), { text: `${update}   # if ${closed.name} has another address` }];
    return [{ code: 'partition', nodes: [closed], message, next }];
  }
  const message =
    second === undefined
      ? `${first.name} gets nothing from another follower. If the leader fails, there may be no new one.`
      : `${names(apart)} get nothing from each other. If the leader fails, there may be no new one.`;
  return [{ code: 'partition', nodes: apart, message, next: tryPeers(first, second) }];
};

/** A member that two or more others fail to connect to, and none succeeds. It can take part over its own connections. */
function closedToPeers({ members }: Observation): Member | undefined {
  const running = members.filter(isRunning);
  const links = running.flatMap(
    ({ answer }) => answer.readings.at(-1)?.metrics.get('etcd_network_active_peers') ?? [],
  );
  return running.find(({ id, peerUrls }) => {
    const incoming = links.filter(({ labels }) => labels.Remote === id);
    return peerUrls.length > 0 && incoming.length > 1 && incoming.every(({ value }) => value === 0);
  });
}

/** All members that are needed answer, but none leads. */
export const noLeader: Rule = (observation) => {
  const { members, leader, hasLeader } = observation;
  const running = members.filter(isRunning).filter(({ isLearner }) => !isLearner);
  if (hasLeader || leader !== null || running.length < availabilityOf(observation).quorum) return [];
  const peers = tryPeers(running[0], running[1]);
  // If packets are dropped, etcd still counts the connections as active.
  const isApart = running.every(
    ({ isConnected, answer }) => isConnected === false || getsNothing(answer.readings),
  );
  if (running.length > 1 && isApart) {
    const message = `Writes are not possible: ${names(running)} run, but get nothing from each other.`;
    return [{ code: 'partition', nodes: running, message, next: peers }];
  }
  // A member that waits for its disk does not notice that its leader has stepped down.
  const stuck = running.filter(({ facts }) => facts.hasLeader);
  const message = 'No leader, although enough members run. Their answers do not show why.';
  const next = [
    { text: 'Look again in a few seconds: an election may be in progress. If there is still no leader:' },
    {
      text: `iostat -x 1   # on the machine of ${names(stuck.length > 0 ? stuck : running)}: does the disk hang?`,
    },
    ...peers,
  ];
  return [{ code: 'no-leader', nodes: [], message, next }];
};

/** A connection may fail in one direction only. */
function tryPeers(one: Member | undefined, other: Member | undefined): readonly Suggestion[] {
  const [there, log] = tryPeer(one, other);
  return [there, ...tryPeer(other, one).slice(0, 1), log].filter((each) => each !== undefined);
}

function tryPeer(from: Member | undefined, to: Member | undefined): readonly Suggestion[] {
  const [url] = to?.peerUrls ?? [];
  if (from === undefined || to === undefined || url === undefined) return [];
  // Without a certificate, or with HTTP/2, a healthy peer closes the connection, which looks like a broken network.
  const [tls, files] = url.startsWith('https:')
    ? ['--http1.1 --cacert CA --cert CERT --key KEY ', ', with the files in its --peer-* flags']
    : ['', ''];
  return [
    {
      text: `curl -m 2 ${tls}${url}/version   # on the machine of ${from.name}${files}: does ${to.name} answer?`,
    },
    {
      text: `If it does, the log of ${from.name} says why they do not connect, such as a certificate that has expired.`,
    },
  ];
}

/** Members that were cut off when they were removed, so that nobody has told them. */
export const removedMembers: Rule = ({ removed }) =>
  removed.map(({ url }) => ({
    code: 'not-added',
    nodes: [],
    message: `The member at ${url} was removed from the cluster, but still runs.`,
    next: [{ text: 'Stop it, and move its data directory away.' }],
  }));

/** Addresses that clients may still use. While a member is missing, they may be other addresses of that one. */
export const unlistedAddresses: Rule = ({ unlisted, members }) =>
  (members.every(isRunning) ? unlisted : []).map(({ url, failure }) => ({
    code: 'out-of-reach',
    nodes: [],
    message: `${url} is not in the member list, and gives no response: ${failure?.reason}.`,
    next: [{ text: 'If its member was removed, take it out of the endpoints of all clients.' }],
  }));

/** Members that were added, but have never run. They count as voters that are down. */
export const neverStarted: Rule = (observation, { etcdctl }) =>
  observation.members
    .filter(({ hasStarted }) => !hasStarted)
    .map((member) => ({
      code: 'change-stuck',
      nodes: [member],
      message: `The member at ${member.peerUrls.join(', ')} was added, but has never started.`,
      next: [
        { text: 'Start it with --initial-cluster-state=existing, or remove it, which needs a majority:' },
        { text: etcdctl(anyOf(observation), `member remove ${member.id}`) },
      ],
    }));
