// Resolves host names, to find out which of them lead to this host.

import { networkInterfaces } from 'node:os';
import { type HostPort, toHostPort } from '../client/addresses.ts';
import { PEER_TIMEOUT_MS } from '../lib/limits.ts';
import { lookUpHost } from '../net/http/dns-lookup.ts';
import { isLoopback } from './node-settings.ts';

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

function isOnThisHost(address: string): boolean {
  if (isLoopback(address)) return true;
  try {
    return Object.values(networkInterfaces()).some((list) => list?.some((each) => each.address === address));
  } catch {
    // A sandbox can forbid the call, as systemd does with `RestrictAddressFamilies`.
    return false;
  }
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
