// What a node that bootstraps by token does next (docs/internals/decisions/0028-auto-join.md). No I/O.

import type { NodeStatus } from '../../client/protocol/schema.ts';
import { assert } from '../../lib/assert.ts';
import { stripScheme } from '../../lib/node-url.ts';
import { joinWithAnd } from '../../lib/text/pluralize.ts';
import { suggest } from '../../lib/text/suggestion.ts';
import { compareNodeIds } from '../../raft/model/brands.ts';
import type { PeerAddress } from '../../raft/model/configuration.ts';
import { digestPeers, toClusterId } from '../cluster-id.ts';
import { type FoundLeader, findMember, type Wait } from './decide-step.ts';

export interface Seeds {
  /** The initial members, sorted by id. */
  readonly peers: readonly PeerAddress[];
  /** Base URLs whose host names may resolve to many nodes. */
  readonly services: readonly string[];
  /** Set without `--auto-join`: the node was meant for these peers, not for any cluster that has one of the addresses. */
  readonly isExact?: boolean;
}

/**
 * Whether a node looks for its cluster at seeds, and never gives up. True under `--auto-join`. An empty node with
 * several `--peers` also gets seeds, but only until its first run: see `prepareFirstStart`.
 */
export function joinsAutomatically(seeds: Seeds | undefined): seeds is Seeds {
  return seeds !== undefined;
}

/**
 * What an address answered. `problem` completes a sentence that starts with the address. A `roster` is the digest of an
 * offer, followed by the tokens of all initial members.
 */
export type Answer = { readonly url: string } & (
  | { readonly type: 'empty'; readonly id: string; readonly offer: string }
  | { readonly type: 'data'; readonly id: string; readonly clusterId: string; readonly roster: string }
  | { readonly type: 'unknown'; readonly problem: string }
);

export interface EmptyNode {
  readonly id: string;
  /** The initial members, sorted by id. */
  readonly peers: readonly PeerAddress[];
  /** From `--cluster-id`. */
  readonly chosenId?: string | undefined;
  readonly token: string;
}

/** An offer starts with a digest of `--peers` and `--cluster-id`, so that nodes that disagree never bootstrap together. */
export function formatOffer({ peers, chosenId, token }: Omit<EmptyNode, 'id'>): string {
  return `${digestPeers(peers, chosenId)}-${token}`;
}

/**
 * Decides for a node whose token is unused, from the answers of all initial members and all addresses behind `--join`.
 * `cluster-exists` means that a cluster was bootstrapped without this volume.
 */
export function decideBootstrap(
  self: EmptyNode,
  answers: readonly Answer[],
): { readonly type: 'bootstrap'; readonly roster: string } | { readonly type: 'cluster-exists' } | Wait {
  assert(
    self.peers.toSorted((a, b) => compareNodeIds(a.id, b.id)).every((peer, position) => peer === self.peers[position]),
    'The initial members are not sorted, so nodes may disagree on which one bootstraps',
  );
  const clusters = groupByCluster(answers);
  const own = answers
    .filter((answer) => answer.type === 'data')
    .find(({ clusterId, roster }) => listsToken(roster, self) && clusterId === toClusterId(roster, self.chosenId));
  if (own !== undefined && clusters.length > 1)
    return { type: 'wait', reason: `it has no data, and ${describeConflict(clusters)}`, advice: CONFLICT_ADVICE };
  if (own !== undefined) return { type: 'bootstrap', roster: own.roster };
  if (clusters.length > 0) return { type: 'cluster-exists' };
  // Behind NAT, a node may not reach itself at the address that the others use.
  const ownUrl = self.peers.find(({ id }) => id === self.id)?.url;
  const missing = answers
    .filter((answer) => answer.type === 'unknown')
    .filter(({ url }) => url !== ownUrl)
    .map(({ url, problem }) => {
      const peer = self.peers.find((each) => each.url === url);
      return `${peer === undefined ? `${url} (from --join)` : `node ${peer.id} at ${url}`} ${problem}`;
    });
  if (missing.length > 0) return waitToBootstrap(missing.join('; '), MISSING_MEMBERS_ADVICE);
  const digest = digestPeers(self.peers, self.chosenId);
  const tokens: string[] = [];
  for (const { id, url } of self.peers) {
    const answer = answers.find((each) => each.url === url);
    if (answer?.type === 'unknown') tokens.push(self.token);
    else if (answer?.type !== 'empty' || answer.id !== id) return waitToBootstrap(`${url} is not node ${id}`);
    else if (answer.offer.startsWith(`${digest}-`)) tokens.push(answer.offer.slice(digest.length + 1));
    else return waitToBootstrap(`node ${id} has different --peers or another --cluster-id`);
  }
  // Only one node composes a roster. Two could collect different tokens if a volume is replaced in between.
  const firstId = self.peers[0]?.id;
  if (self.id !== firstId) return waitToBootstrap(`node ${firstId} bootstraps first`);
  const roster = [digest, ...tokens].join('-');
  return listsToken(roster, self)
    ? { type: 'bootstrap', roster }
    : waitToBootstrap(`another process is running as node ${self.id}`);
}

