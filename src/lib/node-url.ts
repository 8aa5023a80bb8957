import { RaftError } from './errors.ts';

/** Characters that cannot be seen, which web pages and chats put into what is copied from them. */
const INVISIBLE = /[\u00AD\u200B-\u200F\u202A-\u202E\u2060\uFEFF]/g;
/** Dashes that word processors write for a hyphen. No host name has one. */
const DASH = /[\u2010-\u2015\u2212]/g;
const IPV6_WITHOUT_BRACKETS = /^[\da-f]*:[\da-f]*:[\da-f:]*$/i;
const PORT_ALONE = /^(?:https?:\/\/)?:?(\d{1,5})\/?$/i;

export type Scheme = 'http' | 'https';

/** The default scheme: https with a certificate, else http. */
export function schemeWith(certificate: object | undefined): Scheme {
  return certificate === undefined ? 'http' : 'https';
}

/**
 * The base URL of a node as people write it, without a slash at the end. `scheme` is for an address without one.
 * Undefined if it is not an address, or if `URL` would parse it as another host.
 */
export function nodeUrl(text: string, scheme: Scheme = 'http'): string | undefined {
  const given = cleanAddress(text);
  refuseNumbers(given);
  // `URL` would remove a line break, keep quotes in a name, and read the port 7600 as the host 0.0.29.176. Where the port
  // is missing, as in host:$PORT without a PORT, it would take 80.
  if (/[\s"'`,;*\\]|:\/*$/.test(given) || PORT_ALONE.test(given)) return undefined;
  const full = given.includes('://') ? given : `${scheme}://${given}`;
  const url = URL.canParse(full) ? new URL(full) : undefined;
  const isBase = /^https?:$/.test(url?.protocol ?? '') && !/[?#@]/.test(full);
  return isBase ? full.replace(/\/+$/, '') : undefined;
}

/** `127.0.0.1:7600` for `http://127.0.0.1:7600`. */
export function withoutScheme(url: string): string {
  return url.replace(/^https?:\/\//, '');
}

/** The addresses in a list with commas or blanks. */
export function addressesIn(text: string): readonly string[] {
  return text.trim().split(/\s*,\s*|\s+/);
}

/** An address without invisible characters that were pasted with it. */
export function cleanAddress(text: string): string {
  return text.replace(INVISIBLE, '').replace(DASH, '-').trim();
}

/** An address that works: an IPv6 address with brackets, or the port if the user has given that alone. */
export function exampleFor(text: string): string {
  if (IPV6_WITHOUT_BRACKETS.test(text.trim())) return '[::1]:7600';
  return `127.0.0.1:${PORT_ALONE.exec(text.trim())?.[1] ?? 7600}`;
}

/**
 * Throws `usage` for numbers that systems read as another address. Some programs pad them with zeros, but 010.0.0.1 is
 * 8.0.0.1 in octal. If one is missing, as in 10.0.1, that is 10.0.0.1; only 127.1 is written so on purpose.
 */
export function refuseNumbers(address: string): void {
  const [, host = ''] = /^(?:https?:\/\/)?([\d.]+)(?:[:/]|$)/i.exec(address) ?? [];
  if (!PORT_ALONE.test(address) && /^(?!127\.)[1-9]\d*(\.\d+){0,2}$/.test(host))
    throw new RaftError('usage', `"${host}" is not a complete IP address.`, {
      suggestions: ['Write all four numbers, such as 10.0.0.1.'],
    });
  if (!/(^|\.)0+([1-9]\d|[89])/.test(host)) return;
  const decimal = host.replace(/(^|\.)0+(?=\d)/g, '$1');
  throw new RaftError(
    'usage',
    `The numbers in "${host}" begin with 0, which can mean octal. Use ${decimal} if they are decimal.`,
  );
}

/** As `nodeUrl`, but throws a `RaftError` (`usage`) if the address is invalid. */
export function baseUrl(text: string, scheme?: Scheme): string {
  const url = nodeUrl(text, scheme);
  if (url !== undefined) return url;
  throw new RaftError('usage', `"${text}" is not the address of a node.`, {
    suggestions: [`Use an address such as http://${exampleFor(text)}.`],
  });
}

/**
 * The base URLs of the servers that a user has passed: plain JavaScript can pass anything. Throws a `RaftError` (`usage`) if
 * there is none, or if one is invalid.
 */
export function baseUrls(servers: unknown, scheme: Scheme): readonly string[] {
  const urls = [servers ?? []]
    .flat()
    .flatMap((server) => addressesIn(String(server)))
    .filter((text) => text !== '')
    .map((text) => baseUrl(text, scheme));
  if (urls.length > 0) return urls;
  throw new RaftError('usage', 'A client needs the address of at least one server.', {
    suggestions: ["createClient({ servers: 'http://127.0.0.1:7600' })"],
  });
}
