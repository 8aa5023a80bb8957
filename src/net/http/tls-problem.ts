import type { DenialCause } from '../../lib/denial.ts';
import type { TlsError } from '../tls/validity.ts';

/** Why a client aborted a TLS handshake with a server. */
export type TlsFailureCause = Extract<DenialCause, `server-${string}`>;

/** Replaces `CERT_HAS_EXPIRED` in a failure if the expired certificate is that of a CA. */
export const AUTHORITY_EXPIRED_CODE = 'CA_HAS_EXPIRED';

const CAUSES_BY_ERROR_CODE: Readonly<Record<string, TlsFailureCause>> = {
  [AUTHORITY_EXPIRED_CODE]: 'server-expired',
  CERT_HAS_EXPIRED: 'server-expired',
  CERT_NOT_YET_VALID: 'server-not-yet-valid',
  DEPTH_ZERO_SELF_SIGNED_CERT: 'server-untrusted',
  ERR_SSL_WRONG_VERSION_NUMBER: 'server-without-tls',
  ERR_TLS_CERT_ALTNAME_INVALID: 'server-wrong-name',
  SELF_SIGNED_CERT_IN_CHAIN: 'server-untrusted',
  UNABLE_TO_GET_ISSUER_CERT: 'server-untrusted',
  UNABLE_TO_GET_ISSUER_CERT_LOCALLY: 'server-untrusted',
  UNABLE_TO_VERIFY_LEAF_SIGNATURE: 'server-untrusted',
};

/** Each description is a clause for an error message, in which "it" is the server. */
const DESCRIPTIONS_BY_CAUSE: Readonly<Record<TlsFailureCause, string>> = {
  'server-expired': 'its certificate or that of its CA has expired',
  'server-not-yet-valid': 'its certificate is not valid yet: check the clocks',
  'server-untrusted': 'its certificate is from an authority that is not trusted here',
  'server-without-tls': 'it does not use TLS: use http://',
  'server-wrong-name': 'its certificate is not a node certificate',
};

/** The codes of OpenSSL's errors, and of its verdicts on a certificate. A weak key is `UNSPECIFIED`. */
const OPENSSL_CODE = /^(ERR_O?SSL_|EPROTO$|UNSPECIFIED$|CERT_|UNABLE_TO_|ERROR_IN_|INVALID_(CA|PURPOSE)$|PATH_LENGTH_)/;

/** Classifies a code from `getErrorCode`. Returns undefined if no `TlsFailureCause` applies. */
export function classifyTlsError(code: string | undefined): TlsFailureCause | undefined {
  return CAUSES_BY_ERROR_CODE[code ?? ''];
}

/** Describes a failed TLS handshake as a clause about the server. Returns undefined for any other error. */
export function describeTlsError(error: TlsError): string | undefined {
  if (error.expiredAuthority !== undefined) return `the certificate of its CA ${error.expiredAuthority} has expired`;
  const code = getErrorCode(error);
  const cause = classifyTlsError(code);
  if (cause !== undefined) return DESCRIPTIONS_BY_CAUSE[cause];
  if (!OPENSSL_CODE.test(code ?? '')) return undefined;
  return `the TLS handshake was refused (${findOpenSslReason(error) ?? error.message})`;
}

export function getErrorCode(error: TlsError): string | undefined {
  if (error.expiredAuthority !== undefined) return AUTHORITY_EXPIRED_CODE;
  const reason = error.code === 'EPROTO' ? findOpenSslReason(error) : undefined;
  return reason === undefined ? error.code : `ERR_SSL_${reason.toUpperCase().replaceAll(' ', '_')}`;
}

/** If a write is pending, as with `node:http`, Node reports every failed handshake as `EPROTO`, with only this text. */
function findOpenSslReason({ message }: TlsError): string | undefined {
  return /:SSL routines:[^:]*:([^:\n]+)/.exec(message)?.[1];
}

/** Whether the server refused the client's certificate. With TLS 1.3, that alert arrives after the request is sent. */
export function isCertificateAlert(code: string | undefined): boolean {
  return /^ERR_SSL_.*ALERT_.*(CERTIFICATE|UNKNOWN_CA|ACCESS_DENIED)/.test(code ?? '');
}

/** Describes why a request failed on its connection. `sent` is whether the server may have received it. */
export function describeConnectionError(error: TlsError, sent: boolean) {
  const code = getErrorCode(error);
  const tlsProblem = !sent || isCertificateAlert(code) ? describeTlsError(error) : undefined;
  // Node leaves the message empty if all addresses of a host refuse to connect.
  const reason = tlsProblem ?? (error.message || code || 'the connection failed');
  return { cause: sent || tlsProblem === undefined ? 'connection' : 'certificate', reason, code } as const;
}

/** Whether `cause` means that the server uses TLS, but the client rejected its certificate. */
export function isCertificateProblem(cause: DenialCause | undefined): boolean {
  return cause !== undefined && cause in DESCRIPTIONS_BY_CAUSE && cause !== 'server-without-tls';
}
