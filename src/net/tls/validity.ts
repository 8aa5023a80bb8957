import type { X509Certificate } from 'node:crypto';
import { DAY_MS } from '../../lib/time.ts';

const EXPIRY_WARNING_MS_MAX = 30 * DAY_MS;

/** A certificate's validity period, in milliseconds since the Unix epoch. */
export interface Validity {
  readonly startsMs: number;
  readonly endsMs: number;
  /** The CA's name, if this is the period of a CA that expires before the certificate under it. */
  readonly authority?: string;
}

/** A connection error. `expiredAuthority` names the CA, if its expiry is the cause. */
export type TlsError = NodeJS.ErrnoException & { expiredAuthority?: string | undefined };

/** Suggests the remedy for a CA that expires. `raft tls renew` cannot help, because it renews only leaves. */
export const RENEW_AUTHORITY_SUGGESTION =
  "Renew the CA's certificate, and replace it in the files of all nodes and clients.";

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
