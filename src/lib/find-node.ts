import { distance as editDistance } from 'fastest-levenshtein';
import { createUsageError, RaftError } from './errors.ts';
import { suggest } from './text/suggestion.ts';
import { escapeLineBreaks } from './text/terminal-escape.ts';

/** Names the current leader, unless a node has this name. */
export const LEADER_ALIAS = 'leader';

/** What is known about a node from a local cluster's directory or from an earlier response. */
export interface KnownNode {
  readonly id: string;
  readonly name: string | null;
  /** The node's base URL. Empty if unknown. */
  readonly url: string;
}

/** Finds the node by its id, name or address (scheme optional), or as `leader`. Throws `usage` if several match. */
export function findNode<T extends KnownNode>(
  nodes: readonly T[],
  text: string,
  leaderId?: string | null,
): T | undefined {
  const matchersByPriority: readonly ((node: T) => boolean)[] = [
    ({ id }) => id === text,
    ({ name, url }) => name === text || matchesAddress(url, text, (a, b) => a === b),
    ({ url }) => matchesAddress(url, text, areLocalhostAliases),
    ({ id }) => text === LEADER_ALIAS && id === leaderId,
  ];
  const matchingNodes =
    matchersByPriority.map((matches) => nodes.filter(matches)).find(({ length }) => length > 0) ?? [];
  if (matchingNodes.length <= 1) return matchingNodes[0];
  const candidates = matchingNodes.map(({ id, url }) => (url === '' ? id : `${id} at ${url}`));
  throw createUsageError(`"${text}" could be ${candidates.join(' or ')}. Nothing was done.`, [
    'Use the id of the node that you mean.',
  ]);
}

/** Like `findNode`, but throws `usage` for an unknown node, and `no-leader` for an unknown leader. */
export function requireNode<T extends KnownNode>(nodes: readonly T[], text: string, leaderId?: string | null): T {
  const node = findNode(nodes, text, leaderId);
  if (node !== undefined) return node;
  const names = nodes.map(({ id, name }) => escapeLineBreaks(name ?? id)).join(', ');
  if (text === LEADER_ALIAS)
    throw new RaftError('no-leader', `No leader found among ${names}. Name the node instead.`, {
      suggestions: [suggest('status', [], 'shows what is wrong')],
    });
  throw createUsageError(`The cluster has no node "${escapeLineBreaks(text)}". Its nodes are ${names}.`, [
    ...suggestNearestName(
      nodes.map(({ name }) => name),
      text,
    ),
    ...(nodes.some(({ name }) => name === null) ? ['If the node is down, use its ID or address.'] : []),
    suggest('config get', [], 'lists the members'),
  ]);
}

const TYPO_DISTANCE_MAX = 2;

/** Suggests the one name that `text` is closest to. A name with another number is another node, not a typo. */
export function suggestNearestName(names: readonly (string | null)[], text: string): readonly string[] {
  const getNumber = (name: string) => /\d+$/.exec(name)?.[0];
  const [nearest, next] = names
    .filter((name) => name !== null)
    .filter((name) => getNumber(text) === undefined || getNumber(text) === getNumber(name))
    .map((name) => ({ name, distance: editDistance(name.toLowerCase(), text.toLowerCase()) }))
    .filter(
      ({ name, distance }) =>
        name !== text && distance <= TYPO_DISTANCE_MAX && 2 * distance < Math.max(name.length, text.length),
    )
    .sort((a, b) => a.distance - b.distance);
  return nearest === undefined || nearest.distance === next?.distance
    ? []
    : [`Did you mean ${escapeLineBreaks(nearest.name)}?`];
}

function matchesAddress(url: string, text: string, isSameHost: (a: string, b: string) => boolean): boolean {
  if (!URL.canParse(url)) return false;
  const nodeAddress = new URL(url);
  const textWithScheme = text.includes('://') ? text : `${nodeAddress.protocol}//${text}`;
  if (!URL.canParse(textWithScheme)) return false;
  const { protocol, hostname, port, pathname } = new URL(textWithScheme);
  // The host must appear literally: `URL` parses 010.0.0.1 as 8.0.0.1, which is not what the user wrote.
  const isHostLiteral = text.toLowerCase().includes(hostname);
  const hasSameSchemeAndPort = protocol === nodeAddress.protocol && port === nodeAddress.port && /^\/*$/.test(pathname);
  return isHostLiteral && hasSameSchemeAndPort && isSameHost(hostname, nodeAddress.hostname);
}

const LOOPBACK_ADDRESSES: readonly string[] = ['127.0.0.1', '[::1]'];

function areLocalhostAliases(a: string, b: string): boolean {
  return (a === 'localhost' && LOOPBACK_ADDRESSES.includes(b)) || (b === 'localhost' && LOOPBACK_ADDRESSES.includes(a));
}
