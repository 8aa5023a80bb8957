// Selects trust anchors, and explains certificate chains. Only OpenSSL decides whether a chain is trusted.

import type { X509Certificate } from 'node:crypto';
import { pluralize } from '../../lib/text/pluralize.ts';
import { suggest } from '../../lib/text/suggestion.ts';
import { DAY_MS } from '../../lib/time.ts';
import { isRootCertificate, parseSubject } from './pem.ts';
import {
  describeAuthorityDeadline,
  getCertificateValidity,
  isDueForRenewal,
  OWN_AUTHORITY_PREFIX,
  type TlsError,
  type Validity,
} from './validity.ts';

type Certificates = readonly X509Certificate[];

/**
 * Returns the roots or, if there are none, the lowest intermediates. A CA that issued another one is left out,
 * because trusting it would admit the siblings of that one.
 */
export function selectTrustAnchors(certificates: Certificates): Certificates {
  const authorities = certificates.filter((each) => each.ca);
  const roots = authorities.filter(isRootCertificate);
  return roots.length > 0 ? roots : authorities.filter((issuer) => !authorities.some((ca) => ca.checkIssued(issuer)));
}

/**
 * Returns the shortest path from the leaf, which is first in `chain`, to an anchor; only the leaf if there is none.
 * A file may have a CA's certificate both before and after its renewal, so the path that lasts longest wins a tie.
 */
export function findShortestPath(chain: Certificates, anchors: Certificates): Certificates {
  let paths = chain.slice(0, 1).map((leaf) => ({ top: leaf, path: [leaf] }));
  const unvisited = new Set([...anchors, ...chain.filter((each) => each.ca)]);
  while (paths.length > 0) {
    const complete = paths.find(({ top }) => anchors.includes(top));
    if (complete !== undefined) return complete.path;
    const shorterPaths = paths;
    paths = [...unvisited].flatMap((issuer) => {
      const below = shorterPaths.find(({ top }) => top.checkIssued(issuer) && top.verify(issuer.publicKey));
      return below === undefined ? [] : [{ top: issuer, path: [...below.path, issuer] }];
    });
    paths.sort((a, b) => (findFirstExpiry(b.path)?.endsMs ?? 0) - (findFirstExpiry(a.path)?.endsMs ?? 0));
    for (const { top } of paths) unvisited.delete(top);
  }
  return chain.slice(0, 1);
}

/** Returns the validity of the certificate that expires first. A CA wins a tie: it has cut the other one short. */
export function findFirstExpiry(path: Certificates): Validity | undefined {
  return path
    .map(getNamedValidity)
    .toReversed()
    .sort((a, b) => a.endsMs - b.endsMs)[0];
}

/** Returns a warning if a certificate in `path`, which leads from a leaf to its anchor, is due for renewal. */
export function describeDueRenewal(path: Certificates, files: string, nowMs: number): string | undefined {
  const due = path.filter((each) => isDueForRenewal(getCertificateValidity(each), nowMs));
  const [first, last] = [findFirstExpiry(due), due.at(-1)];
  if (first === undefined || last === undefined) return undefined;
  const date = due.find(({ validTo }) => Date.parse(validTo) === first.endsMs)?.validTo;
  const owner = first.authority === undefined ? '' : ` of the CA ${first.authority}`;
  const days = Math.floor((first.endsMs - nowMs) / DAY_MS);
  // If a CA is due too, a renewal of the leaf alone would not last.
  const renewal = last.ca ? suggest('tls renew', [{ 'new-ca': true }]) : suggest('tls renew');
  return [
    `The certificate${owner} in ${files} ${days < 0 ? 'expired' : 'expires'} on ${date}.`,
    ...(days > 0 ? [`That is in ${pluralize(days, 'day')}.`] : []),
    ...(last.ca && first.authority === undefined ? [`Its CA lasts only until ${last.validTo}.`] : []),
    last.issuer.includes(OWN_AUTHORITY_PREFIX)
      ? `Where you keep the CA, run \`${renewal}\`, and copy the new files over the old ones.`
      : 'Renew it.',
    ...(last.ca ? [describeAuthorityDeadline(getCertificateValidity(last).endsMs, nowMs)] : []),
  ].join(' ');
}

/** Node's error does not say which certificate has expired. It is certainly the CA's only if no anchor is left. */
export function nameExpiredAuthority(error: TlsError, { roots }: { readonly roots: Certificates }): void {
  if (error.code === 'CERT_HAS_EXPIRED' && roots.every(({ validTo }) => Date.parse(validTo) < Date.now()))
    error.expiredAuthority = [...new Set(roots.map(getAuthorityName))].join(' or ');
}

export function getAuthorityName(certificate: X509Certificate): string {
  const { CN, O } = parseSubject(certificate);
  return String(CN ?? O ?? certificate.serialNumber);
}

function getNamedValidity(certificate: X509Certificate): Validity {
  const validity = getCertificateValidity(certificate);
  return certificate.ca ? { ...validity, authority: getAuthorityName(certificate) } : validity;
}
