import { createPrivateKey, X509Certificate } from 'node:crypto';
import { RaftError } from '../../lib/errors.ts';
import { quoteShellArg } from '../../lib/text/shell-word.ts';
import type { PemFile } from './pem.ts';

const ISSUE = 'raft tls issue --help   # creates a certificate';

/** A private key with a passphrase, in the format of today and in the old one. */
const PROTECTED = /BEGIN ENCRYPTED PRIVATE KEY|Proc-Type: 4,ENCRYPTED/;

/** What a text can have instead of a certificate or a private key, and what to do then. */
const TEXTS: readonly (readonly [RegExp, string, (file: string) => string])[] = [
  [
    PROTECTED,
    'has a private key that is protected by a passphrase',
    (file) =>
      `openssl pkey -in ${quoteShellArg(file)} -out ${converted(file)}   # removes it; then add the new file to --tls`,
  ],
  [/BEGIN (NEW )?CERTIFICATE REQUEST/, 'has a certificate request, not a signed certificate', () => ISSUE],
  [
    /BEGIN PKCS7/,
    'has its certificates in the format PKCS#7, not in PEM',
    (file) => `openssl pkcs7 -print_certs -in ${quoteShellArg(file)} -out ${converted(file)}`,
  ],
  [
    /BEGIN TRUSTED CERTIFICATE/,
    'has a certificate in the OpenSSL format TRUSTED CERTIFICATE',
    (file) => `openssl x509 -in ${quoteShellArg(file)} -out ${converted(file)}`,
  ],
  [/BEGIN OPENSSH PRIVATE KEY|^ssh-/, 'has an SSH key, not a TLS key', () => ISSUE],
  [/BEGIN (RSA )?PUBLIC KEY/, 'has a public key, not a certificate or a private key', () => ISSUE],
  [
    /BEGIN (CERTIFICATE|(EC |RSA )?PRIVATE KEY)-----[^-]*$/,
    'ends in the middle of a certificate or key',
    () => 'Copy the whole file again.',
  ],
];

/** Whether a text has a private key that is protected by a passphrase. */
export function isProtected(text: string): boolean {
  return PROTECTED.test(text);
}

/** The error for an ordinary mistake with a certificate or key: another format, a passphrase, a copy that is cut short. */
export function mistakeIn({ file, bytes, text }: PemFile): RaftError | undefined {
  if (bytes.length === 0 || (text !== '' && text.trim() === '')) return mistake(file, 'is empty', ISSUE);
  for (const [pattern, what, advice] of TEXTS)
    if (pattern.test(text)) return mistake(file, what, advice(file));
  // All of these formats are a sequence of ASN.1.
  return bytes[0] === 0x30 ? mistakeInBinary(file, bytes) : undefined;
}

function mistakeInBinary(file: string, bytes: Uint8Array): RaftError | undefined {
  const convert = (command: string): string =>
    `openssl ${command} -in ${quoteShellArg(file)} -out ${converted(file)}   # then use the new file`;
  if (isArchive(bytes))
    return mistake(file, 'is in the format PKCS#12, not in PEM', convert('pkcs12 -nodes'));
  if (isValid(() => new X509Certificate(bytes)))
    return mistake(file, 'has a certificate in the format DER, not in PEM', convert('x509 -inform DER'));
  const isKey = (['pkcs8', 'pkcs1', 'sec1'] as const).some((type) =>
    isValid(() => createPrivateKey({ key: Buffer.from(bytes), format: 'der', type })),
  );
  return isKey
    ? mistake(file, 'has a private key in the format DER, not in PEM', convert('pkey -inform DER'))
    : undefined;
}

/** Whether the sequence begins with the version of PKCS#12, which is 3. */
function isArchive(bytes: Uint8Array): boolean {
  const lengthBytes = (bytes[1] ?? 0) > 0x80 ? (bytes[1] ?? 0) - 0x80 : 0;
  const [type, length, version] = bytes.subarray(2 + lengthBytes);
  return type === 2 && length === 1 && version === 3;
}

function isValid(parse: () => unknown): boolean {
  try {
    parse();
    return true;
  } catch {
    return false;
  }
}

function mistake(file: string, what: string, advice: string): RaftError {
  return new RaftError('configuration', `${file} ${what}.`, { suggestions: [advice] });
}

function converted(file: string): string {
  return quoteShellArg(`${file}.pem`);
}
