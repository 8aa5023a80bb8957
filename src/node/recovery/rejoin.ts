import { randomUUID } from 'node:crypto';
import { setTimeout as delay } from 'node:timers/promises';
import { changeMembers, type WithProgress } from '../../client/admin/change-members.ts';
import { type ClusterEndpoints, fetchClusterView, requireLeader } from '../../client/admin/cluster-view.ts';
import { sendHttpRequest } from '../../client/http-call.ts';
import { NodeProbe } from '../../client/node-probe.ts';
import { getStableMembership, planRemoval } from '../../client/protocol/membership-plan.ts';
import type { MemberStatus, NodeStatus } from '../../client/protocol/schema.ts';
import { RaftError } from '../../lib/errors.ts';
import {
  CHANGE_TIMEOUT_MS,
  CLIENT_TIMEOUT_MS,
  PEER_RESPONSE_BYTES_MAX,
  PEER_TIMEOUT_MS,
} from '../../lib/limits.ts';
import { pluralize } from '../../lib/text/counted.ts';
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
import type { JoinOptions } from '../join-cluster.ts';
import type { Startup } from '../startup.ts';
import { setDataAside } from './set-aside.ts';

const HEARD_POLL_MS = 100;

/** What was on its way when the node stopped may arrive after that. */
const HEARD_MARGIN_MS = 500;

export type Part = 'voter' | 'learner';

export interface RejoinOptions {
  readonly dataDir: string;
  readonly id: string;
  /** How the node was last started; undefined if that is not known. */
  readonly startup: Startup | undefined;
  /** The other nodes. */
  readonly found: ClusterEndpoints;
  /** The node's own certificate; undefined without TLS. */
  readonly certificate: Credentials | undefined;
  readonly withProgress: WithProgress;
  /** See `SetAsideOptions`. */
  readonly lock?: HeldLock;
}

/**
 * Removes a node that has stopped from the members, and moves its data into a subdirectory, so that it can join again.
 * Returns that subdirectory, and how to join. Errors: those of `requireRejoin`.
 */
export async function prepareRejoin(
  options: RejoinOptions,
): Promise<{ readonly kept: string; readonly join: JoinOptions }> {
  const { dataDir, id, startup, found, certificate, withProgress, lock } = options;
  await requireRejoin(found, { id, machine: startup?.machine ?? null, certificate });
  const { members } = requireLeader(await fetchClusterView(found, CLIENT_TIMEOUT_MS));
  const member = members.find((each) => each.id === id);
  const part = (member && partOf(member)) ?? startup?.join?.part ?? 'voter';
  const joining = { servers: found.servers, part };
  // If this is interrupted, the next start continues it.
  const kept = await setDataAside(dataDir, id, {
    startup: startup && { ...startup, join: joining },
    beforeMoving: () => removeStopped(found, id, withProgress),
    lock,
  });
  return { kept, join: joining };
}

/**
 * Removes a node that has stopped from the members. Returns its part until then; undefined if it was not a member. Throws
 * `already-running` if the leader still hears the node: then the data here is only a copy.
 */
export async function removeStopped(
  found: ClusterEndpoints,
  id: string,
  withProgress: WithProgress,
): Promise<Part | undefined> {
  const member = await silentMember(found, id);
  if (member === undefined) return undefined;
  const wanted = {
    found,
    isRelative: true,
    isForced: false,
    timeoutMs: CHANGE_TIMEOUT_MS,
    plan: async (_view: unknown, status: NodeStatus) => planRemoval(getStableMembership(status), nodeId(id)),
  };
  await changeMembers(wanted, withProgress);
  return partOf(member);
}

/** Waits until the leader no longer hears a member that has just stopped. That takes up to two election timeouts. */
async function silentMember(found: ClusterEndpoints, id: string): Promise<MemberStatus | undefined> {
  const beganMs = performance.now();
  const probe = new NodeProbe(found.credentials);
  try {
    for (;;) {
      const leader = requireLeader(await fetchClusterView(found, CLIENT_TIMEOUT_MS));
      const member = leader.members.find((each) => each.id === id);
      if (member?.isHeard !== true) return member;
      const elapsedMs = performance.now() - beganMs;
      const answer = await probe.fetchReport(leader.leaderUrl ?? '', { timeoutMs: CLIENT_TIMEOUT_MS });
      const peers = answer.type === 'report' ? answer.report.stats.peers : [];
      const contactMs = peers.find((peer) => peer.id === id)?.lastContactMs ?? Number.POSITIVE_INFINITY;
      if (leader.id === id || contactMs + HEARD_MARGIN_MS < elapsedMs)
        throw new RaftError(
          'already-running',
          `Another process runs as node ${id} at ${member.url}, so the data here is only a copy. The node stays a member.`,
          {
            suggestions: ['Delete the copy. If it is the other process that must go, stop that one first.'],
          },
        );
      await delay(HEARD_POLL_MS);
    }
  } finally {
    probe.close();
  }
}

