// Tells etcd members that this host cannot address from those that are down.

import { hostname } from 'node:os';
import { isLoopbackUrl, isWildcardUrl, stripScheme } from '../../../lib/node-url.ts';
import { listInterfaceAddresses } from '../../../lib/sys/interface-addresses.ts';
import { mayBeLinkFailure } from '../../../operate/health/indirect-nodes.ts';
import type { ObservedNode } from '../../../operate/health/observation.ts';
import type { ListedMember } from './responses.ts';

interface AddressedMember extends ObservedNode, Pick<ListedMember, 'clientUrls' | 'peerUrls'> {
  readonly hasStarted: boolean;
  readonly isConnected: boolean | null;
}

/** etcd relays no reports, so without a working address only the loss of its peers' connections shows a member is down. */
export function markUnobserved<T extends AddressedMember>(members: readonly T[]): readonly T[] {
  const running = members.filter(({ probeFailure }) => probeFailure === undefined);
  const isBehindTunnel = running.length > 0 && running.every(findAdvertisedUrl);
  return members.map((member) => {
    const { probeFailure: failure, hasStarted, isConnected, answeredAtMs } = member;
    if (failure === undefined || !hasStarted || isConnected === false || answeredAtMs !== undefined) return member;
    const mistake = describeUnusableUrls(member, members);
    const mayLackRoute = mayBeLinkFailure(failure) && (isBehindTunnel || mistake !== undefined);
    if (!mayLackRoute && failure.type !== 'stranger') return member;
    const reason = mistake ?? failure.reason;
    return { ...member, state: 'unreachable', probeFailure: { ...failure, reason, isUnobserved: true } };
  });
}

/** Returns why none of a member's client URLs identifies it, as a clause. Undefined if one may. */
function describeUnusableUrls({ id, clientUrls, peerUrls }: AddressedMember, members: readonly AddressedMember[]) {
  const reasons = clientUrls.map((url) => {
    const subject = `the advertised client URL ${stripScheme(url)}`;
    if (isWildcardUrl(url)) return `${subject} is a wildcard address`;
    if (isLoopbackUrl(url) && !peerUrls.every(isLoopbackUrl)) return `${subject} is a loopback address`;
    const isShared = members.some((other) => other.id !== id && other.clientUrls.includes(url));
    return isShared ? `${subject} is shared by several members` : undefined;
  });
  return reasons.includes(undefined) ? undefined : reasons[0];
}

export function findAdvertisedUrl({ url, clientUrls }: AddressedMember): string | undefined {
  return clientUrls.some((each) => isSameListener(each, url)) ? undefined : clientUrls[0];
}

/** A member on this host usually listens on the loopback address too, without advertising it. */
function isSameListener(advertisedUrl: string, url: string): boolean {
  if (!URL.canParse(advertisedUrl) || !URL.canParse(url)) return advertisedUrl === url;
  const [advertised, used] = [new URL(advertisedUrl), new URL(url)];
  const hosts = [used.hostname, 'localhost', '0.0.0.0', hostname(), ...listInterfaceAddresses()];
  return advertised.port === used.port && hosts.includes(advertised.hostname);
}
