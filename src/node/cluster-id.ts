import { createHash } from 'node:crypto';
import { RaftError } from '../lib/errors.ts';
import { compareNodeIds } from '../raft/model/brands.ts';
import type { PeerAddress } from '../raft/model/configuration.ts';

const DERIVED_ID_HEX_DIGITS = 32;
const DIGEST_LENGTH = 8;

/** Visible ASCII without spaces, because the id is sent in an HTTP header. */
const CLUSTER_ID_PATTERN = /^[\x21-\x7e]{1,128}$/;

/** Returns `text` if it is a valid cluster id. Throws `usage` otherwise. */
export function checkClusterId(text: string): string {
  if (CLUSTER_ID_PATTERN.test(text)) return text;
  throw new RaftError('usage', `${JSON.stringify(text)} is not a valid cluster id.`, {
    suggestions: ['Use 1 to 128 visible ASCII characters, without spaces.'],
  });
}

/**
 * Derives a cluster id from the initial members, for a cluster that does not bootstrap by token. Nodes that were
 * started with different peer lists thus get different ids, and reject each other with a clear error.
 */
export function deriveClusterId(members: readonly PeerAddress[]): string {
  const text = [...members]
    .sort((a, b) => compareNodeIds(a.id, b.id))
    .map(({ id, url }) => `${id}=${url ?? ''}`)
    .join(',');
  return hashToId(text);
}

/** Returns the first part of every roster that these initial members compose with this `--cluster-id`. */
export function digestPeers(peers: readonly PeerAddress[], chosenId?: string): string {
  const peersId = deriveClusterId(peers);
  return (chosenId === undefined ? peersId : hashToId(`${peersId} ${chosenId}`)).slice(0, DIGEST_LENGTH);
}

/** The roster of more than nine initial members is too long for a cluster id. */
export function toClusterId(roster: string, chosenId: string | undefined): string {
  return chosenId ?? (CLUSTER_ID_PATTERN.test(roster) ? roster : hashToId(roster));
}

function hashToId(text: string): string {
  return createHash('sha256').update(text).digest('hex').slice(0, DERIVED_ID_HEX_DIGITS);
}

/**
 * Whether a data directory bootstrapped its cluster alone, and the same initial member also bootstrapped the other
 * cluster. A directory that joined has no `peers`, and a recovery or restore chooses a random cluster id.
 */
export function hasBootstrappedBoth(
  { clusterId, peers }: { readonly clusterId: string; readonly peers: readonly PeerAddress[] },
  otherClusterId: string,
): boolean {
  if (peers.length !== 1 || otherClusterId === clusterId) return false;
  return [clusterId, otherClusterId].every(
    (id) => id === deriveClusterId(peers) || id.startsWith(`${digestPeers(peers)}-`),
  );
}
