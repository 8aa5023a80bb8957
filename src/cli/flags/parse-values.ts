// Parsers for the values of flags and arguments. They throw `usage` (exit code 2) for an invalid value.

import { isIP } from 'node:net';
import { RaftError } from '../../lib/errors.ts';
import { MEMBERS_MAX } from '../../lib/limits.ts';
import {
  cleanAddress,
  type Scheme,
  splitAddresses,
  suggestAddress,
  throwIfAmbiguousIp,
  throwIfWildcardUrl,
  tryParseBaseUrl,
} from '../../lib/node-url.ts';
import { compareNodeIds, type NodeId, parseNodeId } from '../../raft/model/brands.ts';
import type { PeerAddress } from '../../raft/model/configuration.ts';

export interface HostPort {
  readonly host: string;
  readonly port: number;
}

/** The file name that stands for standard input when reading, and for standard output when writing. */
export const STDIO_PATH = '-';

export function parseWholeNumber(text: string, { min, max }: { readonly min: number; readonly max: number }): number {
  const value = /^-?\d+$/.test(text) ? Number(text) : Number.NaN;
  if (Number.isSafeInteger(value) && value >= min && value <= max) return value;
  throw createInvalidValueError(`a whole number from ${min} to ${max}`, text);
}

/** Parses the path of a directory. Rejects `-`, because a stream cannot be a directory. */
export function parseDirectory(text: string): string {
  if (text !== STDIO_PATH) return text;
  throw createUsageError('Expected a directory, not - (standard input or output).', [
    'For a directory with this name: ./-',
  ]);
}

/** Parses `FILE[,FILE…]`, the PEM files of a certificate. */
export function parseTlsFiles(text: string): readonly string[] {
  const files = text.split(',');
  if (!files.includes(STDIO_PATH)) return files;
  throw createUsageError('A certificate cannot come from standard input, because it is reloaded when it changes.', [
    'Save it to a file, and pass that: --tls FILE',
  ]);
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

/** Parses `HOST[,HOST…]` to the distinct names and IP addresses for a certificate. A URL yields its host. */
export function parseHosts(text: string): readonly string[] {
  return [...new Set(text.split(',').map((each) => parseHost(each.trim())))];
}

function parseHost(text: string): string {
  if (isIP(text) !== 0) return text;
  const [, wildcard = '', host = ''] = /^(\*\.)?(.*)$/s.exec(text) ?? [];
  const url = parseNodeUrl(host, 'http', 'a host name or an IP address, such as node1.example.com');
  return `${wildcard}${new URL(url).hostname.replace(/^\[(.*)\]$/, '$1')}`;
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
    throw createUsageError(`A cluster has at most ${MEMBERS_MAX} members, not ${peers.length}.`);
  for (const field of ['id', 'url'] as const) {
    const values = peers.map((peer) => peer[field]);
    const repeated = values.find((value, position) => values.indexOf(value) !== position);
    if (repeated !== undefined) throw createUsageError(`Two members have the same ${field}: ${repeated}.`);
  }
  return peers.toSorted((a, b) => compareNodeIds(a.id, b.id));
}

/** Throws `usage` for an `http:` URL. Call it if `--tls` is given. */
export function rejectPlaintextUrls(urls: readonly string[]): void {
  const plaintextUrl = urls.find((url) => url.startsWith('http:'));
  if (plaintextUrl === undefined) return;
  throw createUsageError(`${plaintextUrl} does not use TLS, but --tls is given.`, [
    `Use ${plaintextUrl.replace('http:', 'https:')}, or omit --tls.`,
  ]);
}

/** Throws `usage` for an argument that is not UTF-8. Node.js has replaced its invalid bytes with U+FFFD. */
export function rejectInvalidUtf8(argv: readonly string[]): void {
  const invalidArg = argv.find((word) => word.includes('\uFFFD'));
  if (invalidArg === undefined) return;
  throw createUsageError(`"${invalidArg}" is not UTF-8.`, [
    'Convert it, or pass it on standard input (-) or with --file if the command takes one.',
  ]);
}

export function createUsageError(message: string, suggestions: readonly string[] = []): RaftError {
  return new RaftError('usage', message, { suggestions });
}

function parsePeer(text: string, scheme: Scheme | undefined): PeerAddress {
  const separator = text.indexOf('=');
  if (separator < 1) throw createInvalidValueError('ID=URL for each member, such as 1=http://127.0.0.1:7600', text);
  return { id: requireNodeId(text.slice(0, separator)), url: parseMemberUrl(text.slice(separator + 1), scheme) };
}

function createInvalidValueError(expectation: string, text: string): RaftError {
  return createUsageError(`Expected ${expectation}, not "${text}".`);
}

/** Parses `N` or `FIRST..LAST` to an inclusive range. */
export function parseRange(
  text: string,
  limits: { readonly min: number; readonly max: number },
): readonly [number, number] {
  const [first = '', last = first, ...extraParts] = text.split('..');
  const range = [parseWholeNumber(first, limits), parseWholeNumber(last, limits)] as const;
  if (extraParts.length === 0 && range[0] <= range[1]) return range;
  throw createInvalidValueError('a range such as 1..20', text);
}
