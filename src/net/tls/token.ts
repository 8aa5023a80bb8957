import { type KeyObject, sign, verify, type X509Certificate } from 'node:crypto';
import { type Caller, CLIENT_ROLES, isCallerName } from './roles.ts';

/** Tokens are JSON Web Tokens (RFC 7519) with this header, and no other is accepted. */
const HEADER = encode({ alg: 'ES256', typ: 'JWT' });

/** Signs a token with the key of a certificate authority. `expiresMs` is in milliseconds since 1970. */
export function signToken({ name, role }: Caller, expiresMs: number, key: KeyObject): string {
  const content = `${HEADER}.${encode({ sub: name, role, exp: Math.floor(expiresMs / 1000) })}`;
  const signature = sign('sha256', Buffer.from(content), { key, dsaEncoding: 'ieee-p1363' });
  return `${content}.${signature.toString('base64url')}`;
}

export interface TokenCaller extends Caller {
  /** In milliseconds since 1970. */
  readonly expiresMs: number;
}

/** The caller that a token names; undefined if no certificate authority in `roots` has signed it. */
export function callerInToken(token: string, roots: readonly X509Certificate[]): TokenCaller | undefined {
  const [header, claims = '', signature = '', ...rest] = token.split('.');
  if (header !== HEADER || rest.length > 0) return undefined;
  const content = Buffer.from(`${header}.${claims}`);
  const bytes = Buffer.from(signature, 'base64url');
  const isSigned = roots.some(
    ({ publicKey: key }) =>
      key.asymmetricKeyType === 'ec' && verify('sha256', content, { key, dsaEncoding: 'ieee-p1363' }, bytes),
  );
  // Only what an authority has signed is parsed.
  if (!isSigned) return undefined;
  const { sub, role, exp } = JSON.parse(Buffer.from(claims, 'base64url').toString());
  const known = CLIENT_ROLES.find((each) => each === role);
  const isValid = typeof sub === 'string' && isCallerName(sub) && typeof exp === 'number';
  return isValid && known !== undefined ? { name: sub, role: known, expiresMs: exp * 1000 } : undefined;
}

function encode(value: unknown): string {
  return Buffer.from(JSON.stringify(value)).toString('base64url');
}
