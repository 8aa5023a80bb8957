import 'reflect-metadata';
import { createPublicKey, type KeyObject, randomBytes, webcrypto } from 'node:crypto';
import { isIP } from 'node:net';
import {
  AuthorityKeyIdentifierExtension,
  BasicConstraintsExtension,
  ExtendedKeyUsage,
  ExtendedKeyUsageExtension,
  Extension,
  KeyUsageFlags,
  KeyUsagesExtension,
  Name,
  SubjectAlternativeNameExtension,
  SubjectKeyIdentifierExtension,
  X509Certificate,
  X509CertificateGenerator,
} from '@peculiar/x509';
import { DAY_MS } from '../../lib/time.ts';

const ALGORITHM = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' };

/** Certificates are backdated by this much, to tolerate clock skew between hosts. */
const CLOCK_SKEW_MS = 3_600_000;
const SERIAL_BYTES = 16;

/** The Netscape comment: an extension with free text, which every TLS library ignores. */
const COMMENT_OID = '2.16.840.1.113730.1.13';
const IA5_STRING_TAG = 0x16;

export interface Issuer {
  /** The CA's certificate as PEM; undefined when a new CA signs its own certificate. */
  readonly certificate: string | undefined;
  readonly key: KeyObject;
}

export interface CertificateContent {
  readonly name: string;
  /** The subject's OUs, which hold the access role and scope of a node or client. Empty for a CA. */
  readonly organizationalUnits: readonly string[];
  /** The subject's key. Only its public part goes into the certificate. */
  readonly key: KeyObject;
  readonly days: number;
  /** Set if `days` is only what was left of an earlier lifetime, and so is not worth recording. */
  readonly isLifetimeUnknown?: boolean | undefined;
  readonly usage:
    | { readonly type: 'authority' }
    | { readonly type: 'client' }
    /** `hosts`: DNS names and IP addresses, for clients that verify them. */
    | { readonly type: 'node'; readonly hosts: readonly string[] };
}

/** Creates a certificate and returns it as PEM. It expires no later than its issuer's certificate. */
export async function createCertificate(content: CertificateContent, issuer: Issuer): Promise<string> {
  const { name, organizationalUnits, days } = content;
  const subject = new Name([
    { CN: [{ utf8String: name }] },
    ...organizationalUnits.map((unit) => ({ OU: [{ utf8String: unit }] })),
  ]);
  const issuerCertificate = issuer.certificate === undefined ? undefined : new X509Certificate(issuer.certificate);
  const nowMs = Date.now();
  const expiresAtMs = Math.min(
    nowMs + days * DAY_MS,
    issuerCertificate?.notAfter.getTime() ?? Number.POSITIVE_INFINITY,
  );
  const publicKey = await importPublicKey(content.key);
  const certificate = await X509CertificateGenerator.create({
    subject,
    issuer: issuerCertificate?.subjectName ?? subject,
    publicKey,
    signingKey: await importSigningKey(issuer.key),
    notBefore: new Date(nowMs - CLOCK_SKEW_MS),
    notAfter: new Date(expiresAtMs),
    serialNumber: generateHexSerialNumber(),
    signingAlgorithm: ALGORITHM,
    extensions: [
      await SubjectKeyIdentifierExtension.create(publicKey),
      ...(issuerCertificate === undefined ? [] : [await AuthorityKeyIdentifierExtension.create(issuerCertificate)]),
      ...buildExtensions(content.usage),
      ...(expiresAtMs < nowMs + days * DAY_MS && !content.isLifetimeUnknown ? [buildLifetimeComment(days)] : []),
    ],
  });
  return `${certificate.toString('pem')}\n`;
}

function buildLifetimeComment(days: number): Extension {
  const text = Buffer.from(`raft: requested for ${days} days`);
  return new Extension(COMMENT_OID, /* critical */ false, Uint8Array.of(IA5_STRING_TAG, text.length, ...text));
}

/** Returns the lifetime that was asked for, if the CA's end has cut it short. Releases up to 0.11.0 did not record it. */
export function readRequestedDays(pem: string): number | undefined {
  const comment = new X509Certificate(pem).getExtension(COMMENT_OID);
  const days = comment && /raft: requested for (\d+) days$/.exec(Buffer.from(comment.value).toString('latin1'))?.[1];
  return days ? Number(days) : undefined;
}

function buildExtensions(usage: CertificateContent['usage']) {
  const { clientAuth, serverAuth } = ExtendedKeyUsage;
  switch (usage.type) {
    case 'authority':
      return [
        new BasicConstraintsExtension(/* ca */ true, /* pathLength */ undefined, /* critical */ true),
        new KeyUsagesExtension(KeyUsageFlags.keyCertSign | KeyUsageFlags.cRLSign, /* critical */ true),
      ];
    case 'client':
      return [new ExtendedKeyUsageExtension([clientAuth])];
    case 'node': {
      const names = usage.hosts.map((host) => ({ type: isIP(host) === 0 ? 'dns' : 'ip', value: host }) as const);
      return [new ExtendedKeyUsageExtension([serverAuth, clientAuth]), new SubjectAlternativeNameExtension(names)];
    }
  }
}

function generateHexSerialNumber(): string {
  const bytes = randomBytes(SERIAL_BYTES);
  // Clear the sign bit to keep the number positive, and set the next bit to avoid a leading zero byte.
  bytes[0] = ((bytes[0] ?? 0) & 0x7f) | 0x40;
  return bytes.toString('hex');
}

function importPublicKey(key: KeyObject): Promise<webcrypto.CryptoKey> {
  const der = createPublicKey(key).export({ format: 'der', type: 'spki' });
  return webcrypto.subtle.importKey('spki', der, ALGORITHM, true, ['verify']);
}

function importSigningKey(key: KeyObject): Promise<webcrypto.CryptoKey> {
  const der = key.export({ format: 'der', type: 'pkcs8' });
  return webcrypto.subtle.importKey('pkcs8', der, ALGORITHM, false, ['sign']);
}
