import 'reflect-metadata';
import { createPublicKey, type KeyObject, randomBytes, webcrypto } from 'node:crypto';
import { isIP } from 'node:net';
import {
  AuthorityKeyIdentifierExtension,
  BasicConstraintsExtension,
  ExtendedKeyUsage,
  ExtendedKeyUsageExtension,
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
    ],
  });
  return `${certificate.toString('pem')}\n`;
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
