import type { X509Certificate } from 'node:crypto';
import { DAY_MS } from '../../lib/time.ts';

const EXPIRY_WARNING_MS_MAX = 30 * DAY_MS;

/** A certificate's validity period, in milliseconds since the Unix epoch. */
export interface Validity {
  readonly startsMs: number;
  readonly endsMs: number;
  /** The CA's name, if this is the period of a CA that expires no later than the certificate under it. */
  readonly authority?: string;
}

/** A connection error. `expiredAuthority` names the CA, if its expiry is the cause. */
export type TlsError = NodeJS.ErrnoException & { expiredAuthority?: string | undefined };

/** Begins the name of each CA that `raft tls` creates. */
export const OWN_AUTHORITY_PREFIX = 'raft CA ';

/** Suggests the remedy for a CA that has expired. A plain `raft tls renew` cannot help: it renews only leaves. */
export const RENEW_AUTHORITY_SUGGESTION =
  "Renew the CA's certificate, and replace it in the files of all nodes and clients. For a CA from raft tls init, add --new-ca to the renewal.";

/** Says by when the clients need the successor of a CA. Those with a token get no warning of their own. */
export function describeAuthorityDeadline(endsMs: number, nowMs: number): string {
  const deadline = endsMs < nowMs ? 'now' : `before ${formatUtcDate(endsMs)}`;
  return `Every client needs the new CA certificate ${deadline}: in its renewed file or, with a token, as ca.crt.`;
}

export function formatUtcDate(ms: number): string {
  return new Date(ms).toISOString().slice(0, 'YYYY-MM-DD'.length);
}

export function getCertificateValidity({ validFrom, validTo }: X509Certificate): Validity {
  return { startsMs: Date.parse(validFrom), endsMs: Date.parse(validTo) };
}

/** Whether a certificate has expired, or expires within 30 days or a third of its lifetime, whichever is less. */
export function isDueForRenewal({ startsMs, endsMs }: Validity, nowMs: number): boolean {
  return endsMs - nowMs < Math.min(EXPIRY_WARNING_MS_MAX, (endsMs - startsMs) / 3);
}

export function isValidAt(certificate: X509Certificate, nowMs: number): boolean {
  const { startsMs, endsMs } = getCertificateValidity(certificate);
  return startsMs <= nowMs && nowMs <= endsMs;
}
