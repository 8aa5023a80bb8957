import { execFileSync } from 'node:child_process';
import { createPrivateKey, createPublicKey, type KeyObject, X509Certificate } from 'node:crypto';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { type RaftError, toRaftError } from '../../../src/lib/errors.ts';
import { CertificateAuthority } from '../../../src/net/tls/authority.ts';
import { Credentials } from '../../../src/net/tls/credentials.ts';
import { requireProgram } from '../../support/programs.ts';

const SECRET = { cipher: 'aes-256-cbc', passphrase: 'secret' } as const;

let directory: string;
/** A file with the key, the certificate and the authority of ann, and its parts. */
let whole: string;
let key: KeyObject;
let certificate: X509Certificate;

const at = (name: string): string => join(directory, name);

function write(name: string, content: string | Uint8Array): string {
  writeFileSync(at(name), content);
  return at(name);
}

beforeAll(async () => {
  directory = mkdtempSync(join(tmpdir(), 'raft-test-'));
  const authority = await CertificateAuthority.create(directory);
  whole = readFileSync(await authority.issueFile('ann', { name: 'ann', role: 'read', hosts: [], days: 9 }), 'utf8');
  key = createPrivateKey(whole);
  certificate = new X509Certificate(whole.slice(whole.indexOf('-----BEGIN CERTIFICATE')));
  write('ann.key', key.export({ format: 'pem', type: 'pkcs8' }));
  write('ann.crt', String(certificate));
});

afterAll(() => rmSync(directory, { recursive: true }));

const nameIn = (...files: readonly string[]) => new Credentials(files).identity.caller?.name;

function refusal(...files: readonly string[]): RaftError {
  try {
    new Credentials(files);
  } catch (error) {
    return toRaftError(error);
  }
  throw new Error(`${files} is accepted`);
}

describe('a certificate file is read', () => {
  const utf16 = (text: string) => Buffer.from(text, 'utf16le');

  it.each<[string, (pem: string) => string | Uint8Array]>([
    ['with CR LF', (pem) => pem.replaceAll('\n', '\r\n')],
    ['with CR alone', (pem) => pem.replaceAll('\n', '\r')],
    ['with a byte-order mark', (pem) => `\uFEFF${pem}`],
    ['in UTF-16', (pem) => utf16(`\uFEFF${pem}`)],
    ['in UTF-16 BE', (pem) => utf16(`\uFEFF${pem}`).swap16()],
    ['with text before each block', (pem) => pem.replaceAll('-----BEGIN', 'Bag Attributes\n-----BEGIN')],
    ['with the indentation of YAML', (pem) => pem.replaceAll(/^/gm, '    ')],
    ['with \\n instead of lines, as in JSON', (pem) => pem.replaceAll('\n', '\\n')],
    ['with blanks and a NUL at the end', (pem) => `${pem} \n\0`],
  ])('%s', (_, form) => {
    expect(nameIn(write('form.pem', form(whole)))).toBe('ann');
  });

  it('in any order of key and certificate', () => {
    expect(nameIn(at('ann.crt'), at('ca.crt'), at('ann.key'))).toBe('ann');
    expect(nameIn(at('ann.key'), at('ann.crt'), at('ca.crt'))).toBe('ann');
  });
});

describe('the mistake is named', () => {
  it.each<[string, () => string | Uint8Array]>([
    ['is empty', () => ''],
    ['has a public key', () => createPublicKey(key).export({ format: 'pem', type: 'spki' })],
    ['ends in the middle', () => whole.slice(0, 200)],
    [
      'has a certificate request',
      () => '-----BEGIN CERTIFICATE REQUEST-----\nMIIB\n-----END CERTIFICATE REQUEST-----\n',
    ],
  ])('%s', (what, content) => {
    const { code, message } = refusal(write('wrong.pem', content()), at('ca.crt'));
    expect([code, message]).toEqual(['configuration', expect.stringContaining(`wrong.pem ${what}`)]);
  });

  it('only bytes that are no text are blamed on the encoding', () => {
    const { message } = refusal(write('wrong.pem', Buffer.from('Schlüssel', 'latin1')), at('ca.crt'));
    expect(message).toContain('neither UTF-8 nor UTF-16');
    expect(nameIn(write('notes.pem', 'Schlüssel'), at('ca.crt'))).toBeUndefined();
  });

  it('the key belongs to another certificate', async () => {
    const other = await (await CertificateAuthority.create(at('other'))).issue({
      name: 'bob',
      role: 'read',
      hosts: [],
      days: 9,
    });
    const { message } = refusal(
      write('other.key', other.slice(0, other.indexOf('-----BEGIN CERT'))),
      at('ann.crt'),
      at('ca.crt'),
    );
    expect(message).toContain('a private key that does not match its certificate');
  });

  it('the key of the authority has a passphrase', () => {
    const protectedKey = key.export({ format: 'pem', type: 'pkcs8', ...SECRET });
    rmSync(at('locked'), { recursive: true, force: true });
    execFileSync('cp', ['-r', at('other'), at('locked')]);
    write('locked/ca.key', protectedKey);
    expect(() => CertificateAuthority.open(at('locked'))).toThrow('is protected by a passphrase');
  });
});

describe('the command that is suggested mends it', () => {
  beforeEach((context) => void requireProgram('openssl', context));
  const openssl = (...args: readonly string[]): Buffer => execFileSync('openssl', args);
  /** Which files are needed beside the wrong one. */
  const rest = { key: ['ann.crt', 'ca.crt'], certificate: ['ann.key', 'ca.crt'], both: ['ca.crt'] };

  it.each<[string, keyof typeof rest, () => string | Uint8Array]>([
    ['protected by a passphrase', 'key', () => key.export({ format: 'pem', type: 'pkcs8', ...SECRET })],
    ['protected by a passphrase', 'key', () => key.export({ format: 'pem', type: 'sec1', ...SECRET })],
    ['a private key in DER format', 'key', () => key.export({ format: 'der', type: 'pkcs8' })],
    ['a private key in DER format', 'key', () => key.export({ format: 'der', type: 'sec1' })],
    ['a certificate in DER format', 'certificate', () => certificate.raw],
    ['PKCS#7', 'certificate', () => openssl('crl2pkcs7', '-nocrl', '-certfile', at('ann.crt'))],
    ['TRUSTED CERTIFICATE', 'certificate', () => openssl('x509', '-in', at('ann.crt'), '-trustout')],
    [
      'PKCS#12',
      'both',
      () => openssl('pkcs12', '-export', '-in', at('ann.crt'), '-inkey', at('ann.key'), '-passout', 'pass:secret'),
    ],
  ])('%s: %s', (cause, part, content) => {
    const wrong = write('ann wrong', content());
    const others = rest[part].map(at);
    const { message, suggestions } = refusal(wrong, ...others);
    expect(message).toContain(cause);
    const [command = ''] = suggestions;
    // What a person would type.
    const answered = command.replace(/openssl (pkey|pkcs12) /, 'openssl $1 -passin pass:secret ');
    execFileSync('sh', ['-c', answered], { stdio: 'pipe' });
    expect(nameIn(wrong, `${wrong}.pem`, ...others)).toBe('ann');
  });
});
