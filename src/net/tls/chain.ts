// Selects trust anchors, and explains certificate chains. Only OpenSSL decides whether a chain is trusted.

import type { X509Certificate } from 'node:crypto';
import { isRootCertificate, parseSubject } from './pem.ts';
import { getCertificateValidity, type Validity } from './validity.ts';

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

/** Returns the validity of the certificate that expires first. The earlier one in `path` wins a tie. */
export function findFirstExpiry(path: Certificates): Validity | undefined {
  return path.map(getNamedValidity).sort((a, b) => a.endsMs - b.endsMs)[0];
}

export function getAuthorityName(certificate: X509Certificate): string {
  const { CN, O } = parseSubject(certificate);
  return String(CN ?? O ?? certificate.serialNumber);
}

function getNamedValidity(certificate: X509Certificate): Validity {
  const validity = getCertificateValidity(certificate);
  return certificate.ca ? { ...validity, authority: getAuthorityName(certificate) } : validity;
}