function partOf({ part }: Pick<MemberStatus, 'part'>): Part {
  return part === 'learner' ? 'learner' : 'voter';
}

/**
 * Refuses if a node that leaves could not join again, because the others have no majority without it (`no-leader`), or
 * would not admit it (`unsupported`, `unreachable`).
 */
export async function requireRejoin(found: ClusterEndpoints, node: ReturningNode): Promise<void> {
  const leader = await leaderWithOthers(found, node.id);
  requireOthers(leader, node.id);
  await requireAdmission(leader, node);
}

/** Gives the leader time to hear a majority without this node: a new leader hears nobody before their disks have synced. */
async function leaderWithOthers(found: ClusterEndpoints, id: string): Promise<NodeStatus> {
  const look = async () => requireLeader(await fetchClusterView(found, CLIENT_TIMEOUT_MS));
  let leader = await look();
  const endMs = performance.now() + CLIENT_TIMEOUT_MS;
  while (!countOthers(leader, id).isMajority && performance.now() < endMs) {
    await delay(HEARD_POLL_MS);
    leader = await look();
  }
  return leader;
}

/** The voters that a leader hears besides one node. It hears itself. */
interface OtherVoters {
  readonly heard: number;
  /** With that node. */
  readonly voters: number;
  readonly isMajority: boolean;
}

function countOthers({ members }: NodeStatus, id: string): OtherVoters {
  const voters = members.filter(({ part }) => part === 'voter');
  const heard = voters.filter((voter) => voter.id !== id && voter.isHeard === true).length;
  return { heard, voters: voters.length, isMajority: heard >= getQuorumSize(voters.length) };
}

function requireOthers(leader: NodeStatus, id: string): void {
  if (leader.configuration.phase !== 'stable')
    throw new RaftError('change-in-progress', 'The members are being changed. Nothing was changed.', {
      suggestions: ['raft config get   # shows the progress'],
    });
  const { heard, voters, isMajority } = countOthers(leader, id);
  // A sole voter has nobody to copy the data from.
  if (isMajority) return;
  throw new RaftError(
    'no-leader',
    `Without this node, the leader hears ${heard} of ${pluralize(voters, 'voter')}, and needs ${getQuorumSize(voters)}. Nothing was changed.`,
    {
      suggestions: [
        'raft status   # shows which nodes to start first',
        'raft recover plan   # if most nodes have lost their data',
      ],
    },
  );
}

/** A node that is going to leave its cluster and join it again. */
export interface ReturningNode {
  readonly id: string;
  /** The name of its state machine; null if it is not known. */
  readonly machine: string | null;
  /** Its own; undefined without TLS. */
  readonly certificate: Credentials | undefined;
}

/** The problem that a leader reports for a node that it will never admit. The other problems end when the node joins again. */
const FINAL: AdmissionProblem = 'foreign';

/**
 * Asks the leader whether it would admit a node that joined again with this program and no data. Call it before the node
 * leaves: otherwise it could be left outside. Errors: `unsupported` if the leader refuses it, `unreachable` if the leader
 * does not answer.
 */
async function requireAdmission(
  leader: Pick<NodeStatus, 'clusterId' | 'leaderUrl'>,
  { id, machine, certificate }: ReturningNode,
): Promise<void> {
  const hello: Hello = {
    id: nodeId(id),
    clusterId: leader.clusterId,
    incarnation: randomUUID(),
    run: randomUUID(),
    format: IDENTITY_FORMAT_VERSION,
    levelMax: LEVEL_MAX,
    machine,
    startCount: 1,
    url: null,
    term: TERM_ZERO,
    lastIndex: INDEX_ZERO,
    commitIndex: INDEX_ZERO,
    stateHashes: [],
  };
  const agents = new HttpAgents({}, certificate);
  const answer = await sendHttpRequest(agents, leader.leaderUrl ?? '', {
    method: 'POST',
    path: PATHS.greeting,
    headers: { [HEADERS.hello]: encodeHello(hello) },
    timeoutMs: PEER_TIMEOUT_MS,
    responseBytesMax: PEER_RESPONSE_BYTES_MAX,
  });
  agents.destroy();
  const isAnswered = answer.type === 'answered' && answer.headers[HEADERS.hello] !== undefined;
  if (isAnswered && answer.headers[HEADERS.refused] !== FINAL) return;
  const reason = answer.type === 'failed' ? `${answer.reason}.` : parseErrorBody(answer.body)?.message;
  throw new RaftError(
    isAnswered ? 'unsupported' : 'unreachable',
    `The leader ${isAnswered ? 'would refuse this node' : 'did not confirm that it would accept this node'} if it joined again. Nothing was changed. ${reason ?? ''}`.trim(),
    { suggestions: ['raft status   # shows the other nodes'] },
  );
}
