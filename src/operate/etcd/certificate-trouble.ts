import { X509Certificate } from 'node:crypto';
import { isCertificateProblem } from '../../net/http/tls-problem.ts';
import type { ProbeFailure } from '../health/observation.ts';
import type { MemberTls } from './member-client.ts';

const FOR_CLIENTS = '1.3.6.1.5.5.7.3.2';

/** What is wrong with the certificate of this client, as a clause. Members do not say it. Undefined if nothing is seen here. */
export function clientCertificateTrouble({ cert, ca }: MemberTls): string | undefined {
  if (typeof cert !== 'string') return undefined;
  const certificate = new X509Certificate(cert);
  const endsMs = Date.parse(certificate.validTo);
  if (endsMs < Date.now()) return `it expired on ${new Date(endsMs).toISOString().slice(0, 10)}`;
  // Despite its name, this is the extended use.
  const uses: readonly string[] | undefined = certificate.keyUsage;
  if (uses !== undefined && !uses.includes(FOR_CLIENTS)) return 'it is not for clients (extendedKeyUsage)';
  const authorities = typeof ca === 'string' ? (ca.match(/-----BEGIN .+?-----END [^-]+-----/gs) ?? []) : [];
  const isForeign =
    authorities.length > 0 && !authorities.some((pem) => certificate.checkIssued(new X509Certificate(pem)));
  return isForeign ? 'it is not from the authority in --cacert' : undefined;
}

/** What helps if this machine does not accept the certificate of a member. Undefined for another reason. */
export function serverCertificateAdvice(failure: ProbeFailure | undefined, name: string): string | undefined {
  const cause = failure?.denial?.cause;
  if (cause === 'server-expired') return `Renew the certificate of ${name}, which is in its --cert-file.`;
  if (!isCertificateProblem(cause)) return undefined;
  return `Compare the certificate in the --cert-file of ${name} with its address, and with the authority in --cacert here.`;
}
