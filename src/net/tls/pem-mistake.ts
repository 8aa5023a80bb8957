// Recognizes common mistakes with certificate and key files, and suggests the command that corrects each.

import { createPrivateKey, X509Certificate } from 'node:crypto';
import { RaftError } from '../../lib/errors.ts';
import { quoteShellArg } from '../../lib/text/quote.ts';
import { suggest } from '../../lib/text/suggestion.ts';
import { NOT_TEXT, SAVE_AS_UTF8_SUGGESTION } from '../../lib/text/text-encoding.ts';
import type { PemFile } from './pem.ts';

const ISSUE_SUGGESTION = suggest('tls issue', [{ help: true }], 'creates a certificate');

/** Matches a passphrase-protected private key, in PKCS#8 or the legacy PEM format. */
const ENCRYPTED_KEY_PATTERN = /BEGIN ENCRYPTED PRIVATE KEY|Proc-Type: 4,ENCRYPTED/;

/** Text that users mistake for a usable certificate or key, as `[pattern, problem, suggestFix]`. */
const TEXT_MISTAKES: readonly (readonly [RegExp, string, (file: string) => string])[] = [
  [
    ENCRYPTED_KEY_PATTERN,
    'has a private key that is protected by a passphrase',
    (file) =>
      `openssl pkey -in ${quoteShellArg(file)} -out ${formatOutputPathArg(file)}   # removes it; then add the new file to --tls`,
  ],
  [/BEGIN (NEW )?CERTIFICATE REQUEST/, 'has a certificate request, not a signed certificate', () => ISSUE_SUGGESTION],
  [
    /BEGIN PKCS7/,
    'has its certificates in PKCS#7 format, not PEM',
    (file) => `openssl pkcs7 -print_certs -in ${quoteShellArg(file)} -out ${formatOutputPathArg(file)}`,
  ],
  [
    /BEGIN TRUSTED CERTIFICATE/,
    "has a certificate in OpenSSL's TRUSTED CERTIFICATE format",
    (file) => `openssl x509 -in ${quoteShellArg(file)} -out ${formatOutputPathArg(file)}`,
  ],
  [/BEGIN OPENSSH PRIVATE KEY|^ssh-/, 'has an SSH key, not a TLS key', () => ISSUE_SUGGESTION],
  [/BEGIN (RSA )?PUBLIC KEY/, 'has a public key, not a certificate or a private key', () => ISSUE_SUGGESTION],
  [
    /BEGIN (CERTIFICATE|(EC |RSA )?PRIVATE KEY)-----[^-]*$/,
    'ends in the middle of a certificate or key',
    () => 'Copy the whole file again.',
  ],
];

export function hasEncryptedKey(text: string): boolean {
  return ENCRYPTED_KEY_PATTERN.test(text);
}

/** Returns an error if the file is empty, truncated, passphrase-protected or in another format. */
export function findPemMistake({ path, bytes, text }: PemFile): RaftError | undefined {
  // A binary file has bytes but an empty `text`, and must not count as empty.
  if (bytes.length === 0 || (text !== '' && text.trim() === ''))
    return createMistakeError(path, 'is empty', ISSUE_SUGGESTION);
  for (const [pattern, problem, suggestFix] of TEXT_MISTAKES)
    if (pattern.test(text)) return createMistakeError(path, problem, suggestFix(path));
  // DER and PKCS#12 files both begin with an ASN.1 SEQUENCE tag.
  const binaryMistake = bytes[0] === 0x30 ? findBinaryMistake(path, bytes) : undefined;
  if (binaryMistake !== undefined || text !== '') return binaryMistake;
  return createMistakeError(path, `is not a PEM file: ${NOT_TEXT}`, SAVE_AS_UTF8_SUGGESTION);
}

function findBinaryMistake(file: string, bytes: Uint8Array): RaftError | undefined {
  const suggestConversion = (command: string): string =>
    `openssl ${command} -in ${quoteShellArg(file)} -out ${formatOutputPathArg(file)}   # then use the new file`;
  if (isPkcs12(bytes))
    return createMistakeError(file, 'is in PKCS#12 format, not PEM', suggestConversion('pkcs12 -nodes'));
  if (canParse(() => new X509Certificate(bytes)))
    return createMistakeError(file, 'has a certificate in DER format, not PEM', suggestConversion('x509 -inform DER'));
  const isKey = (['pkcs8', 'pkcs1', 'sec1'] as const).some((type) =>
    canParse(() => createPrivateKey({ key: Buffer.from(bytes), format: 'der', type })),
  );
  return isKey
    ? createMistakeError(file, 'has a private key in DER format, not PEM', suggestConversion('pkey -inform DER'))
    : undefined;
}

/** Whether an ASN.1 sequence begins with the PKCS#12 version number, 3. */
function isPkcs12(bytes: Uint8Array): boolean {
  // In the ASN.1 long form, the length byte is 0x80 plus the number of length bytes that follow.
  const extraLengthBytes = (bytes[1] ?? 0) > 0x80 ? (bytes[1] ?? 0) - 0x80 : 0;
  const [type, length, version] = bytes.subarray(2 + extraLengthBytes);
  // The first element must be an INTEGER (tag 2) of one byte.
  return type === 2 && length === 1 && version === 3;
}

function canParse(parse: () => unknown): boolean {
  try {
    parse();
    return true;
  } catch {
    return false;
  }
}

function createMistakeError(file: string, problem: string, suggestion: string): RaftError {
  return new RaftError('configuration', `${file} ${problem}.`, { suggestions: [suggestion] });
}

function formatOutputPathArg(file: string): string {
  return quoteShellArg(`${file}.pem`);
}
