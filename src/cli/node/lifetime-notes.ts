// What `raft tls` says when the end of a CA affects the certificates under it.

import { basename } from 'node:path';
import { joinWithAnd, pluralize } from '../../lib/text/pluralize.ts';
import { suggest } from '../../lib/text/suggestion.ts';
import { DAY_MS } from '../../lib/time.ts';
import {
  AUTHORITY_LIFETIME_DAYS,
  type CertificateAuthority,
  type CertificateRequest,
} from '../../net/tls/authority.ts';
import { parsePemCertificates, readPem } from '../../net/tls/pem.ts';
import { formatUtcDate } from '../../net/tls/validity.ts';
import type { Output } from '../io/output.ts';
import { warning } from '../io/paragraph.ts';

export const DEFAULT_VALIDITY_DAYS = 365;

/** Warns if the CA has cut one of these new certificates short. */
export function describeCutLifetimes(
  authority: CertificateAuthority,
  files: readonly string[],
  directory: string | undefined,
): Output {
  const { endsMs } = authority;
  const cut = files.filter((file) => Date.parse(parsePemCertificates(readPem(file).text)[0]?.validTo ?? '') === endsMs);
  if (cut.length === 0) return undefined;
  const names = joinWithAnd(cut.map((file) => basename(file)));
  const effect = endsMs < Date.now() ? `so ${names} cannot be used` : `which cuts short the lifetime of ${names}`;
  return describeAuthorityEnd(endsMs, effect, directory);
}

export function describeAuthorityEnd(endsMs: number, effect: string, directory: string | undefined): Output {
  // Even a new CA takes a few seconds off the longest lifetime, which is its own.
  if (endsMs - Date.now() > (AUTHORITY_LIFETIME_DAYS - 1) * DAY_MS) return undefined;
  return [
    warning(`The CA ${endsMs < Date.now() ? 'expired' : 'expires'} on ${formatUtcDate(endsMs)}, ${effect}.`),
    `To replace the CA: ${suggest('tls renew', [...(directory === undefined ? [] : [directory]), { 'new-ca': true }])}`,
  ];
}

export function describeUnknownLifetime(
  { name, role, scope, days }: CertificateRequest,
  ca: string | undefined,
): Output {
  const subject =
    role === 'peer' ? [{ node: name }] : [name, { role, prefix: scope?.prefixes, 'read-prefix': scope?.readPrefixes }];
  return [
    warning(
      `The certificate of ${role === 'peer' ? 'node ' : ''}${name} lasts only ${pluralize(days, 'day')}: the old CA had cut it short, and its full lifetime is not on record.`,
    ),
    days < DEFAULT_VALIDITY_DAYS ? `To issue it for a year: ${suggest('tls issue', [...subject, { ca }])}` : undefined,
  ];
}
