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
  EPROTO: 'server-without-tls',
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

/** Classifies the `code` of a connection error. Returns undefined if the error is not about TLS. */
export function classifyTlsError(code: string | undefined): TlsFailureCause | undefined {
  return CAUSES_BY_ERROR_CODE[code ?? ''];
}

/** Describes a TLS failure as a clause about the server. Returns undefined for any other error. */
export function describeTlsError(error: TlsError): string | undefined {
  if (error.expiredAuthority !== undefined) return `the certificate of its CA ${error.expiredAuthority} has expired`;
  const cause = classifyTlsError(error.code);
  return cause && DESCRIPTIONS_BY_CAUSE[cause];
}

export function getErrorCode({ code, expiredAuthority }: TlsError): string | undefined {
  return expiredAuthority === undefined ? code : AUTHORITY_EXPIRED_CODE;
}

/** Whether `cause` means that the server uses TLS, but the client rejected its certificate. */
export function isCertificateProblem(cause: DenialCause | undefined): boolean {
  return cause !== undefined && cause in DESCRIPTIONS_BY_CAUSE && cause !== 'server-without-tls';
}
