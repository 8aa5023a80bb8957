import type { X509Certificate } from 'node:crypto';
import { DAY_MS } from '../../lib/time.ts';

const EXPIRY_WARNING_MS_MAX = 30 * DAY_MS;

/** A certificate's validity period, in milliseconds since the Unix epoch. */
export interface Validity {
  readonly startsMs: number;
  readonly endsMs: number;
}

export function getCertificateValidity({ validFrom, validTo }: X509Certificate): Validity {
  return { startsMs: Date.parse(validFrom), endsMs: Date.parse(validTo) };
}

/** Whether a certificate has expired, or expires within 30 days or a third of its lifetime, whichever is less. */
export function isDueForRenewal({ startsMs, endsMs }: Validity, nowMs: number): boolean {
  return endsMs - nowMs < Math.min(EXPIRY_WARNING_MS_MAX, (endsMs - startsMs) / 3);
}
