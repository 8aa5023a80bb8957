import { createUsageError } from './errors.ts';

/** What is known about a node from a local cluster's directory or from an earlier response. */
export interface KnownNode {
  readonly id: string;
  readonly name: string | null;
  /** The node's base URL. Empty if unknown. */
  readonly url: string;
}

/** Finds the node whose id, name or address (scheme optional) is `text`. Throws `usage` if several match. */
export function findNode<T extends KnownNode>(nodes: readonly T[], text: string): T | undefined {
  const matchersByPriority: readonly ((node: T) => boolean)[] = [
    ({ id }) => id === text,
    ({ name, url }) => name === text || matchesAddress(url, text, (a, b) => a === b),
    ({ url }) => matchesAddress(url, text, areLocalhostAliases),
  ];
  const matchingNodes =
    matchersByPriority.map((matches) => nodes.filter(matches)).find(({ length }) => length > 0) ?? [];
  if (matchingNodes.length <= 1) return matchingNodes[0];
  const candidates = matchingNodes.map(({ id, url }) => (url === '' ? id : `${id} at ${url}`));
  throw createUsageError(`"${text}" could be ${candidates.join(' or ')}. Nothing was done.`, [
    'Use the id of the node that you mean.',
  ]);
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
