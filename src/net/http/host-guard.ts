import { isIP, type Socket } from 'node:net';
import { hostname } from 'node:os';
import { TLSSocket } from 'node:tls';
import { createUsageError, RaftError } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logger.ts';

const ANY_HOST = '*';
const HOST_NAME_PATTERN = /^[\w-][\w.-]{0,252}$/;

/** Nobody can register a single label, a last label with an underscore, or these domains, so no web page has one. */
const PRIVATE_NAME_PATTERN = /^[\w-]+$|_[a-z\d-]*$|\.(localhost|localdomain|local|internal|home\.arpa|svc|consul)$/;

/** Callers choose the names, so they could otherwise flood the log. */
const LOGGED_NAMES_MAX = 10;

export interface HostOptions {
  /** From `parseAllowedHosts`: further names to serve. If set, connections with TLS are checked too. */
  readonly allowedHosts?: readonly string[] | undefined;
  /** Returns the addresses of the node and of the members, as URLs or host names. They can change while it runs. */
  listOwnAddresses?(): readonly (string | null | undefined)[];
}

/**
 * Checks the `Host` header against DNS rebinding. If a web page's name resolves to a node, the browser sends GET
 * requests without `Origin`, and only `Host` shows the page. IP addresses cannot be rebound.
 */
export class HostGuard {
  readonly #options: HostOptions;
  readonly #logger: Logger | undefined;
  readonly #loggedHosts = new Set<string>();
  /** Most requests have the same header, which then needs no parsing. */
  #lastServedHeader = '';

  constructor(options: HostOptions, logger?: Logger) {
    this.#options = options;
    this.#logger = logger;
  }

  /** Throws `not-permitted`. Browsers always name a host, so a request without one passes. */
  check(socket: Socket, header: string | undefined): void {
    if (!header || header === this.#lastServedHeader) return;
    const { allowedHosts } = this.#options;
    // With TLS, the browser itself rejects a node that has no certificate for the page's name.
    if (allowedHosts === undefined && socket instanceof TLSSocket) return;
    const name = toHostName(header);
    if (!this.#isAllowed(name)) this.#refuse(describeHost(name));
    this.#lastServedHeader = header;
  }

  #refuse(host: string): never {
    if (this.#loggedHosts.size < LOGGED_NAMES_MAX && !this.#loggedHosts.has(host)) {
      this.#loggedHosts.add(host);
      this.#logger?.warn(`Refused a request for ${host} (Host header). If it is yours, add it to --allowed-hosts.`);
    }
    throw new RaftError('not-permitted', `This node does not serve ${host} (Host header).`, {
      suggestions: ["Use the node's IP address, or add the name to its --allowed-hosts."],
    });
  }

  #isAllowed(name: string): boolean {
    const { allowedHosts = [], listOwnAddresses = () => [] } = this.#options;
    if (isIP(name) !== 0 || PRIVATE_NAME_PATTERN.test(name)) return true;
    if (allowedHosts.some((host) => (host.startsWith('*') ? name.endsWith(host.slice(1)) : name === host))) return true;
    return [hostname(), ...listOwnAddresses()].some((address) => address && findAddressHost(address) === name);
  }
}

/** Parses host names and `*.DOMAIN`, which may be separated by commas. Ignores their ports. Throws `usage`. */
export function parseAllowedHosts(hosts: string | readonly string[]): readonly string[] {
  const texts = [hosts].flat().flatMap((list) => String(list).split(','));
  return texts.map((text) => parseAllowedHost(text.trim()));
}

function parseAllowedHost(text: string): string {
  if (text === ANY_HOST || isIP(text) !== 0) return text;
  const name = findAddressHost(text) ?? '';
  if (HOST_NAME_PATTERN.test(name.replace(/^\*\./, '')) || isIP(name) !== 0) return name;
  throw createUsageError(`"${text}" is not a host name.`, ['Write raft.example.com or *.example.com.']);
}

function findAddressHost(address: string): string | undefined {
  const url = address.includes('://') ? address : `http://${address}`;
  return URL.canParse(url) ? toHostName(new URL(url).host) : undefined;
}

/** Removes the port, a final dot and the brackets of an IPv6 address. */
function toHostName(header: string): string {
  return header
    .toLowerCase()
    .replace(/\.?(:\d*)?$/, '')
    .replace(/^\[(.*)\]$/, '$1');
}

function describeHost(name: string): string {
  return HOST_NAME_PATTERN.test(name) ? `the host ${name}` : 'an invalid host';
}