function listsToken(roster: string, { id, peers, chosenId, token }: EmptyNode): boolean {
  const [digest, ...tokens] = roster.split('-');
  return digest === digestPeers(peers, chosenId) && tokens[peers.findIndex((peer) => peer.id === id)] === token;
}

/** A node cannot tell a retired host from one that is down, or has yet to start. */
const NEW_HOSTS_ADVICE = 'If its cluster now runs on other hosts, name them: --join URL,URL';

const MISSING_MEMBERS_ADVICE = `If the cluster is new, start the other nodes. If this node has run before, check that its disk is mounted. ${NEW_HOSTS_ADVICE}`;

function waitToBootstrap(obstacle: string, advice?: string): Wait {
  return { type: 'wait', reason: `it has no data, and needs a leader or all initial members: ${obstacle}`, advice };
}

/** The nodes that answered for one cluster. `leader` is one that a majority follows. */
export interface SeenCluster {
  readonly clusterId: string;
  readonly nodes: readonly { readonly id: string; readonly url: string }[];
  readonly leader?: NodeStatus | undefined;
  /** Whether the logs of all its nodes that answered are empty. */
  readonly isUnformed?: boolean;
  /** Why its nodes do not accept this node's certificate. */
  readonly refusal?: string | undefined;
}

export function groupByCluster(answers: readonly Answer[]): readonly SeenCluster[] {
  const nodes = answers.filter((answer) => answer.type === 'data');
  return [...Map.groupBy(nodes, ({ clusterId }) => clusterId)].map(([clusterId, nodes]) => ({ clusterId, nodes }));
}

export interface Volume {
  readonly id: string;
  readonly dataDir: string;
  /** `removed`: intact, but it has left the members to rejoin, or its addition came to nothing. */
  readonly state: 'empty' | 'running' | 'removed' | 'outdated' | 'damaged';
  /** Each is undefined if the volume does not show it. An empty one has the id from `--cluster-id`. */
  readonly clusterId: string | undefined;
  readonly incarnation: string | undefined;
}

const VOLUME_CLAUSES = {
  empty: 'it has no data, and ',
  running: '',
  removed: 'it was removed, and ',
  outdated: 'it has lost data, and ',
  damaged: 'its data is damaged, and ',
};

const CONFLICT_ADVICE =
  'Stop the nodes of the wrong cluster. Their volumes may have writes that the other lacks, so delete none without a copy. Run on each: raft node rejoin --data-dir DIR --server URL';

function waitToJoin({ state }: Volume, obstacle: string, advice?: string): Wait {
  return { type: 'wait', reason: `${VOLUME_CLAUSES[state]}${obstacle}`, advice };
}

function waitForLeader(volume: Volume, clusters: readonly SeenCluster[]): Wait {
  const { id, state } = volume;
  const refusal = clusters.find((cluster) => cluster.refusal !== undefined)?.refusal;
  if (refusal !== undefined) return waitToJoin(volume, 'the other nodes refuse its certificate', refusal);
  if (state === 'empty') return waitToJoin(volume, ...describeLeaderlessCluster(clusters));
  const recover = `If the other nodes cannot elect a leader, stop all nodes, copy their data directories to one host, and run: ${suggest('recover plan', ['DIRS'])}`;
  // A running node has no leader at every start of the cluster.
  const advice = state === 'running' ? undefined : recover;
  const isAlone = clusters.every(({ nodes }) => nodes.every((node) => node.id === id));
  if (!isAlone) return waitToJoin(volume, 'its cluster has no leader', advice);
  const obstacle = 'it finds no leader and no other running member';
  return waitToJoin(volume, obstacle, advice === undefined ? NEW_HOSTS_ADVICE : `${NEW_HOSTS_ADVICE}. ${advice}`);
}

