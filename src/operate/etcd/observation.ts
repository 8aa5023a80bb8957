import { compareNodes } from '../../client/protocol/compare-nodes.ts';
import { withoutScheme } from '../../lib/node-url.ts';
import type { Validity } from '../../net/tls/validity.ts';
import { getQuorumSize } from '../../raft/model/configuration.ts';
import type { ClockReading } from '../health/clock-reading.ts';
import type { ObservedNode, ProbeFailure } from '../health/observation.ts';
import type { Alarm, ListedMember, MemberStatus } from './answers.ts';
import { alarmsIn } from './answers.ts';
import { gaugeOf, labelOf, type Metrics, type Reading } from './metrics.ts';
import { hasHeard, lacksPeers } from './traffic.ts';

/** The hash of all that a member stores: its keys, and also the list of members, which has no revision. */
export interface DataHash {
  /** Only hashes of the same round and revision can be compared. */
  readonly round: number;
  readonly revision?: string;
  /** Undefined if the member did not tell it in time. */
  readonly value?: number | undefined;
}

/** What an address has answered. */
export interface MemberAnswer {
  readonly url: string;
  /** Whether the last request has no answer yet, and this is an earlier one. */
  readonly isLate?: boolean;
  /** When it last answered, in milliseconds since 1970. */
  readonly answeredAtMs?: number | undefined;
  /** Why nothing answers there. */
  readonly failure?: ProbeFailure | undefined;
  readonly status?: MemberStatus | undefined;
  /** Why there is no status, although something answers: a clause. */
  readonly refusal?: string | undefined;
  readonly members?: readonly ListedMember[] | undefined;
  /** From `/health`, for members that do not give their status. */
  readonly alarms?: readonly Alarm[] | undefined;
  /** The metrics of the last minute, the newest last. */
  readonly readings: readonly Reading[];
  readonly hash?: DataHash | undefined;
  readonly validity?: Validity | undefined;
  readonly clock?: ClockReading | undefined;
}

/** What a running member knows, from its status, else from its metrics. Null if neither tells. */
export interface MemberFacts {
  readonly version: string | null;
  /** The lowest version of all members. */
  readonly clusterVersion: string | null;
  readonly hasLeader: boolean;
  readonly leaderId: string | null;
  readonly term: number | null;
  readonly revision: number | null;
  readonly commitIndex: number | null;
  readonly appliedIndex: number | null;
  readonly dbBytes: number | null;
  readonly dbBytesInUse: number | null;
  readonly quotaBytes: number | null;
}

/** A member as the rules see it. `report` is that of a node of this program, which it has none of. */
export interface Member extends ObservedNode {
  readonly facts: MemberFacts | null;
  readonly answer: MemberAnswer | undefined;
  readonly isLearner: boolean;
  /** False if it was added, but has never started. */
  readonly hasStarted: boolean;
  readonly peerUrls: readonly string[];
  /** The addresses that it announces. This machine may know it by another one. */
  readonly clientUrls: readonly string[];
  /** Whether members that answer get messages from it; null if that is not known. */
  readonly isHeard: boolean | null;
  /** The same, but also false if they know that they have no connection to it. */
  readonly isConnected: boolean | null;
  /** Whether it gets nothing from a member that runs. */
  readonly lacksPeers: boolean;
}

export type RunningMember = Member & { readonly facts: MemberFacts; readonly answer: MemberAnswer };

export function isRunning(member: Member): member is RunningMember {
  return member.facts !== null;
}

/** What etcd adds to the size of each write when it compares the database with the quota. */
const WRITE_BYTES = 256;

/** Whether a member has no space for the smallest write, which will raise the alarm that stops the writes of all. */
export function isFull({ facts }: Member): boolean {
  const { dbBytes = null, quotaBytes = null } = facts ?? {};
  return dbBytes !== null && quotaBytes !== null && quotaBytes > 0 && dbBytes + WRITE_BYTES >= quotaBytes;
}

