// Finds a node's current address. The one in `--peers` or in its saved settings goes stale when the node moves or the
// cluster migrates to TLS.

import { isDeepStrictEqual } from 'node:util';
import { toHostPort } from '../client/addresses.ts';
import { stripScheme } from '../lib/node-url.ts';
import { isPlaintextForbidden } from '../net/http/tls-acceptor.ts';
import type { StartupSettings } from './startup-settings.ts';

type AddressSettings = Pick<StartupSettings, 'advertise' | 'listen' | 'tls'>;

/**
 * Chooses between `advertise` and `recordedUrl`, the address that the cluster or an earlier start has for the node.
 * The recorded one wins if only the scheme differs, or if it alone is the address on which the node listens.
 */
export function chooseOwnUrl(
  { advertise, listen, tls }: AddressSettings,
  recordedUrl: string | null | undefined,
): string | undefined {
  if (advertise === undefined || !recordedUrl) return advertise;
  if (tls === undefined && recordedUrl.startsWith('https:')) return advertise;
  if (stripScheme(advertise) === stripScheme(recordedUrl)) return recordedUrl;
  return isListenUrl(listen, recordedUrl) && !isListenUrl(listen, advertise) ? recordedUrl : advertise;
}

/** Whether the node advertises or listens on `url`, with either scheme. Host names are not resolved. */
export function isOwnUrl({ advertise, listen }: AddressSettings, url: string): boolean {
  return (advertise !== undefined && stripScheme(advertise) === stripScheme(url)) || isListenUrl(listen, url);
}

function isListenUrl(listen: AddressSettings['listen'], url: string): boolean {
  return isDeepStrictEqual(toHostPort(url), listen);
}

/** Switches an address to `https` if the node requires TLS. */
export function upgradeScheme(url: string, tls: AddressSettings['tls']): string {
  return isPlaintextForbidden(url, tls) ? url.replace('http:', 'https:') : url;
}
