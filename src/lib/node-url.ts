// Turns the node addresses that users type or paste into base URLs, and catches common mistakes.

import { createUsageError } from './errors.ts';
import { MEMBER_URL_BYTES_MAX } from './limits.ts';
import { maskSetting, maskUrlPasswords } from './text/secret-text.ts';

/** Invisible characters that get copied along with text from web pages and chats. */
const INVISIBLE_CHARACTERS = /[\u00AD\u200B-\u200F\u202A-\u202E\u2060\uFEFF]/g;
/** Dashes that word processors substitute for a hyphen. No host name contains one. */
const TYPOGRAPHIC_DASHES = /[\u2010-\u2015\u2212]/g;
const IPV6_ZONE_PATTERN = /^(?:https?:\/\/)?\[?(?:[\da-f]*:){2,}[\da-f]*(%[\w.-]+)[^@]*$/i;
const PORT_ONLY_PATTERN = /^(?:https?:\/\/)?:?(\d{1,5})\/?$/i;

export type Scheme = 'http' | 'https';

/** Wildcard addresses. `URL` normalizes other spellings, such as `0` and `[::ffff:0.0.0.0]`, to one of these. */
const WILDCARD_HOSTS: ReadonlySet<string> = new Set(['0.0.0.0', '[::]', '[::ffff:0:0]']);

export function getDefaultScheme(certificate: object | undefined): Scheme {
  return certificate === undefined ? 'http' : 'https';
}

/**
 * Parses a node address into a base URL without a trailing slash. `scheme` applies if the address has none. Returns
 * undefined if the text is not an address, or if `URL` would parse it as a different host.
 */
export function tryParseBaseUrl(text: string, scheme: Scheme = 'http'): string | undefined {
  const address = cleanAddress(text);
  throwIfAmbiguousIp(address);
  // Reject what `URL` would accept too leniently: it drops line breaks, keeps quotes in a host name, parses a bare
  // port such as 7600 as the host 0.0.29.176, and assumes port 80 for `host:$PORT` with an unset PORT.
  if (/[\s"'`,;*\\]|:\/*$/.test(address) || PORT_ONLY_PATTERN.test(address)) return undefined;
  const withScheme = address.includes('://') ? address : `${scheme}://${address}`;
  const url = URL.canParse(withScheme) ? new URL(withScheme) : undefined;
  const isHttpBaseUrl = /^https?:$/.test(url?.protocol ?? '') && !/[?#@]/.test(withScheme);
  return isHttpBaseUrl ? withScheme.replace(/\/+$/, '') : undefined;
}

export function stripScheme(url: string): string {
  return url.replace(/^https?:\/\//, '');
}

export function splitAddresses(text: string): readonly string[] {
  // An address with a password is always rejected. Once split at a comma, the password could not be recognized.
  return maskUrlPasswords(text)
    .trim()
    .split(/\s*,\s*|\s+/);
}

export function cleanAddress(text: string): string {
  return text.replace(INVISIBLE_CHARACTERS, '').replace(TYPOGRAPHIC_DASHES, '-').trim();
}

/** Returns an example of a valid address that resembles the invalid `text`. */
export function suggestAddress(text: string): string {
  const address = stripScheme(cleanAddress(text)).replace(/[[\]]|\/+$/g, '');
  const isIpv6 = (host: string) => /^[\da-f:.]+$/i.test(host) && URL.canParse(`http://[${host}]`);
  // Without brackets, the last group can be a port or a part of the address. Prefer the port.
  const [, host = '', port] = /^(.*):(\d{2,5})$/.exec(address) ?? [];
  if (isIpv6(host) && Number(port) <= 65_535) return `[${host}]:${port}`;
  if (isIpv6(address)) return `[${address}]:7600`;
  return `127.0.0.1:${PORT_ONLY_PATTERN.exec(text.trim())?.[1] ?? 7600}`;
}

/**
 * Throws `usage` for an IPv4 address that would resolve to an unexpected host. Zero padding means octal:
 * 010.0.0.1 is 8.0.0.1. A missing part is filled in: 10.0.1 is 10.0.0.1. Short loopback addresses such as 127.1 are
 * allowed, because people write them on purpose. Also throws for an IPv6 zone, which differs from host to host.
 */
export function throwIfAmbiguousIp(address: string): void {
  const [, zone] = IPV6_ZONE_PATTERN.exec(address) ?? [];
  if (zone !== undefined)
    throw createUsageError(`"${address}" has an IPv6 zone (${zone}), which is not supported.`, [
      'Use an address that needs no zone, in brackets, such as [fd00::1]:7600.',
    ]);
  const [, host = ''] = /^(?:https?:\/\/)?([\d.]+)(?::(?!.*:)|\/|$)/i.exec(address) ?? [];
  if (!PORT_ONLY_PATTERN.test(address) && /^(?!127\.)[1-9]\d*(\.\d+){0,2}$/.test(host))
    throw createUsageError(`"${host}" is not a complete IP address.`, ['Write all four numbers, such as 10.0.0.1.']);
  // Zero padding is harmless for numbers up to 7, which are the same in octal.
  if (!/(^|\.)0+([1-9]\d|[89])/.test(host)) return;
  const decimal = host.replace(/(^|\.)0+(?=\d)/g, '$1');
  throw createUsageError(
    `The numbers in "${host}" begin with 0, which can mean octal. Use ${decimal} if they are decimal.`,
  );
}

/** Like `tryParseBaseUrl`, but throws `usage` if the address is invalid. */
export function parseBaseUrl(text: string, scheme?: Scheme): string {
  const url = tryParseBaseUrl(text, scheme);
  if (url !== undefined) return url;
  throw createUsageError(`"${maskSetting(text)}" is not the address of a node.`, [
    `Use an address such as http://${suggestAddress(text)}.`,
  ]);
}

/** Parses a client's `servers` option, which in JavaScript can be anything. Throws `usage` if empty or invalid. */
export function parseBaseUrls(servers: unknown, scheme: Scheme): readonly string[] {
  const urls = [servers ?? []]
    .flat()
    .flatMap((server) => splitAddresses(String(server)))
    .filter((text) => text !== '')
    .map((text) => parseBaseUrl(text, scheme));
  if (urls.length > 0) return urls;
  throw createUsageError('A client needs the address of at least one server.', [
    "createClient({ servers: 'http://127.0.0.1:7600' })",
  ]);
}

/** Throws `usage` for an `http:` address, where the data would be unencrypted, and the credentials ignored. */
export function requireHttps(urls: readonly string[], withoutCredentials: string): void {
  const url = urls.find((each) => each.startsWith('http:'));
  if (url === undefined) return;
  throw createUsageError(`Credentials are set, but ${url} does not use TLS. Nothing was sent.`, [
    `Use ${url.replace('http:', 'https:')}, or ${withoutCredentials}.`,
  ]);
}

/** Whether `text` is a valid peer address: the base URL of an HTTP server. */
export function isPeerUrl(text: string): boolean {
  if (text.length > MEMBER_URL_BYTES_MAX) return false;
  return /^https?:\/\/[^/?#@\s]+\/?$/.test(text);
}

/** Whether a URL has an address such as 0.0.0.0: a server can listen on it, but other hosts cannot connect to it. */
export function isWildcardUrl(url: string): boolean {
  return URL.canParse(url) && WILDCARD_HOSTS.has(new URL(url).hostname);
}

export function throwIfWildcardUrl(url: string): void {
  if (!isWildcardUrl(url)) return;
  throw createUsageError(`Other nodes cannot reach a member at ${url}.`, [
    'Use its name or address on the network: http://HOST:PORT',
  ]);
}

export function isLoopbackUrl(url: string): boolean {
  return URL.canParse(url) && /^(localhost|127(\.\d+){3}|\[::1\])$/.test(new URL(url).hostname);
}

/** Returns the host of a URL, unless that is an IP address or `localhost`, which do not depend on DNS. */
export function findDnsName(url: string): string | undefined {
  const host = URL.canParse(url) ? new URL(url).hostname : '';
  return /^(localhost|[\d.]*|\[.*)$/.test(host) ? undefined : host;
}
