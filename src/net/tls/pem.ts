import { X509Certificate } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { createReadError } from '../../lib/fs-errors.ts';
import { decodeTextFile } from '../../lib/text/saved-text.ts';

/** A file that should have certificates and keys in PEM. */
export interface PemFile {
  readonly file: string;
  readonly bytes: Uint8Array;
  /** Empty if the file is not text. */
  readonly text: string;
}

/** Reads a PEM file, however its text was saved. Errors: those of `unreadable`. */
export function readPem(file: string): PemFile {
  try {
    return pemOf(file, readFileSync(file));
  } catch (cause) {
    throw createReadError(file, cause, ['raft tls issue --help   # creates a certificate']);
  }
}

export function pemOf(file: string, bytes: Uint8Array): PemFile {
  return { file, bytes, text: decodeTextFile(bytes) ?? '' };
}

/** The certificates in a text, in its order. Throws if one of them is damaged. */
export function certificatesIn(text: string): readonly X509Certificate[] {
  return blocksIn(text, 'CERTIFICATE').map((pem) => new X509Certificate(pem));
}

/** The first private key in a text, in PEM. */
export function privateKeyIn(text: string): string | undefined {
  return blocksIn(text, '(?:EC |RSA )?PRIVATE KEY')[0];
}

/** Whether a certificate is that of an authority, signed by itself. */
export function isRoot(certificate: X509Certificate): boolean {
  return certificate.ca && certificate.checkIssued(certificate);
}

/** The host names and addresses in a certificate. */
export function hostsOf({ subjectAltName }: X509Certificate): readonly string[] {
  const hosts = subjectAltName?.split(', ').map((each) => each.slice(each.indexOf(':') + 1)) ?? [];
  return hosts.map((host) => (host === '0:0:0:0:0:0:0:1' ? '::1' : host));
}

/** The blocks of a type, with the lines that OpenSSL wants: a YAML file indents them, and a variable may have `\n` for each. */
function blocksIn(text: string, type: string): readonly string[] {
  const blocks = text.matchAll(new RegExp(`(-----BEGIN ${type}-----)([^-]+)(-----END ${type}-----)`, 'g'));
  return [...blocks].map(([, begin, body = '', end]) => {
    const lines = body.replaceAll(/\\[nr]|\s/g, '').match(/.{1,64}/g) ?? [];
    return [begin, ...lines, end, ''].join('\n');
  });
}
