// What a node under `--auto-join` does next (docs/internals/decisions/0028-auto-join.md). No I/O.

import type { NodeStatus } from '../../client/protocol/schema.ts';
import type { PeerAddress } from '../../raft/model/configuration.ts';
import { deriveClusterId } from '../cluster-id.ts';

/** The cluster id lists one token for each initial member, and has at most 128 characters. */
export const INITIAL_MEMBERS_MAX = 9;
export const TOKEN_BYTES = 6;
const DIGEST_LENGTH = 8;

/** What an address answered. `problem` completes a sentence that starts with the address. */
export type Answer = { readonly url: string } & (
  | { readonly type: 'empty'; readonly id: string; readonly offer: string }
  | { readonly type: 'data'; readonly id: string; readonly clusterId: string }
  | { readonly type: 'unknown'; readonly problem: string }
);

/** `reason` is a clause about the node, as `raft status` shows it. */
export type Wait = { readonly type: 'wait'; readonly reason: string };

export interface EmptyNode {
  readonly id: string;
  /** The initial members, sorted by id. */
  readonly peers: readonly PeerAddress[];
  readonly token: string;
}

/** An offer starts with a digest of the initial members, so that nodes with different lists never bootstrap together. */
export function formatOffer({ peers, token }: Omit<EmptyNode, 'id'>): string {
  return `${digestPeers(peers)}-${token}`;
}

function digestPeers(peers: readonly PeerAddress[]): string {
  return deriveClusterId(peers).slice(0, DIGEST_LENGTH);
}

/**
 * Decides for a node whose token is unused, from the answers of all initial members and all addresses behind `--join`.
 * `cluster-exists` means that a cluster was bootstrapped without this volume.
 */
export function decideBootstrap(
  self: EmptyNode,
  answers: readonly Answer[],
): { readonly type: 'bootstrap'; readonly clusterId: string } | { readonly type: 'cluster-exists' } | Wait {
  const [clusterId, ...otherIds] = new Set(answers.flatMap((each) => (each.type === 'data' ? each.clusterId : [])));
  if (otherIds.length > 0) return waitToBootstrap('the responding nodes belong to different clusters');
  if (clusterId !== undefined)
    return listsToken(clusterId, self) ? { type: 'bootstrap', clusterId } : { type: 'cluster-exists' };
  const unknown = answers.find((each) => each.type === 'unknown');
  const isBehindJoin = !self.peers.some(({ url }) => url === unknown?.url);
  if (unknown !== undefined)
    return waitToBootstrap(`${unknown.url}${isBehindJoin ? ' (from --join)' : ''} ${unknown.problem}`);
  const digest = digestPeers(self.peers);
  const tokens: string[] = [];
  for (const { id, url } of self.peers) {
    const answer = answers.find((each) => each.url === url);
    if (answer?.type !== 'empty' || answer.id !== id) return waitToBootstrap(`${url} is not node ${id}`);
    if (!answer.offer.startsWith(`${digest}-`)) return waitToBootstrap(`node ${id} has different --peers`);
    tokens.push(answer.offer.slice(digest.length + 1));
  }
  // Only one node composes a cluster id. Two could collect different tokens if a volume is replaced in between.
  const firstId = self.peers[0]?.id;
  if (self.id !== firstId) return waitToBootstrap(`node ${firstId} bootstraps first`);
  const newId = [digest, ...tokens].join('-');
  return listsToken(newId, self)
    ? { type: 'bootstrap', clusterId: newId }
    : waitToBootstrap(`another process is running as node ${self.id}`);
}

function listsToken(clusterId: string, { id, peers, token }: EmptyNode): boolean {
  const [digest, ...tokens] = clusterId.split('-');
  return digest === digestPeers(peers) && tokens[peers.findIndex((peer) => peer.id === id)] === token;
}

function waitToBootstrap(obstacle: string): Wait {
  return { type: 'wait', reason: `it has no data, and needs a leader or all initial members: ${obstacle}` };
}

export interface Volume {
  readonly state: 'empty' | 'intact' | 'damaged';
  /** From `node.json`, if it is readable. */
  readonly identity: { readonly clusterId: string; readonly incarnation: string } | undefined;
}

const VOLUME_CLAUSES = { empty: 'it has no data', intact: 'it was removed', damaged: 'its data is damaged' };

/**
 * Decides for a node that cannot bootstrap. `run`: the volume is that of a member. `rejoin`: the node must first leave
 * the members or move its data aside.
 */
export function decideJoin(
  id: string,
  { state, identity }: Volume,
  leader: Pick<NodeStatus, 'clusterId' | 'members' | 'configuration'> | undefined,
): { readonly type: 'run' | 'join' | 'rejoin' } | Wait {
  const wait = (rest: string): Wait => ({ type: 'wait', reason: `${VOLUME_CLAUSES[state]}, and ${rest}` });
  if (leader === undefined)
    return wait(
      'its cluster has no leader (start the other nodes; if most have lost their data, restore a backup or run raft recover plan)',
    );
  if (identity !== undefined && identity.clusterId !== leader.clusterId)
    return wait('the other nodes belong to another cluster');
  const member = leader.members.find((each) => each.id === id);
  // The configuration has no incarnation for an initial member.
  const isSameVolume = member !== undefined && (member.incarnation ?? identity?.incarnation) === identity?.incarnation;
  if (state === 'intact' && isSameVolume) return { type: 'run' };
  if (leader.configuration.phase !== 'stable') return wait('it is waiting for a membership change to finish');
  return { type: state === 'empty' && member === undefined ? 'join' : 'rejoin' };
}
