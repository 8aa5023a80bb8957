import { type ClusterView, getNodeNameOrId, requireKnownNode } from '../../client/admin/cluster-view.ts';
import { fetchNodeStatuses } from '../../client/ask-statuses.ts';
import { fetchNodeIdentity } from '../../client/node-identity.ts';
import type { Membership } from '../../client/protocol/membership-plan.ts';
import { RaftError } from '../../lib/errors.ts';
import { findNode } from '../../lib/find-node.ts';
import { getDefaultScheme } from '../../lib/node-url.ts';
import { type NodeId, nodeId, parseNodeId } from '../../raft/model/brands.ts';
import type { PeerAddress } from '../../raft/model/configuration.ts';
import { createUsageError, parseMemberUrl } from '../flags/values.ts';
import { namesFrom } from '../node/arguments.ts';

/** The ids of the nodes that the user gives, each once. Throws `usage` for an unknown one. */
export function resolveIds(view: ClusterView, argv: readonly unknown[]): readonly NodeId[] {
  return [...new Set(membersFrom(view, argv).map((text) => nodeId(requireKnownNode(view, text).id)))];
}

/** The members that the user gives, as `resolveAddress` takes them. */
export function membersFrom(view: ClusterView, argv: readonly unknown[]): readonly string[] {
  return namesFrom(argv, (text) => findNode(view.known, text) !== undefined);
}

/**
 * Throws `usage` if a complete list of members has one of them twice. Another one was probably meant, and would be
 * removed.
 */
export function refuseRepeated(view: ClusterView, { voters, learners }: Membership): void {
  const ids = [...voters, ...learners].map(({ id }) => id);
  const repeated = ids.find((id, at) => ids.indexOf(id) !== at);
  if (repeated === undefined) return;
  throw createUsageError(`${getNodeNameOrId(view, repeated)} is listed twice. Nothing was changed.`, [
    'List each member once. To see the current members: raft config get',
  ]);
}

/**
 * The id and address of a node that the user gives as NODE=URL, URL or NODE, where NODE is a name or an id. Errors:
 * `usage`, and those of `askIdentity`.
 */
export async function resolveAddress(view: ClusterView, text: string): Promise<PeerAddress> {
  const scheme = getDefaultScheme(view.credentials);
  if (
    /^https?:\/\//i.test(text) ||
    (/^[^=]+:\d+\/?$/.test(text) && findNode(view.known, text) === undefined)
  ) {
    const url = parseMemberUrl(text, scheme);
    return { id: await idAt(view, url), url };
  }
  const separator = text.indexOf('=');
  const node = separator === -1 ? text : text.slice(0, separator);
  const known = findNode(view.known, node);
  if (separator === -1) {
    if (known !== undefined && known.url !== '') return { id: nodeId(known.id), url: known.url };
    throw createUsageError(`The address of "${node}" is not known.`, [
      `Add it: ${node}=${scheme}://HOST:PORT`,
    ]);
  }
  const url = parseMemberUrl(text.slice(separator + 1), scheme);
  const id = known?.id ?? parseNodeId(node);
  if (id !== undefined) return { id: nodeId(id), url };
  const [status] = await fetchNodeStatuses([url], { credentials: view.credentials });
  if (status?.name === node) return { id: nodeId(status.id), url };
  throw createUsageError(`No node is named "${node}".`, [`Give only its address: ${url}`]);
}

/** The id of the node at an address. If it is down, the leader may know which member has this address. */
async function idAt(view: ClusterView, url: string): Promise<PeerAddress['id']> {
  try {
    return (await fetchNodeIdentity(url, view.credentials)).id;
  } catch (error) {
    const member = view.source?.members.find((each) => each.url === url);
    const isDown = error instanceof RaftError && error.code === 'unreachable';
    if (!isDown || member === undefined) throw error;
    return nodeId(member.id);
  }
}
