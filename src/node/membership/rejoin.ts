// Lets a node that has lost or damaged data rejoin its cluster: checks that this is safe, removes the node from the
// members, and moves its data aside.

import { randomUUID } from 'node:crypto';
import { setTimeout as delay } from 'node:timers/promises';
import { changeMembers, type ProgressRunner } from '../../client/admin/change-members.ts';
import { type ClusterEndpoints, fetchClusterView, requireLeader } from '../../client/admin/cluster-view.ts';
import { NodeProbe } from '../../client/node-probe.ts';
import { getStableMembership, planRemoval } from '../../client/protocol/membership-plan.ts';
import type { MemberStatus, NodeStatus } from '../../client/protocol/schema.ts';
import { sendHttpRequest } from '../../client/transport/http-request.ts';
import { RaftError } from '../../lib/errors.ts';
import {
  CLIENT_TIMEOUT_MS,
  MEMBERSHIP_CHANGE_TIMEOUT_MS,
  PEER_RESPONSE_BYTES_MAX,
  PEER_TIMEOUT_MS,
} from '../../lib/limits.ts';
import { repeatUntil } from '../../lib/sys/repeat-until.ts';
import { pluralize } from '../../lib/text/pluralize.ts';
import { suggest } from '../../lib/text/suggestion.ts';
import { IDENTITY_FORMAT_VERSION } from '../../logfmt/identity.ts';
import { HttpAgents } from '../../net/http/agents.ts';
import { parseErrorBody } from '../../net/http/error-body.ts';
import { HEADERS, PATHS } from '../../net/http/paths.ts';
import type { Credentials } from '../../net/tls/credentials.ts';
import { INDEX_ZERO, nodeId, TERM_ZERO } from '../../raft/model/brands.ts';
import { getQuorumSize } from '../../raft/model/configuration.ts';
import { LEVEL_MAX } from '../../raft/model/level.ts';
import type { Hello } from '../../raft/ports.ts';
import type { HeldLock } from '../../raft/storage/lock.ts';
import type { AdmissionProblem } from '../../raft/transport/admission.ts';
import { encodeHello } from '../../raft/transport/hello-header.ts';
import { chooseOwnUrl } from '../own-address.ts';
import { readStartupSettings, type StartupSettings } from '../startup-settings.ts';
import { VERSION } from '../version.ts';
import { chooseRejoinSuffrage, type JoinOptions, type JoinSuffrage } from './decide-step.ts';
import { keepCopy } from './kept-copies.ts';
import { checkLinkedData } from './linked-data.ts';
import { findMissingWrites, type MissingWrites } from './missing-writes.ts';
import { moveDataAside } from './move-data-aside.ts';

const LEADER_POLL_MS = 100;

/** Messages that were in flight when the node stopped may still arrive for this long. */
const IN_FLIGHT_MARGIN_MS = 500;

export interface RejoinOptions extends RejoiningNode {
  readonly dataDir: string;
  /** The settings to save for the next start. Undefined for a node of a local cluster, which gets them as flags. */
  readonly startup: StartupSettings | undefined;
  /** The role of a node that is no longer a member, unless its settings name one. Default: voter. */
  readonly formerPart?: JoinSuffrage | undefined;
  readonly targetCluster: ClusterEndpoints;
  /** Stops the node, if it may still be running. Called only once the rejoin is known to be possible. */
  stopNode?(): Promise<unknown>;
  readonly withProgress: ProgressRunner;
  warn(message: string): void;
  /** The directory lock, if this process already holds it. */
  readonly lock?: HeldLock;
}

interface PreparedRejoin {
  readonly oldDataDir: string;
  readonly missingWrites: MissingWrites;
  readonly join: JoinOptions;
  readonly advertise: string | undefined;
}

/**
 * Removes a stopped node from the members and moves its data into a subdirectory, so that it can join again. Errors:
 * those of `requireCanRejoin` and `checkLinkedData`.
 */
