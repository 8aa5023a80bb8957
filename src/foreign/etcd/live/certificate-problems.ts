import { X509Certificate } from 'node:crypto';
import { isCertificateProblem } from '../../../net/http/tls-problem.ts';
import type { ProbeFailure } from '../../../operate/health/observation.ts';
import { formatStep, type InstallationAdvice } from './installation-advice.ts';
import type { MemberTlsOptions } from './member-client.ts';

const CLIENT_AUTH_OID = '1.3.6.1.5.5.7.3.2';

/** Describes a visible defect of this client's certificate, if any. etcd does not report why it rejects one. */
export function diagnoseClientCertificate({ cert, ca }: MemberTlsOptions): string | undefined {
  if (typeof cert !== 'string') return undefined;
  const certificate = new X509Certificate(cert);
  const expiresAtMs = Date.parse(certificate.validTo);
  if (expiresAtMs < Date.now()) return `it expired on ${new Date(expiresAtMs).toISOString().slice(0, 10)}`;
  // Despite its name, `keyUsage` holds the extended key usage.
  const extendedKeyUsages: readonly string[] | undefined = certificate.keyUsage;
  if (extendedKeyUsages !== undefined && !extendedKeyUsages.includes(CLIENT_AUTH_OID))
    return 'it is not valid for client authentication (extendedKeyUsage)';
  const authorities = typeof ca === 'string' ? (ca.match(/-----BEGIN .+?-----END [^-]+-----/gs) ?? []) : [];
  const isFromOtherAuthority =
    authorities.length > 0 && !authorities.some((pem) => certificate.checkIssued(new X509Certificate(pem)));
  return isFromOtherAuthority ? 'it is not signed by the CA in --cacert' : undefined;
}

/** Suggests a fix if this host rejected a member's certificate. Returns undefined if `failure` has another cause. */
export function suggestServerCertificateFix(
  failure: ProbeFailure | undefined,
  memberName: string,
  advice: InstallationAdvice,
): string | undefined {
  const cause = failure?.denial?.cause;
  if (cause === 'server-expired') return formatStep(memberName, advice.renewCertificates);
  if (!isCertificateProblem(cause)) return undefined;
  return `Compare the certificate in the --cert-file of ${memberName} with its address, and with the authority in --cacert here.`;
}
