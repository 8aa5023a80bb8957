import type { X509Certificate } from 'node:crypto';
import { DAY_MS } from '../../lib/time.ts';

/** For a certificate of a year. One that lives for less than three months is reported in its last third. */
const WARNING_MS_MAX = 30 * DAY_MS;

/** From when until when a certificate is valid, in milliseconds since 1970. */
export interface Validity {
  readonly startsMs: number;
  readonly endsMs: number;
}

export function validityOf({ validFrom, validTo }: X509Certificate): Validity {
  return { startsMs: Date.parse(validFrom), endsMs: Date.parse(validTo) };
}

/** Whether it is time to renew a certificate. */
export function expiresSoon({ startsMs, endsMs }: Validity, nowMs: number): boolean {
  return endsMs - nowMs < Math.min(WARNING_MS_MAX, (endsMs - startsMs) / 3);
}
