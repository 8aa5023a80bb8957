import { X509Certificate } from 'node:crypto';
import { existsSync, readFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { createSecretReadError } from '../../lib/fs-errors.ts';
import { isLikelySecret } from '../../lib/text/secret-text.ts';
import { suggest } from '../../lib/text/suggestion.ts';
import { decodeTextFile } from '../../lib/text/text-encoding.ts';

/** A file that is expected to contain PEM certificates and keys. */
export interface PemFile {
  readonly path: string;
  readonly bytes: Uint8Array;
  /** The decoded content; empty if the file is not text. */
  readonly text: string;
}

/** Reads a PEM file, in whichever text encoding it was saved. Throws a `RaftError` if the file is unreadable. */
export function readPem(file: string): PemFile {
  try {
    return toPemFile(file, readFileSync(file));
  } catch (cause) {
    throw createSecretReadError(file, cause, [suggest('tls issue', [{ help: true }], 'creates a certificate')]);
  }
}

/** Makes a path absolute. A secret in its place stays as it is, so that `readPem` can still recognize it. */
export function resolvePemPath(file: string): string {
  return isLikelySecret(file) && !existsSync(file) ? file : resolve(file);
}

export function toPemFile(file: string, bytes: Uint8Array): PemFile {
  return { path: file, bytes, text: decodeTextFile(bytes) ?? '' };
}

/** Parses the certificates in PEM text, in order. Throws if one is damaged. */
export function parsePemCertificates(text: string): readonly X509Certificate[] {
  return extractPemBlocks(text, 'CERTIFICATE').map((pem) => new X509Certificate(pem));
}

/** Whether the text has a part of a PEM block, even if only the first dash. */
export function hasPartialPemBlock(text: string): boolean {
  const rest = text.replace(/-----BEGIN ([A-Z\d ]+)-----[^-]+-----END \1-----/g, '\n');
  return /-----(BEGIN|END)|(^|\\n)[ \t]*-+[A-Z]*$/m.test(rest);
}

export function findPemPrivateKey(text: string): string | undefined {
  return extractPemBlocks(text, '(?:EC |RSA )?PRIVATE KEY')[0];
}

export function isRootCertificate(certificate: X509Certificate): boolean {
  return certificate.ca && certificate.checkIssued(certificate);
}

/**
 * Returns the attributes of a certificate's subject; a repeated one as an array. `toLegacyObject()` and
 * `getPeerCertificate()` do so too, but abort the process on Node 24 if an attribute is not an ASN.1 string.
 */
export function parseSubject(certificate: X509Certificate | undefined): Readonly<Record<string, string | string[]>> {
  const attributes: Record<string, string | string[]> = {};
  // Despite its declared type, `subject` is undefined if OpenSSL cannot print it.
  for (const attribute of certificate?.subject?.split(/\n| \+ /) ?? []) {
    const [, name = '', escaped = ''] = /^(.*?)=(.*)$/s.exec(attribute) ?? [];
    const value = escaped.replace(
      /\\(?:([\dA-F]{2})|(.))/g,
      (_, hex, character) => character ?? String.fromCharCode(Number.parseInt(hex, 16)),
    );
    const earlier = attributes[name];
    attributes[name] = earlier === undefined ? value : [earlier, value].flat();
  }
  return attributes;
}

/** Returns a certificate's subject alternative names: host names and IP addresses. */
export function listCertificateHosts({ subjectAltName }: X509Certificate): readonly string[] {
  const hosts = subjectAltName?.split(', ').map((each) => each.slice(each.indexOf(':') + 1)) ?? [];
  // Restore the short form of the IPv6 loopback address.
  return hosts.map((host) => (host === '0:0:0:0:0:0:0:1' ? '::1' : host));
}

/**
 * Extracts the PEM blocks of one type and rewraps them as OpenSSL requires. Blocks copied from a YAML file may be
 * indented, and those from an environment variable may contain escaped line breaks.
 */
function extractPemBlocks(text: string, labelPattern: string): readonly string[] {
  const blocks = text.matchAll(
    new RegExp(`(-----BEGIN ${labelPattern}-----)([^-]+)(-----END ${labelPattern}-----)`, 'g'),
  );
  return [...blocks].map(([, begin, body = '', end]) => {
    const lines = body.replaceAll(/\\[nr]|\s/g, '').match(/.{1,64}/g) ?? [];
    return [begin, ...lines, end, ''].join('\n');
  });
}

/** OpenSSL's trust settings (`X509_CERT_AUX`) with the one use `clientAuth`, in DER. */
const CLIENT_AUTH_TRUST = Buffer.from('300c300a06082b06010505070302', 'hex');

/** Formats a CA as `openssl x509 -addtrust clientAuth` does. A chain may then end at it, even if it is not a root. */
export function formatClientAnchor({ raw }: X509Certificate): string {
  const base64 = Buffer.concat([raw, CLIENT_AUTH_TRUST])
    .toString('base64')
    .replace(/.{1,64}/g, '$&\n');
  return `-----BEGIN TRUSTED CERTIFICATE-----\n${base64}-----END TRUSTED CERTIFICATE-----\n`;
}