/** A cluster of etcd at one moment. */
export interface Observation {
  readonly atMs: number;
  readonly clusterId: string | null;
  readonly members: readonly Member[];
  /** The leader that is named in the highest term. It may not answer. */
  readonly leader: Member | null;
  /** Whether some member follows a leader, even if it does not say which. */
  readonly hasLeader: boolean;
  readonly alarms: readonly Alarm[];
  /** How many members there are that no list names and no address leads to. */
  readonly unseen: number;
  /** Answers of members that were removed, and do not know it yet. */
  readonly removed: readonly MemberAnswer[];
  /** Answers of members with the same cluster id that have another leader, and a majority by their own member list. */
  readonly splitOff: readonly MemberAnswer[];
  /** Given addresses that do not answer, and that the member list does not have. */
  readonly unlisted: readonly MemberAnswer[];
  /** Answers at the given addresses that belong to other clusters. */
  readonly strangers: readonly MemberAnswer[];
}

/** What the others have heard in this time may be from before a member has ended. */
const JUST_GONE_MS = 10_000;

export function observe(answers: readonly MemberAnswer[], atMs: number): Observation {
  const clusterId = answers.find(({ status }) => status !== undefined)?.status?.clusterId ?? null;
  const isStranger = ({ status }: MemberAnswer) => status !== undefined && status.clusterId !== clusterId;
  const own = answers.filter((answer) => !isStranger(answer));
  const splitOff = majoritiesIn(own).slice(1).flat();
  const listed = newestList(own.filter((answer) => !splitOff.includes(answer)));
  const identified = own.flatMap((answer) => {
    const id = idOf(answer);
    return id === null ? [] : [{ id, answer }];
  });
  const isRemoved = ({ id }: { readonly id: string }) =>
    listed.length > 0 && listed.every((each) => each.id !== id);
  const running = identified.filter((each) => !isRemoved(each));
  const metrics = running.flatMap(({ answer }) => answer.readings.at(-1)?.metrics ?? []);
  const ids = new Set([...listed, ...running].map(({ id }) => id));
  const peers = metrics.flatMap((each) => each.get('etcd_network_active_peers') ?? []);
  const remotes = new Set(peers.flatMap(({ labels }) => labels.Remote ?? []));
  // With a list, they were removed: metrics keep them until the process ends.
  const unseen = listed.length > 0 ? 0 : [...remotes].filter((id) => !ids.has(id)).length;
  const shown = running.filter(({ answer }) => !splitOff.includes(answer));
  const leaderId = leaderIn(shown.map(({ id, answer }) => factsOf(id, answer)));
  const members = [...ids].map((id): Member => {
    const entry = listed.find((each) => each.id === id);
    const answer = running.find((each) => each.id === id)?.answer;
    const clientUrls = entry?.clientUrls ?? [];
    const url = answer?.url ?? clientUrls[0] ?? entry?.peerUrls[0] ?? '';
    const links = peers.filter(({ labels }) => labels.Remote === id);
    const hasStarted = entry === undefined || entry.name !== '' || answer !== undefined;
    const failure = answer === undefined ? failureOf(clientUrls, own, hasStarted) : undefined;
    const answeredAtMs = (answer ?? own.find((each) => clientUrls.includes(each.url)))?.answeredAtMs;
    const isGone = answer === undefined && atMs - (answeredAtMs ?? Number.NEGATIVE_INFINITY) < JUST_GONE_MS;
    const heard = heardBy(running, id, leaderId);
    const isHeard = heard === true && isGone ? null : heard;
    return {
      id,
      name: entry?.name || withoutScheme(url),
      url,
      state: failure === undefined ? 'running' : isHeard === true ? 'unreachable' : stateOf(failure),
      report: null,
      isLate: answer?.isLate === true,
      answeredAtMs,
      probeFailure: failure,
      clock: answer?.clock,
      facts: answer === undefined ? null : factsOf(id, answer),
      answer,
      isLearner: entry?.isLearner ?? answer?.status?.isLearner ?? isLearner(answer),
      hasStarted,
      peerUrls: entry?.peerUrls ?? [],
      clientUrls,
      isHeard,
      isConnected: isHeard ?? (links.length > 0 && links.every(({ value }) => value === 0) ? false : null),
      lacksPeers:
        answer !== undefined &&
        lacksPeers(
          answer.readings,
          running.filter((each) => each.id !== id).map((each) => each.answer.readings),
        ),
    };
  });
  // Without a list, it is not known whose addresses these are.
  const unknown = listed.length > 0 ? [] : own.filter((answer) => idOf(answer) === null).map(unknownMember);
  const facts = members.flatMap((member) => member.facts ?? []);
  const named = members.find(({ id }) => id === leaderId) ?? null;
  const isLost = named !== null && hasLostOffice(named, members);
  return {
    atMs,
    clusterId,
    members: [...members, ...unknown].sort(compareNodes),
    leader: isLost ? null : named,
    hasLeader: !isLost && facts.some(({ hasLeader }) => hasLeader),
    alarms: distinct(running.flatMap(({ answer }) => answer.alarms ?? alarmsIn(answer.status?.errors ?? []))),
    unseen: Math.max(0, unseen - unknown.length),
    removed: identified.filter(isRemoved).flatMap(({ answer }) => (splitOff.includes(answer) ? [] : answer)),
    splitOff,
    unlisted: own.filter((answer) => isUnlisted(answer, listed)),
    strangers: answers.filter(isStranger),
  };
}

