import { type LookupAddress, lookup } from 'node:dns';
import type { LookupFunction } from 'node:net';
import { MEMBERS_MAX } from '../../lib/limits.ts';

/** If a DNS lookup takes longer than this, the cached addresses are used. */
const CACHE_FALLBACK_DELAY_MS = 300;

/** The cache is cleared when it holds this many names, which is more than any cluster uses. */
const CACHED_NAMES_MAX = 4 * MEMBERS_MAX;

type LookupCallback = (error: NodeJS.ErrnoException | null, addresses: LookupAddress[]) => void;

type SystemLookup = (name: string, options: { readonly all: true }, done: LookupCallback) => void;

/**
 * Creates a `lookup` function for sockets that falls back to the last known addresses while DNS is failing or slow,
 * so that nodes can still reach each other. Concurrent lookups of a name share one query, because few threads are
 * available for lookups.
 */
export function createCachingLookup(
  systemLookup: SystemLookup = lookup,
  cache = new Map<string, LookupAddress[]>(),
): LookupFunction {
  const waitersByName = new Map<string, LookupCallback[]>();
  return (name, options, done) => {
    let isDone = false;
    const finish: LookupCallback = (error, addresses) => {
      if (isDone) return;
      isDone = true;
      clearTimeout(fallbackTimer);
      if (options.all === true) done(error, addresses);
      else done(error, addresses[0]?.address ?? '', addresses[0]?.family);
    };
    const cachedAddresses = cache.get(name);
    const fallbackTimer = cachedAddresses && setTimeout(() => finish(null, cachedAddresses), CACHE_FALLBACK_DELAY_MS);
    const waiters = waitersByName.get(name);
    if (waiters !== undefined) return void waiters.push(finish);
    const callbacks = [finish];
    waitersByName.set(name, callbacks);
    systemLookup(name, { ...options, all: true }, (error, resolved) => {
      waitersByName.delete(name);
      if (cache.size >= CACHED_NAMES_MAX) cache.clear();
      if (error === null) cache.set(name, resolved);
      // `ENOTFOUND` means that DNS works and the name no longer exists, so do not fall back to the cache.
      if (error?.code === 'ENOTFOUND') cache.delete(name);
      const addresses = cache.get(name);
      for (const callback of callbacks) callback(addresses === undefined ? error : null, addresses ?? []);
    });
  };
}

const sharedCache = new Map<string, LookupAddress[]>();

export const lookUpHost = createCachingLookup(lookup, sharedCache);

/** Returns the addresses that `lookUpHost` last found for a name. It starts no lookup, which could delay an exit. */
export function getResolvedAddresses(name: string): readonly string[] {
  return sharedCache.get(name)?.map(({ address }) => address) ?? [];
}
