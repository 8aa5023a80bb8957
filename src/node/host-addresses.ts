// Resolves host names, to find out which of them lead to this host.

import { type HostPort, toHostPort } from '../client/addresses.ts';
import { createUsageError } from '../lib/errors.ts';
import { PEER_TIMEOUT_MS } from '../lib/limits.ts';
import type { Logger } from '../lib/logger.ts';
import { listInterfaceAddresses } from '../lib/sys/interface-addresses.ts';
import { suggest } from '../lib/text/suggestion.ts';
import { lookUpHost } from '../net/http/dns-lookup.ts';
import type { StartupSettings } from './startup-settings.ts';

/** Replaces each name that also leads to this node with its other addresses. A socket would stop at the node's own. */
export async function skipOwnAddresses(urls: readonly string[], listen: HostPort): Promise<readonly string[]> {
  const [bound] = await resolveHost(listen.host);
  const isOwn = (address: string) =>
    bound === '0.0.0.0' || bound === '::' ? isOnThisHost(address) : address === bound;
  const lists = urls.map(async (url) => {
    const { host, port } = toHostPort(url);
    const addresses = port === listen.port ? await resolveHost(host) : [];
    const others = addresses.filter((address) => !isOwn(address));
    if (others.length === 0 || others.length === addresses.length) return [url];
    return others.map((each) => `${new URL(url).protocol}//${each.includes(':') ? `[${each}]` : each}:${port}`);
  });
  return (await Promise.all(lists)).flat();
}

/**
 * Logs the address if the name in `listen` leads to loopback, as a host's own name does on Debian. That is a problem
 * only if a peer is on another host. Returns the problem, as a clause about the node.
 */
export async function reportLoopbackName(
  { listen: { host, port }, join, logger }: Pick<StartupSettings, 'listen' | 'join'> & { readonly logger: Logger },
  memberUrls: readonly string[] = [],
): Promise<string | undefined> {
  // Whoever asks for loopback itself may have a proxy in front of the node.
  const [bound = ''] = isLoopback(host) ? [] : await resolveHost(host);
  if (!isLoopback(bound)) return undefined;
  logger.info(`bound to ${bound}, the address of ${host} on this host`);
  const urls = [...memberUrls, ...(join?.servers ?? [])].filter((url) => URL.canParse(url));
  const addresses = await Promise.all(urls.map((url) => resolveHost(toHostPort(url).host)));
  if (addresses.flat().every(isOnThisHost)) return undefined;
  const problem = `it listens only on the loopback address ${bound}, because ${host} resolves to that on its host`;
  logger.warn(`Other hosts cannot reach this node: ${problem}. Correct /etc/hosts, or listen on 0.0.0.0:${port}.`);
  return problem;
}

export function isLoopback(host: string): boolean {
  return /^(localhost|127(\.\d{1,3}){3}|::1)$/.test(host);
}

/** Throws `usage` unless the address is loopback: without TLS, whoever can connect has full access to the data. */
export function requireLoopback({ host, port }: HostPort, tlsSetting: string, insecureSetting: string): void {
  if (isLoopback(host)) return;
  throw createUsageError(`Other hosts can connect to ${host}:${port}, so the node needs a certificate.`, [
    `Add ${tlsSetting}. To create certificates: ${suggest('tls init')}`,
    `Or add ${insecureSetting}, if you trust everyone on this network.`,
  ]);
}

function isOnThisHost(address: string): boolean {
  return isLoopback(address) || listInterfaceAddresses().includes(address);
}

/** Returns no address if the lookup fails or is slow. */
function resolveHost(host: string): Promise<readonly string[]> {
  return new Promise((resolve) => {
    setTimeout(resolve, PEER_TIMEOUT_MS, []).unref();
    lookUpHost(host, { all: true }, (_, found) =>
      resolve(Array.isArray(found) ? found.map(({ address }) => address) : []),
    );
  });
}