/** Explains the wait of an empty node. It advises no recovery, because a disk may just not be mounted. */
function describeLeaderlessCluster(clusters: readonly SeenCluster[]): [obstacle: string, advice: string] {
  const ids = [...new Set(clusters.flatMap(({ nodes }) => nodes.map(({ id }) => `node ${id}`)))];
  if (ids.length === 0)
    return [
      'it finds no leader and no other running member with data',
      `If no node has data left, restore a backup, or stop all nodes and empty their directories again. ${NEW_HOSTS_ADVICE}`,
    ];
  if (clusters.every(({ isUnformed }) => isUnformed))
    return [
      `${joinWithAnd(ids)} bootstrapped without it, but never had a leader. A new cluster needs all nodes on one release`,
      'If the cluster is new, stop all nodes, and start them on empty directories.',
    ];
  return [
    `its cluster has no leader: only ${joinWithAnd(ids)} answered with data`,
    'Check that its disk is mounted, and start the other nodes.',
  ];
}

/**
 * Chooses the leader whose word counts for a volume. Data is never given up for another cluster. An empty volume has
 * nothing to lose, so it passes over clusters without a leader, such as the rest of one that was recovered.
 */
export function chooseLeader(
  volume: Volume,
  clusters: readonly SeenCluster[],
  { peers, isExact }: Omit<Seeds, 'services'>,
): FoundLeader | Wait {
  const leaders = clusters.flatMap(({ leader }) => leader ?? []);
  const leader = leaders.find(({ clusterId }) => clusterId === volume.clusterId) ?? leaders[0];
  if (leader === undefined) return waitForLeader(volume, clusters);
  if (volume.clusterId !== undefined && volume.clusterId !== leader.clusterId) return waitForOwnCluster(volume, leader);
  if (isExact && volume.clusterId === undefined && !agreesWithPeers(leader, peers))
    return waitToJoin(
      volume,
      `the cluster at ${leader.leaderUrl} has other members than --peers`,
      `Correct --peers. To join that cluster, replace --peers with --join ${leader.leaderUrl}`,
    );
  const isOnlyChoice = volume.state === 'empty' && leaders.length === 1 && agreesWithPeers(leader, peers);
  if (volume.clusterId === undefined && clusters.length > 1 && !isOnlyChoice)
    return waitToJoin(volume, describeConflict(clusters), CONFLICT_ADVICE);
  return { type: 'leader', status: leader };
}

/** False for an unrelated cluster that has taken over an address. */
function agreesWithPeers({ members }: NodeStatus, peers: readonly PeerAddress[]): boolean {
  return members.every((member) =>
    peers.every((peer) => (peer.id === member.id) === (stripScheme(peer.url ?? '') === stripScheme(member.url ?? ''))),
  );
}

const NEW_ID_ADVICE = 'A recovery or a restore gives a cluster a new ID. To join that cluster, omit --cluster-id.';

function waitForOwnCluster(volume: Volume, leader: NodeStatus): Wait {
  const { id, dataDir, clusterId, state } = volume;
  if (state === 'empty')
    return waitToJoin(
      volume,
      `node ${leader.id} leads cluster ${leader.clusterId}, but --cluster-id is ${clusterId}`,
      NEW_ID_ADVICE,
    );
  const rejoin = suggest('node rejoin', [{ 'data-dir': dataDir, server: leader.leaderUrl ?? 'URL' }]);
  return waitToJoin(
    volume,
    `its volume belongs to cluster ${clusterId}, which has no leader, while node ${leader.id} leads another cluster`,
    `This volume may have writes that the other cluster lacks, so copy it before you delete it. If that cluster has your data, stop node ${id}, and run: ${rejoin}`,
  );
}

function describeConflict(clusters: readonly SeenCluster[]): string {
  const descriptions = clusters.map(({ clusterId, nodes }) => {
    // A node answers both at its name and at its IP address.
    const distinct = nodes.filter((node) => nodes.find(({ id }) => id === node.id) === node);
    return `${distinct.map(({ id, url }) => `node ${id} at ${url}`).join(', ')} to ${clusterId}`;
  });
  return `the other volumes belong to different clusters: ${descriptions.join('; ')}`;
}

/**
 * Decides for a stopped node that cannot bootstrap. `start`: the join loop can do the rest. `rejoin`: the node must
 * first leave the members or move its data aside.
 */
export function decideRejoin(
  volume: Volume,
  leader: Pick<NodeStatus, 'members' | 'configuration' | 'lastApplied'>,
): { readonly type: 'start' | 'rejoin' } | Wait {
  const { id, state, incarnation } = volume;
  const { phase, index } = leader.configuration;
  const member = findMember(leader, id);
  // The node may have been added again since. The configuration has no incarnation for an initial member.
  if (state === 'removed' && member !== undefined && (member.incarnation ?? incarnation) === incarnation)
    return { type: 'start' };
  if (phase !== 'stable' || leader.lastApplied < index)
    return waitToJoin(volume, 'it is waiting for a membership change to finish');
  return { type: state === 'empty' && member === undefined ? 'start' : 'rejoin' };
}
