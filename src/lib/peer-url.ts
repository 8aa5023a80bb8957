import { RaftError } from './errors.ts';
import { MEMBER_URL_BYTES_MAX } from './limits.ts';

/** Whether `text` is a valid peer address: the base URL of an HTTP server. */
export function isPeerUrl(text: string): boolean {
  if (text.length > MEMBER_URL_BYTES_MAX) return false;
  const match = /^https?:\/\/[^/?#@\s]+\/?$/.exec(text);
  return match !== null;
}

/** Wildcard addresses, as `URL` normalizes them. `0` and `[::ffff:0.0.0.0]` become one of these. */
const WILDCARD_HOSTS: ReadonlySet<string> = new Set(['0.0.0.0', '[::]', '[::ffff:0:0]']);

/**
 * Whether a URL has a wildcard address. A server can listen on one, but a node on another host that connects to it
 * reaches its own host.
 */
export function isWildcardUrl(url: string): boolean {
  return URL.canParse(url) && WILDCARD_HOSTS.has(new URL(url).hostname);
}

/** Throws `usage` if a member's URL has a wildcard address. */
export function throwIfWildcardUrl(url: string): void {
  if (!isWildcardUrl(url)) return;
  throw new RaftError('usage', `Other nodes cannot reach a member at ${url}.`, {
    suggestions: ['Use its name or address on the network: http://HOST:PORT'],
  });
}

/** Whether `url` is reachable only from the same host. */
export function isLoopbackUrl(url: string): boolean {
  return URL.canParse(url) && /^(localhost|127\..*|\[::1\])$/.test(new URL(url).hostname);
}
