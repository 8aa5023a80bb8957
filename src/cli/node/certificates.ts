import type { X509Certificate } from 'node:crypto';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { RaftError } from '../../lib/errors.ts';
import {
  isRootCertificate,
  listCertificateHosts,
  type PemFile,
  parsePemCertificates,
  readPem,
} from '../../net/tls/pem.ts';
import { findPemMistake } from '../../net/tls/pem-mistake.ts';
import { parseCertificateSubject, type Role } from '../../net/tls/roles.ts';
import { DEFAULT_CLUSTER_DIR, TLS_DIR } from '../../operate/local/names.ts';
import { renderTable } from '../io/table.ts';

/** The directory of the certificate authority if none is given. */
export const DEFAULT_TLS_DIR = 'tls';

const DAYS_MAX = 3_650;
export const DEFAULT_DAYS = 365;
export const DAYS_LIMITS = { min: 1, max: DAYS_MAX } as const;

/** The directory that the user gave, or the first default that has a certificate authority. */
export function authorityDirectory(given: string | undefined): string {
  const ofCluster = join(DEFAULT_CLUSTER_DIR, TLS_DIR);
  const hasAuthority = (directory: string) => existsSync(join(directory, 'ca.key'));
  return given ?? (!hasAuthority(DEFAULT_TLS_DIR) && hasAuthority(ofCluster) ? ofCluster : DEFAULT_TLS_DIR);
}

/** A certificate in `raft tls show --json`. */
export interface CertificateRow {
  readonly file: string;
  /** Of a node, its id. */
  readonly name: string;
  /** Null if the certificate gives no rights. */
  readonly role: Role | 'authority' | null;
  readonly hosts: readonly string[];
  /** In UTC. */
  readonly validUntil: string;
}

/** The first certificate of each PEM file, without those of the authorities. Errors: `no-such-file`, `configuration`. */
export function readOwnCertificates(files: readonly string[]): readonly CertificateRow[] {
  return files.flatMap((file) => certificateRows(readPem(file)).slice(0, 1));
}

/** All certificates of a PEM file. Errors: `configuration`. */
export function certificateRows(pem: PemFile): readonly CertificateRow[] {
  return parse(pem).map((certificate) => rowOf(pem.file, certificate));
}

function parse(pem: PemFile): readonly X509Certificate[] {
  const { file, text } = pem;
  const invalid = (what: string, cause?: unknown) =>
    new RaftError('configuration', `${file} has ${what}.`, { cause });
  let certificates: readonly X509Certificate[];
  try {
    certificates = parsePemCertificates(text);
  } catch (cause) {
    throw invalid('a damaged certificate', cause);
  }
  if (certificates.length > 0) return certificates;
  throw findPemMistake(pem) ?? invalid('no certificate');
}

function rowOf(file: string, certificate: X509Certificate): CertificateRow {
  const { subject } = certificate.toLegacyObject();
  return {
    file,
    name: String(subject.CN),
    role:
      isRootCertificate(certificate) || certificate.ca
        ? 'authority'
        : (parseCertificateSubject({ ...subject })?.role ?? null),
    hosts: listCertificateHosts(certificate),
    validUntil: new Date(certificate.validTo).toISOString(),
  };
}

export function certificateTable(rows: readonly CertificateRow[]): string {
  const nowMs = Date.now();
  return renderTable(
    [{ title: 'file' }, { title: 'name' }, { title: 'role' }, { title: 'valid until' }, { title: 'hosts' }],
    rows.map(({ file, name, role, validUntil, hosts }) => [
      file,
      role === 'peer' ? `node ${name}` : name,
      role ?? '(none)',
      `${validUntil.slice(0, 10)}${Date.parse(validUntil) < nowMs ? ' (expired)' : ''}`,
      hosts.join(' '),
    ]),
  );
}