function newestList(answers: readonly MemberAnswer[]): readonly ListedMember[] {
  const lists = answers.filter(({ members }) => members !== undefined);
  const [newest] = lists.toSorted((a, b) => (b.status?.commitIndex ?? 0) - (a.status?.commitIndex ?? 0));
  return newest?.members ?? [];
}

function isUnlisted({ url, failure }: MemberAnswer, listed: readonly ListedMember[]): boolean {
  return (
    failure !== undefined && listed.length > 0 && !listed.some(({ clientUrls }) => clientUrls.includes(url))
  );
}

/**
 * The answers that name the same leader, if they are a majority of its member list; the most first. Raft allows only one such
 * group, but `--force-new-cluster` rewrites the list and keeps the cluster id.
 */
function majoritiesIn(answers: readonly MemberAnswer[]): readonly (readonly MemberAnswer[])[] {
  // A member may answer at two addresses, and in an election name another leader at each.
  const leaders = new Map(answers.map(({ status }) => [status?.id, status?.leaderId]));
  return [...new Set(leaders.values())]
    .flatMap((leaderId) => {
      if (!leaderId) return [];
      const group = answers.filter(({ status }) => leaders.get(status?.id) === leaderId);
      const listed = group.find(({ members }) => members !== undefined)?.members ?? [];
      const voters = listed.filter(({ isLearner }) => !isLearner);
      const votes = voters.filter(({ id }) => leaders.get(id) === leaderId).length;
      return votes >= getQuorumSize(voters.length) ? [{ group, votes }] : [];
    })
    .sort((a, b) => b.votes - a.votes)
    .map(({ group }) => group);
}

/** Whether others get messages from a member; null if nobody can tell. */
function heardBy(
  running: readonly { readonly id: string; readonly answer: MemberAnswer }[],
  id: string,
  leaderId: string | null,
): boolean | null {
  const others = running.filter((each) => each.id !== id);
  const heard = others.map(({ answer }) => hasHeard(answer.readings, id, leaderId));
  return heard.includes(true) ? true : heard.includes(false) ? false : null;
}

function idOf({ status, readings }: MemberAnswer): string | null {
  return status?.id ?? labelOf(readings.at(-1)?.metrics, 'etcd_server_id', 'server_id');
}

function isLearner(answer: MemberAnswer | undefined): boolean {
  return gaugeOf(answer?.readings.at(-1)?.metrics, 'etcd_server_is_learner') === 1;
}

