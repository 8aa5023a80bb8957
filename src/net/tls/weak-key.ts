import type { X509Certificate } from 'node:crypto';
import { createSecureContext } from 'node:tls';

/** The smallest sizes that OpenSSL's default security level is sure to accept. */
const MODULUS_BITS_MIN = 2048;
const CURVE_BITS_MIN = 224;

export const WEAK_KEY_ADVICE = 'Replace it with a P-256 key, or an RSA key of at least 2048 bits.';

/** Describes the certificate's key, as in "1024-bit RSA", if it is too weak for this process's OpenSSL. */
export function describeWeakKey(certificate: X509Certificate): string | undefined {
  let description: string | undefined;
  try {
    const { asymmetricKeyType = '', asymmetricKeyDetails: { modulusLength, namedCurve = '' } = {} } =
      certificate.publicKey;
    const bits = modulusLength ?? Number(/\d{3}/.exec(namedCurve)?.[0] ?? CURVE_BITS_MIN);
    if (bits >= (modulusLength === undefined ? CURVE_BITS_MIN : MODULUS_BITS_MIN)) return undefined;
    description = `${bits}-bit ${asymmetricKeyType.toUpperCase()}`;
    // OpenSSL decides, because its security level can be configured. The empty `ca` skips loading the public CAs.
    createSecureContext({ cert: String(certificate), ca: [] });
    return undefined;
  } catch (error) {
    return isWeakKeyError(error) ? description : undefined;
  }
}

export function isWeakKeyError(error: unknown): boolean {
  return String(Object(error).code).endsWith('KEY_TOO_SMALL');
}
