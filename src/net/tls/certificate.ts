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

/** The clocks of two machines may differ by this much. */
const CLOCK_DIFFERENCE_MS = 3_600_000;
const SERIAL_BYTES = 16;

/** A certificate authority, or one that is being created. */
export interface Issuer {
  /** In PEM; undefined for an authority that signs its own certificate. */
  readonly certificate: string | undefined;
  readonly key: KeyObject;
}

export interface CertificateContent {
  readonly name: string;
  /** The organizational unit. */
  readonly unit: string | undefined;
  readonly key: KeyObject;
  readonly days: number;
  readonly usage:
    | { readonly type: 'authority' }
    | { readonly type: 'client' }
    /** `hosts`: DNS names and IP addresses, for clients that check them. */
    | { readonly type: 'node'; readonly hosts: readonly string[] };
}

/** Creates a certificate, and returns it in PEM. It is not valid for longer than that of its issuer. */
export async function createCertificate(content: CertificateContent, issuer: Issuer): Promise<string> {
  const { name, unit, days } = content;
  const subject = new Name([
    { CN: [{ utf8String: name }] },
    ...(unit === undefined ? [] : [{ OU: [{ utf8String: unit }] }]),
  ]);
  const parent = issuer.certificate === undefined ? undefined : new X509Certificate(issuer.certificate);
  const nowMs = Date.now();
  const endMs = Math.min(nowMs + days * DAY_MS, parent?.notAfter.getTime() ?? Number.POSITIVE_INFINITY);
  const publicKey = await publicKeyOf(content.key);
  const certificate = await X509CertificateGenerator.create({
    subject,
    issuer: parent?.subjectName ?? subject,
    publicKey,
    signingKey: await signingKeyOf(issuer.key),
    notBefore: new Date(nowMs - CLOCK_DIFFERENCE_MS),
    notAfter: new Date(endMs),
    serialNumber: serialNumber(),
    signingAlgorithm: ALGORITHM,
    extensions: [
      await SubjectKeyIdentifierExtension.create(publicKey),
      ...(parent === undefined ? [] : [await AuthorityKeyIdentifierExtension.create(parent)]),
      ...extensionsFor(content.usage),
    ],
  });
  return `${certificate.toString('pem')}\n`;
}

function extensionsFor(usage: CertificateContent['usage']) {
  const { clientAuth, serverAuth } = ExtendedKeyUsage;
  switch (usage.type) {
    case 'authority':
      return [
        new BasicConstraintsExtension(true, undefined, true),
        new KeyUsagesExtension(KeyUsageFlags.keyCertSign | KeyUsageFlags.cRLSign, true),
      ];
    case 'client':
      return [new ExtendedKeyUsageExtension([clientAuth])];
    case 'node': {
      const names = usage.hosts.map(
        (host) => ({ type: isIP(host) === 0 ? 'dns' : 'ip', value: host }) as const,
      );
      return [
        new ExtendedKeyUsageExtension([serverAuth, clientAuth]),
        new SubjectAlternativeNameExtension(names),
      ];
    }
  }
}

/** A random number that is positive as a signed integer. */
function serialNumber(): string {
  const bytes = randomBytes(SERIAL_BYTES);
  bytes[0] = ((bytes[0] ?? 0) & 0x7f) | 0x40;
  return bytes.toString('hex');
}

function publicKeyOf(key: KeyObject): Promise<webcrypto.CryptoKey> {
  const der = createPublicKey(key).export({ format: 'der', type: 'spki' });
  return webcrypto.subtle.importKey('spki', der, ALGORITHM, true, ['verify']);
}

function signingKeyOf(key: KeyObject): Promise<webcrypto.CryptoKey> {
  const der = key.export({ format: 'der', type: 'pkcs8' });
  return webcrypto.subtle.importKey('pkcs8', der, ALGORITHM, false, ['sign']);
}