function factsOf(id: string, { status, readings }: MemberAnswer): MemberFacts {
  const metrics = readings.at(-1)?.metrics;
  const value = (name: string) => gaugeOf(metrics, name);
  return {
    version: status?.version ?? labelOf(metrics, 'etcd_server_version', 'server_version'),
    clusterVersion: labelOf(metrics, 'etcd_cluster_version', 'cluster_version'),
    hasLeader: status === undefined ? value('etcd_server_has_leader') === 1 : status.leaderId !== null,
    leaderId: status === undefined ? ownIdIf(id, metrics) : status.leaderId,
    term: status?.term ?? null,
    revision: status?.revision ?? value('etcd_debugging_mvcc_current_revision'),
    commitIndex: status?.commitIndex ?? value('etcd_server_proposals_committed_total'),
    appliedIndex: status?.appliedIndex ?? value('etcd_server_proposals_applied_total'),
    dbBytes: status?.dbBytes ?? value('etcd_mvcc_db_total_size_in_bytes'),
    // The status is older after a compaction.
    dbBytesInUse: value('etcd_mvcc_db_total_size_in_use_in_bytes') ?? status?.dbBytesInUse ?? null,
    quotaBytes: value('etcd_server_quota_backend_bytes'),
  };
}

/** Metrics tell who leads only at the leader. */
function ownIdIf(id: string, metrics: Metrics | undefined): string | null {
  return gaugeOf(metrics, 'etcd_server_is_leader') === 1 ? id : null;
}

/** A leader that was cut off may still name itself in an earlier term. */
function leaderIn(facts: readonly MemberFacts[]): string | null {
  const naming = facts.filter(({ leaderId }) => leaderId !== null);
  const [first] = naming.toSorted(
    (a, b) => (b.term ?? 0) - (a.term ?? 0) || (b.commitIndex ?? 0) - (a.commitIndex ?? 0),
  );
  return first?.leaderId ?? null;
}

/**
 * Whether a member that others still name has stepped down, or will: without a connection to anybody, it does so within an
 * election timeout.
 */
function hasLostOffice({ id, facts, answer, isConnected }: Member, members: readonly Member[]): boolean {
  if (facts === null) return false;
  // It can do with connections of one direction.
  const own = answer?.readings.at(-1)?.metrics.get('etcd_network_active_peers') ?? [];
  const isAlone = isConnected === false && own.every(({ value }) => value === 0);
  return facts.leaderId !== id || (isAlone && members.filter(({ isLearner }) => !isLearner).length > 1);
}

/** Why a member that is listed does not answer. */
function failureOf(
  clientUrls: readonly string[],
  answers: readonly MemberAnswer[],
  hasStarted: boolean,
): ProbeFailure {
  if (!hasStarted) return { type: 'stopped', reason: 'it was added, but has never started' };
  const there = answers.filter(({ url }) => clientUrls.includes(url));
  const failure = there.find((answer) => answer.failure !== undefined)?.failure;
  if (failure !== undefined) return failure;
  const [other] = there;
  // Many members announce http://localhost:2379, which leads to whoever runs here.
  if (other !== undefined)
    return { type: 'stranger', reason: `another member answers at its address ${withoutScheme(other.url)}` };
  return { type: 'unresolved', reason: 'it announces no address for clients' };
}

function unknownMember({ url, failure, refusal, answeredAtMs }: MemberAnswer): Member {
  const reason = refusal ?? 'it does not tell its state';
  const probeFailure = failure ?? { type: 'forbidden', reason };
  return {
    id: null,
    name: withoutScheme(url),
    url,
    state: stateOf(probeFailure),
    report: null,
    isLate: false,
    answeredAtMs,
    probeFailure,
    clock: undefined,
    facts: null,
    answer: undefined,
    isLearner: false,
    hasStarted: true,
    peerUrls: [],
    clientUrls: [],
    isHeard: null,
    isConnected: null,
    lacksPeers: false,
  };
}

function stateOf({ type }: ProbeFailure): ObservedNode['state'] {
  switch (type) {
    case 'refused':
    case 'stopped':
      return 'stopped';
    case 'silent':
      return 'silent';
    default:
      return 'unreachable';
  }
}

function distinct(alarms: readonly Alarm[]): readonly Alarm[] {
  return [...new Map(alarms.map((alarm) => [`${alarm.type} ${alarm.memberId}`, alarm])).values()];
}
