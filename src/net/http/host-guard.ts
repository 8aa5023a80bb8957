import { isIP, type Socket } from 'node:net';
import { TLSSocket } from 'node:tls';
import { createUsageError, RaftError } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logger.ts';

const ANY_HOST = '*';
const HOST_NAME_PATTERN = /^[\w-][\w.-]{0,252}$/;

/** Clients choose the names, so only this many are logged. */
const WARNED_NAMES_MAX = 5;

export interface HostOptions {
  /** From `parseAllowedHosts`. Default: any name is served, and unknown ones are logged. */
  readonly allowedHosts?: readonly string[] | undefined;
  /** Returns the node's own addresses, as URLs or host names. They can change while it runs. */
  listOwnAddresses?(): readonly (string | null | undefined)[];
}

/**
 * Checks the `Host` header against DNS rebinding. If a web page's name resolves to a node, the browser sends GET
 * requests without `Origin`, and only `Host` shows the page. IP addresses and `localhost` cannot be rebound.
 */
export class HostGuard {
  readonly #options: HostOptions;
  readonly #logger: Logger | undefined;
  readonly #warnedNames = new Set<string>();
  /** Most requests have the same header, which then needs no parsing. */
  #lastServedHeader = '';

  constructor(options: HostOptions, logger: Logger | undefined) {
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
    if (!this.#isAllowed(name)) {
      if (allowedHosts !== undefined)
        throw new RaftError('not-permitted', `This node does not serve ${describeHost(name)} (Host header).`, {
          suggestions: ["Use the node's IP address, or add the name to its --allowed-hosts."],
        });
      this.#warnOnce(name);
    }
    this.#lastServedHeader = header;
  }

  #isAllowed(name: string): boolean {
    const { allowedHosts = [], listOwnAddresses = () => [] } = this.#options;
    if (name === 'localhost' || isIP(name) !== 0) return true;
    if (allowedHosts.includes(name) || allowedHosts.includes(ANY_HOST)) return true;
    return listOwnAddresses().some((address) => address && findAddressHost(address) === name);
  }

  #warnOnce(name: string): void {
    if (this.#warnedNames.has(name) || this.#warnedNames.size >= WARNED_NAMES_MAX) return;
    this.#warnedNames.add(name);
    this.#logger?.warn(
      `Served a request for ${describeHost(name)}, which may come from a web page. To refuse unknown names, list yours in --allowed-hosts (the option allowedHosts).`,
    );
  }
}

/** Parses host names, which may be separated by commas. Ignores their ports. Throws `usage`. */
export function parseAllowedHosts(hosts: string | readonly string[]): readonly string[] {
  const texts = [hosts].flat().flatMap((list) => String(list).split(','));
  return texts.map((text) => parseAllowedHost(text.trim()));
}

function parseAllowedHost(text: string): string {
  if (text === ANY_HOST || isIP(text) !== 0) return text;
  const name = findAddressHost(text) ?? '';
  if (HOST_NAME_PATTERN.test(name) || isIP(name) !== 0) return name;
  throw createUsageError(`"${text}" is not a host name.`, ['List complete names, such as raft.example.com,raft.']);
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
