import { isIP } from 'node:net';
import { RaftError } from '../../lib/errors.ts';
import { MEMBERS_MAX } from '../../lib/limits.ts';
import {
  cleanAddress,
  type Scheme,
  splitAddresses,
  suggestAddress,
  throwIfAmbiguousIp,
  tryParseBaseUrl,
} from '../../lib/node-url.ts';
import { throwIfWildcardUrl } from '../../lib/peer-url.ts';
import { compareNodeIds, type NodeId, parseNodeId } from '../../raft/model/brands.ts';
import type { PeerAddress } from '../../raft/model/configuration.ts';

/** An address to listen on. */
export interface HostPort {
  readonly host: string;
  readonly port: number;
}

/** As a file, this is standard input for something to read, and standard output for something to write. */
export const STREAM = '-';

// The parsers throw `usage` (exit code 2) for an invalid value.

export function parseWholeNumber(
  text: string,
  { min, max }: { readonly min: number; readonly max: number },
): number {
  const value = /^-?\d+$/.test(text) ? Number(text) : Number.NaN;
  if (Number.isSafeInteger(value) && value >= min && value <= max) return value;
  throw expected(`a whole number from ${min} to ${max}`, text);
}

/** The path of a directory, which a stream cannot be. */
export function parseDirectory(text: string): string {
  if (text !== STREAM) return text;
  throw usage('Expected a directory, not - (standard input or output).', [
    'For a directory with this name: ./-',
  ]);
}

/** `FILE[,FILE…]`: the files of a certificate. */
export function parseTlsFiles(text: string): readonly string[] {
  const files = text.split(',');
  if (!files.includes(STREAM)) return files;
  throw usage('A certificate cannot come from standard input, because it is reloaded when it changes.', [
    'Save it to a file, and pass that: --tls FILE',
  ]);
}

/** A node's id: a uint64 in decimal, at least 1. */
export function parseId(text: string): NodeId {
  const id = parseNodeId(text);
  if (id === undefined) throw expected('a node id, a whole number from 1 to 18446744073709551615', text);
  return id;
}

/** `HOST:PORT`, with an IPv6 address in brackets. */
export function parseHostPort(text: string): HostPort {
  const given = cleanAddress(text);
  throwIfAmbiguousIp(given);
  const match = /^(?:\[([0-9a-fA-F:]+)\]|([\w.-]+)):(\d{1,5})$/.exec(given);
  const host = match?.[1] ?? match?.[2];
  const port = Number(match?.[3]);
  if (host === undefined || port > 65_535)
    throw expected(`HOST:PORT, such as ${suggestAddress(given)}`, text);
  return { host, port };
}

/** The host and port of a base URL. */
export function hostPortOf(url: string): HostPort {
  const { protocol, hostname, port } = new URL(url);
  const host = hostname.replace(/^\[(.*)\]$/, '$1');
  return { host, port: Number(port || (protocol === 'https:' ? 443 : 80)) };
}

/** The base URL of a node. `scheme` is for an address without one. */
export function parseNodeUrl(text: string, scheme: Scheme = 'http', what?: string): string {
  const full = tryParseBaseUrl(text, scheme);
  const url = full === undefined ? undefined : new URL(full);
  if (url?.pathname === '/') return url.origin;
  throw expected(what ?? `the address of a node, such as ${suggestAddress(text)}`, text);
}

/** `HOST[,HOST…]`: names and IP addresses for a certificate, without duplicates. Of a URL, only the host counts. */
export function parseHosts(text: string): readonly string[] {
  return [...new Set(text.split(',').map((each) => parseHost(each.trim())))];
}

function parseHost(text: string): string {
  if (isIP(text) !== 0) return text;
  const [, wildcard = '', host = ''] = /^(\*\.)?(.*)$/s.exec(text) ?? [];
  const url = parseNodeUrl(host, 'http', 'a host name or an IP address, such as node1.example.com');
  return `${wildcard}${new URL(url).hostname.replace(/^\[(.*)\]$/, '$1')}`;
}

/** The base URL at which other nodes find a member: not a wildcard address. */
export function parseMemberUrl(text: string, scheme?: Scheme): string {
  const url = parseNodeUrl(text, scheme);
  throwIfWildcardUrl(url);
  return url;
}

/** `URL[,URL…]`, without duplicates. Extra commas are ignored. */
export function parseNodeUrls(text: string, scheme?: Scheme, parseUrl = parseNodeUrl): readonly string[] {
  const given = splitAddresses(text).filter((each) => each !== '');
  return [...new Set((given.length === 0 ? [text] : given).map((each) => parseUrl(each, scheme)))];
}

/** `ID=URL[,ID=URL…]`: the members of a cluster, sorted by id. */
export function parsePeers(text: string, scheme?: Scheme): readonly PeerAddress[] {
  const peers = splitAddresses(text).map((each) => parsePeer(each, scheme));
  if (peers.length > MEMBERS_MAX)
    throw usage(`A cluster has at most ${MEMBERS_MAX} members, not ${peers.length}.`);
  for (const field of ['id', 'url'] as const) {
    const values = peers.map((peer) => peer[field]);
    const repeated = values.find((value, position) => values.indexOf(value) !== position);
    if (repeated !== undefined) throw usage(`Two members have the same ${field}: ${repeated}.`);
  }
  return peers.toSorted((a, b) => compareNodeIds(a.id, b.id));
}

/** Refuses addresses without TLS if --tls is given. */
export function refusePlain(urls: readonly string[]): void {
  const plain = urls.find((url) => url.startsWith('http:'));
  if (plain === undefined) return;
  throw usage(`${plain} does not use TLS, but --tls is given.`, [
    `Use ${plain.replace('http:', 'https:')}, or omit --tls.`,
  ]);
}

/** Refuses arguments that are not UTF-8. Node replaces their bytes by U+FFFD, so another text would be stored. */
export function refuseBrokenText(argv: readonly string[]): void {
  const broken = argv.find((word) => word.includes('\uFFFD'));
  if (broken === undefined) return;
  throw usage(`"${broken}" is not UTF-8.`, [
    'Convert it, or pass it on standard input (-) or with --file if the command takes one.',
  ]);
}

/** An error in the command line: exit code 2. */
export function usage(message: string, suggestions: readonly string[] = []): RaftError {
  return new RaftError('usage', message, { suggestions });
}

function parsePeer(text: string, scheme: Scheme | undefined): PeerAddress {
  const separator = text.indexOf('=');
  if (separator < 1) throw expected('ID=URL for each member, such as 1=http://127.0.0.1:7600', text);
  return { id: parseId(text.slice(0, separator)), url: parseMemberUrl(text.slice(separator + 1), scheme) };
}

function expected(what: string, text: string): RaftError {
  return usage(`Expected ${what}, not "${text}".`);
}

/** A whole number, or two with `..` between: the first and the last. */
export function parseRange(
  text: string,
  limits: { readonly min: number; readonly max: number },
): readonly [number, number] {
  const [first = '', last = first, ...more] = text.split('..');
  const range = [parseWholeNumber(first, limits), parseWholeNumber(last, limits)] as const;
  if (more.length === 0 && range[0] <= range[1]) return range;
  throw expected('a range such as 1..20', text);
}