export async function prepareRejoin(options: RejoinOptions): Promise<PreparedRejoin> {
  const { dataDir, id, startup, formerPart, targetCluster, withProgress, lock } = options;
  await requireCanRejoin(targetCluster, options);
  for (const warning of await checkLinkedData(dataDir)) options.warn(warning);
  await options.stopNode?.();
  const { members } = await fetchLeaderStatus(targetCluster);
  const member = members.find((each) => each.id === id);
  const saved = await readStartupSettings(dataDir).catch(() => undefined);
  const requested = startup?.join?.part ?? (member === undefined ? formerPart : undefined);
  const suffrage = chooseRejoinSuffrage(member, saved?.join?.part, requested);
  const joinOptions = { servers: targetCluster.servers, part: suffrage };
  const advertise = startup && chooseOwnUrl(startup, member?.url);
  const leave = () => removeStoppedMember(targetCluster, id, withProgress);
  // A local cluster takes the holder of a node's lock for that node, so it must leave before it takes the lock.
  if (startup === undefined) await leave();
  // `moveDataAside` saves the join options before the node leaves, so that the next start resumes an interrupted rejoin.
  const settings = startup && { startup: { ...startup, join: joinOptions, advertise }, beforeMoving: leave };
  const oldDataDir = await moveDataAside(dataDir, id, { ...settings, lock });
  const missingWrites = await findMissingWrites(oldDataDir, options.machine, targetCluster);
  if (missingWrites.commands.length > 0) await keepCopy(oldDataDir, options.warn);
  return { oldDataDir, missingWrites, join: joinOptions, advertise };
}

/**
 * Removes a stopped node from the members. Throws `already-running` if the leader still hears from the node: it then
 * runs elsewhere, and the local data is only a copy.
 */
async function removeStoppedMember(
  targetCluster: ClusterEndpoints,
  id: string,
  withProgress: ProgressRunner,
): Promise<void> {
  const member = await waitUntilMemberDown(targetCluster, id);
  if (member === undefined) return;
  if (member.isHeard === true)
    throw new RaftError(
      'already-running',
      `Another process is running as node ${id} at ${member.url}, so the data here is only a copy. The node stays a member.`,
      { suggestions: ['Delete the copy. To keep this copy instead, stop the other process first.'] },
    );
  const change = {
    targetCluster,
    dependsOnCurrentMembers: true,
    isForced: false,
    timeoutMs: MEMBERSHIP_CHANGE_TIMEOUT_MS,
    plan: async (_view: unknown, status: NodeStatus) => planRemoval(getStableMembership(status), nodeId(id)),
  };
  await changeMembers(change, withProgress);
}

/**
 * Waits until the leader no longer hears from a member that has just stopped, which takes up to two election
 * timeouts. Returns the member's status, or undefined if `id` is not a member. Its `isHeard` is still true if the
 * member is running elsewhere.
 */
export async function waitUntilMemberDown(
  targetCluster: ClusterEndpoints,
  id: string,
): Promise<MemberStatus | undefined> {
  const startedAtMs = performance.now();
  using probe = new NodeProbe(targetCluster.credentials);
  for (;;) {
    const leaderStatus = await fetchLeaderStatus(targetCluster);
    const member = leaderStatus.members.find((each) => each.id === id);
    // `isHeard`: the leader has heard from the member within an election timeout.
    if (member?.isHeard !== true) return member;
    const elapsedMs = performance.now() - startedAtMs;
    const result = await probe.fetchReport(leaderStatus.leaderUrl ?? '', { timeoutMs: CLIENT_TIMEOUT_MS });
    const peers = result.type === 'report' ? result.report.stats.peers : [];
    const sinceContactMs = peers.find((peer) => peer.id === id)?.lastContactMs ?? Number.POSITIVE_INFINITY;
    // The member is running elsewhere if it is the leader, or if it has contacted the leader since this wait started.
    if (leaderStatus.id === id || sinceContactMs + IN_FLIGHT_MARGIN_MS < elapsedMs) return member;
    await delay(LEADER_POLL_MS);
  }
}

/**
 * Throws if the node could not join again after leaving: the others have no majority without it (`no-leader`), or
 * would not admit it (`unsupported`, `unreachable`).
 */
export async function requireCanRejoin(targetCluster: ClusterEndpoints, node: RejoiningNode): Promise<void> {
  const leader = await requireQuorumWithout(targetCluster, node.id);
  await requireLeaderWouldAdmit(leader, node);
}

export async function fetchLeaderStatus(targetCluster: ClusterEndpoints): Promise<NodeStatus> {
  return requireLeader(await fetchClusterView(targetCluster, CLIENT_TIMEOUT_MS));
}

