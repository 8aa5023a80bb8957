// Reads and lists certificates for the `raft tls` commands.

import type { X509Certificate } from 'node:crypto';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { RaftError } from '../../lib/errors.ts';
import {
  isRootCertificate,
  listCertificateHosts,
  type PemFile,
  parsePemCertificates,
  parseSubject,
  readPem,
} from '../../net/tls/pem.ts';
import { findPemMistake } from '../../net/tls/pem-mistake.ts';
import { describeScope, parseCertificateSubject, type Role, type Scope } from '../../net/tls/roles.ts';
import { describeWeakKey, WEAK_KEY_ADVICE } from '../../net/tls/weak-key.ts';
import { DEFAULT_CLUSTER_DIR, TLS_DIR } from '../../operate/local/names.ts';
import { markStrings, type Output } from '../io/output.ts';
import { paragraph } from '../io/paragraph.ts';
import { table } from '../io/table.ts';
import { span } from '../tui/screen/line.ts';

export const DEFAULT_TLS_DIR = 'tls';

/** Returns the certificate authority's directory: the given one, or else the default one that contains `ca.key`. */
export function resolveCaDirectory(explicitDir: string | undefined): string {
  const clusterTlsDir = join(DEFAULT_CLUSTER_DIR, TLS_DIR);
  const hasAuthority = (directory: string) => existsSync(join(directory, 'ca.key'));
  return (
    explicitDir ?? (!hasAuthority(DEFAULT_TLS_DIR) && hasAuthority(clusterTlsDir) ? clusterTlsDir : DEFAULT_TLS_DIR)
  );
}

/** A certificate in `raft tls show --json`. */
export interface CertificateRow {
  readonly file: string;
  /** The subject's common name, or empty if it has none. For a node's certificate, this is the node id. */
  readonly name: string;
  /** Null if the certificate grants no role. */
  readonly role: Role | 'authority' | null;
  /** Present if the role is limited to key prefixes. */
  readonly scope?: Scope;
  readonly hosts: readonly string[];
  /** The expiry time, as ISO 8601 in UTC. */
  readonly validUntil: string;
  /** Present if the key is too weak for TLS, such as `1024-bit RSA`. */
  readonly weakKey?: string;
}

/** Reads the first certificate of each PEM file, without its CA chain. Errors: `no-such-file`, `configuration`. */
export function readLeafCertificates(files: readonly string[]): readonly CertificateRow[] {
  return files.flatMap((file) => listCertificateRows(readPem(file)).slice(0, 1));
}

/** Returns a row for each certificate in a PEM file. Errors: `configuration`. */
export function listCertificateRows(pem: PemFile): readonly CertificateRow[] {
  return requireCertificates(pem).map((certificate) => toCertificateRow(pem.path, certificate));
}

function requireCertificates(pem: PemFile): readonly X509Certificate[] {
  const { path, text } = pem;
  const createInvalidFileError = (problem: string, cause?: unknown) =>
    new RaftError('configuration', `${path} has ${problem}.`, { cause });
  let certificates: readonly X509Certificate[];
  try {
    certificates = parsePemCertificates(text);
  } catch (cause) {
    throw createInvalidFileError('a damaged certificate', cause);
  }
  if (certificates.length > 0) return certificates;
  throw findPemMistake(pem) ?? createInvalidFileError('no certificate');
}

function toCertificateRow(file: string, certificate: X509Certificate): CertificateRow {
  const subject = parseSubject(certificate);
  const caller = parseCertificateSubject(subject);
  const weakKey = describeWeakKey(certificate);
  return {
    file,
    name: String(subject.CN ?? ''),
    role: isRootCertificate(certificate) || certificate.ca ? 'authority' : (caller?.role ?? null),
    ...(caller?.scope && { scope: caller.scope }),
    hosts: listCertificateHosts(certificate),
    validUntil: new Date(certificate.validTo).toISOString(),
    ...(weakKey && { weakKey }),
  };
}

export function renderCertificateTable(rows: readonly CertificateRow[]): Output {
  const nowMs = Date.now();
  const certificates = table(
    [
      { title: 'file' },
      { title: 'name' },
      { title: 'role' },
      { title: 'valid until' },
      { title: 'hosts', wraps: true },
    ],
    rows.map(({ file, name, role, validUntil, hosts }) => [
      file,
      role === 'peer' ? `node ${name}` : name || '(none)',
      role ?? '(none)',
      Date.parse(validUntil) < nowMs ? span(`${validUntil.slice(0, 10)} (expired)`, 'fatal') : validUntil.slice(0, 10),
      hosts.join(' '),
    ]),
  );
  // A scope can be too long for a column.
  const scopes = rows.flatMap(({ name, scope }) => (scope ? `${name} is limited to ${describeScope(scope)}.` : []));
  const weakKeys = rows.flatMap(({ name, weakKey }) =>
    weakKey ? `The ${weakKey} key of ${name || '(none)'} is too weak for TLS. ${WEAK_KEY_ADVICE}` : [],
  );
  return [certificates, markStrings([...scopes, ...weakKeys], paragraph)];
}
