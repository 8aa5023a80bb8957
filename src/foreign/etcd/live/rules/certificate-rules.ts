// Health rules for the certificates that etcd members present to clients and to each other.

import { pluralize } from '../../../../lib/text/pluralize.ts';
import { DAY_MS } from '../../../../lib/time.ts';
import { isDueForRenewal, type Validity } from '../../../../net/tls/validity.ts';
import type { Finding } from '../../../../operate/health/finding.ts';
import { computeAvailability } from '../availability.ts';
import { formatStep } from '../installation-advice.ts';
import type { EtcdRule } from '../rule.ts';

const EXPIRY_WARNING_MS = 30 * DAY_MS;

/** Certificates with at most this lifetime are assumed to be renewed automatically, so the warning comes later. */
const SHORT_LIFETIME_MS = 7 * DAY_MS;

function shouldWarnOfExpiry(validity: Validity, nowMs: number): boolean {
  const isShortLived = validity.endsMs - validity.startsMs <= SHORT_LIFETIME_MS;
  return isShortLived ? isDueForRenewal(validity, nowMs) : validity.endsMs - nowMs < EXPIRY_WARNING_MS;
}

function describeExpiry({ endsMs }: Validity, nowMs: number): string {
  if (endsMs < nowMs) return `expired on ${new Date(endsMs).toISOString().slice(0, 10)}`;
  const days = Math.floor((endsMs - nowMs) / DAY_MS);
  return days < 1 ? 'expires today' : `expires in ${pluralize(days, 'day')}`;
}

/** Reports voters that take no part in writes and have an expired peer certificate. They may look hung to clients. */
export const findLockedOutMembers: EtcdRule = (observation, { advice, peerCertificates }) =>
  computeAvailability(observation).notServingVoters.flatMap((member): readonly Finding[] => {
    const validity = peerCertificates.get(member.peerUrls[0] ?? '');
    if (validity === undefined || validity.endsMs >= observation.atMs) return [];
    const message = `${member.name} cannot connect to the other members: its peer certificate ${describeExpiry(validity, observation.atMs)}.`;
    const suggestions = [formatStep(member.name, advice.renewCertificates)];
    return [{ code: 'certificate-refused', nodes: [member], message, suggestions }];
  });

/** Reports the certificate of each member that ends first. Open connections outlive an expired peer certificate. */
export const findExpiringEtcdCertificates: EtcdRule = ({ atMs, running }, { advice, peerCertificates, diagnosed }) =>
  running.flatMap((member): readonly Finding[] => {
    const forClients = member.pollResult.validity;
    const forPeers = diagnosed.has(member) ? undefined : peerCertificates.get(member.peerUrls[0] ?? '');
    const [validity] = [forClients, forPeers]
      .filter((each): each is Validity => each !== undefined && shouldWarnOfExpiry(each, atMs))
      .sort((a, b) => a.endsMs - b.endsMs);
    if (validity === undefined) return [];
    const message = `The ${validity === forPeers ? 'peer ' : ''}certificate of ${member.name} ${describeExpiry(validity, atMs)}.`;
    const suggestions = [formatStep(member.name, advice.renewCertificates)];
    return [{ code: 'certificate-expires', nodes: [member], message, suggestions }];
  });
