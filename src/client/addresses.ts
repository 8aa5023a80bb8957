// Parses the node ids and addresses in flags and in the options of `startNode`. Invalid input throws a `usage` error.

import { createInvalidValueError, createUsageError } from '../lib/errors.ts';
import { MEMBERS_MAX } from '../lib/limits.ts';
import {
  cleanAddress,
  type Scheme,
  splitAddresses,
  suggestAddress,
  throwIfAmbiguousIp,
  throwIfWildcardUrl,
  tryParseBaseUrl,
} from '../lib/node-url.ts';
import { compareNodeIds, type NodeId, parseNodeId } from '../raft/model/brands.ts';
import type { PeerAddress } from '../raft/model/configuration.ts';

export interface HostPort {
  readonly host: string;
  readonly port: number;
}

/** Parses a node id: a decimal uint64 of at least 1. */
export function requireNodeId(text: string): NodeId {
  const id = parseNodeId(text);
  if (id === undefined) throw createInvalidValueError('a node id, a whole number from 1 to 18446744073709551615', text);
  return id;
}

/** Parses `HOST:PORT`. An IPv6 address must be in brackets. */
export function parseHostPort(text: string): HostPort {
  const address = cleanAddress(text);
  throwIfAmbiguousIp(address);
  const match = /^(?:\[([0-9a-fA-F:]+)\]|([\w.-]+)):(\d{1,5})$/.exec(address);
  const host = match?.[1] ?? match?.[2];
  const port = Number(match?.[3]);
  if (host === undefined || port > 65_535)
    throw createInvalidValueError(`HOST:PORT, such as ${suggestAddress(address)}`, text);
  return { host, port };
}

export function toHostPort(url: string): HostPort {
  const { protocol, hostname, port } = new URL(url);
  const host = hostname.replace(/^\[(.*)\]$/, '$1');
  return { host, port: Number(port || (protocol === 'https:' ? 443 : 80)) };
}

/** Parses a node's address to a base URL. `expectation` completes the error message "Expected …". */
export function parseNodeUrl(text: string, defaultScheme: Scheme = 'http', expectation?: string): string {
  const baseUrl = tryParseBaseUrl(text, defaultScheme);
  const url = baseUrl === undefined ? undefined : new URL(baseUrl);
  if (url?.pathname === '/') return url.origin;
  throw createInvalidValueError(expectation ?? `the address of a node, such as ${suggestAddress(text)}`, text);
}

/** Parses the base URL at which other nodes reach a member. Rejects wildcard addresses. */
export function parseMemberUrl(text: string, scheme?: Scheme): string {
  const url = parseNodeUrl(text, scheme);
  throwIfWildcardUrl(url);
  return url;
}

/** Parses `URL[,URL…]`, dropping duplicates. Extra commas are ignored. */
export function parseNodeUrls(text: string, scheme?: Scheme, parseUrl = parseNodeUrl): readonly string[] {
  const addresses = splitAddresses(text).filter((each) => each !== '');
  return [...new Set((addresses.length === 0 ? [text] : addresses).map((each) => parseUrl(each, scheme)))];
}

/** Parses `ID=URL[,ID=URL…]` to the members of a cluster, sorted by id. */
export function parsePeers(text: string, scheme?: Scheme): readonly PeerAddress[] {
  const peers = splitAddresses(text).map((each) => parsePeer(each, scheme));
  if (peers.length > MEMBERS_MAX)
    throw createUsageError(`A cluster can have at most ${MEMBERS_MAX} members, not ${peers.length}.`);
  for (const field of ['id', 'url'] as const) {
    const values = peers.map((peer) => peer[field]);
    const repeated = values.find((value, position) => values.indexOf(value) !== position);
    if (repeated !== undefined) throw createUsageError(`Two members have the same ${field}: ${repeated}.`);
  }
  return peers.toSorted((a, b) => compareNodeIds(a.id, b.id));
}

function parsePeer(text: string, scheme: Scheme | undefined): PeerAddress {
  const separator = text.indexOf('=');
  if (separator < 1) throw createInvalidValueError('ID=URL for each member, such as 1=http://127.0.0.1:7600', text);
  return { id: requireNodeId(text.slice(0, separator)), url: parseMemberUrl(text.slice(separator + 1), scheme) };
}
