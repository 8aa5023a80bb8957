import { type KeyObject, sign, verify, type X509Certificate } from 'node:crypto';
import { isValidCallerName } from '../../lib/caller-name.ts';
import { type Caller, CLIENT_ROLES, formatRole, parseScopedCaller } from './roles.ts';

/** Tokens are JSON Web Tokens (RFC 7519). Only this exact header is accepted. */
const JWT_HEADER = encodeJwtPart({ alg: 'ES256', typ: 'JWT' });

/** Signs a token with a CA's key. `expiresAtMs` is in milliseconds since the Unix epoch. */
export function signToken(caller: Caller, expiresAtMs: number, key: KeyObject): string {
  const claims = { sub: caller.name, role: formatRole(caller), exp: Math.floor(expiresAtMs / 1000), ...caller.scope };
  const content = `${JWT_HEADER}.${encodeJwtPart(claims)}`;
  const signature = sign('sha256', Buffer.from(content), { key, dsaEncoding: 'ieee-p1363' });
  return `${content}.${signature.toString('base64url')}`;
}

export interface TokenCaller extends Caller {
  /** When the token expires, in milliseconds since the Unix epoch. */
  readonly expiresAtMs: number;
}

/** Returns the token's caller, or undefined unless it is valid and signed by one of `roots`. Ignores expiry. */
export function verifyBearerToken(token: string, roots: readonly X509Certificate[]): TokenCaller | undefined {
  const [header, claims = '', signature = '', ...rest] = token.split('.');
  if (header !== JWT_HEADER || rest.length > 0) return undefined;
  const content = Buffer.from(`${header}.${claims}`);
  const signatureBytes = Buffer.from(signature, 'base64url');
  const isSigned = roots.some(
    ({ publicKey: key }) =>
      key.asymmetricKeyType === 'ec' && verify('sha256', content, { key, dsaEncoding: 'ieee-p1363' }, signatureBytes),
  );
  // Parse the claims only after the signature is verified.
  if (!isSigned) return undefined;
  const { sub, role, exp, prefixes, readPrefixes } = JSON.parse(Buffer.from(claims, 'base64url').toString());
  if (typeof sub !== 'string' || !isValidCallerName(sub) || typeof exp !== 'number') return undefined;
  const clientRole = CLIENT_ROLES.find((each) => each === role);
  const isUnscoped = clientRole !== undefined && prefixes === undefined && readPrefixes === undefined;
  const caller = isUnscoped ? { name: sub, role: clientRole } : parseScopedCaller(sub, role, prefixes, readPrefixes);
  return caller && { ...caller, expiresAtMs: exp * 1000 };
}

function encodeJwtPart(value: unknown): string {
  return Buffer.from(JSON.stringify(value)).toString('base64url');
}