function checkQuorumWithout({ members }: NodeStatus, id: string) {
  const voters = members.filter(({ part }) => part === 'voter');
  const reachableVoters = voters.filter((voter) => voter.id !== id && voter.isHeard === true).length;
  return { reachableVoters, totalVoters: voters.length, hasQuorum: reachableVoters >= getQuorumSize(voters.length) };
}

/**
 * Waits a limited time for the leader to hear from a majority without the node `id`, and returns the leader's status.
 * The wait is needed because a new leader hears from a follower only once that follower's disk has synced.
 */
async function requireQuorumWithout(targetCluster: ClusterEndpoints, id: string): Promise<NodeStatus> {
  const isEnough = (status: NodeStatus) => checkQuorumWithout(status, id).hasQuorum;
  const leader = await repeatUntil(() => fetchLeaderStatus(targetCluster), isEnough, CLIENT_TIMEOUT_MS);
  if (leader.configuration.phase !== 'stable')
    throw new RaftError('change-in-progress', 'A membership change is in progress. Nothing was changed.', {
      suggestions: [suggest('config get', [], 'shows the progress')],
    });
  const { reachableVoters, totalVoters, hasQuorum } = checkQuorumWithout(leader, id);
  // A sole voter never passes this check, which is right: it has no peer to copy the data from.
  if (hasQuorum) return leader;
  throw new RaftError(
    'no-leader',
    `Without this node, the leader can reach ${reachableVoters} of ${pluralize(totalVoters, 'voter')}, and needs ${getQuorumSize(totalVoters)}. Nothing was changed.`,
    {
      suggestions: [
        suggest('status', [], 'shows which nodes to start first'),
        `If they do not stay up: ${suggest('recover plan', [], 'changes nothing')}`,
      ],
    },
  );
}

export interface RejoiningNode {
  readonly id: string;
  /** The name of its state machine; null if it is not known. */
  readonly machine: string | null;
  /** The node's own certificate; undefined without TLS. */
  readonly certificate: Credentials | undefined;
}

/** Here, `foreign` means a wrong cluster id, data format, release or machine. Rejoining resolves all other rejections. */
const PERMANENT_REJECTION: AdmissionProblem = 'foreign';

/**
 * Checks that the leader would admit this node with this release and no data, by sending it the handshake header
 * (`Hello`) of an empty node. Call it before the node leaves, or the node could be locked out. Errors: `unsupported`
 * if the leader rejects it, `unreachable` if the leader does not respond.
 */
async function requireLeaderWouldAdmit(
  leader: Pick<NodeStatus, 'clusterId' | 'leaderUrl'>,
  { id, machine, certificate }: RejoiningNode,
): Promise<void> {
  const hello: Hello = {
    id: nodeId(id),
    clusterId: leader.clusterId,
    incarnation: randomUUID(),
    run: randomUUID(),
    format: IDENTITY_FORMAT_VERSION,
    version: VERSION,
    levelMax: LEVEL_MAX,
    machine,
    startCount: 1,
    url: null,
    term: TERM_ZERO,
    lastIndex: INDEX_ZERO,
    commitIndex: INDEX_ZERO,
    stateHashes: [],
  };
  using agents = new HttpAgents({}, certificate);
  const result = await sendHttpRequest(agents, leader.leaderUrl ?? '', {
    method: 'POST',
    path: PATHS.greeting,
    headers: { [HEADERS.hello]: encodeHello(hello) },
    timeoutMs: PEER_TIMEOUT_MS,
    responseBytesMax: PEER_RESPONSE_BYTES_MAX,
  });
  const hasLeaderResponded = result.type === 'answered' && result.headers[HEADERS.hello] !== undefined;
  if (hasLeaderResponded && result.headers[HEADERS.refused] !== PERMANENT_REJECTION) return;
  const reason = result.type === 'failed' ? `${result.reason}.` : parseErrorBody(result.body)?.message;
  throw new RaftError(
    hasLeaderResponded ? 'unsupported' : 'unreachable',
    `The leader ${hasLeaderResponded ? 'would refuse this node' : 'did not confirm that it would accept this node'} if it joined again. Nothing was changed. ${reason ?? ''}`.trim(),
    { suggestions: [suggest('status', [], 'shows the other nodes')] },
  );
}
