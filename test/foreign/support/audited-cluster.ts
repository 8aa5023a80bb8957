import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import { temporaryDirectory } from '../../support/temporary-directory.ts';

const FIXTURE = join(import.meta.dirname, '../fixtures/etcd/kubernetes-audited');

/** The audit log of a real Kubernetes 1.34. Secrets and the requests of erin have the level Metadata. */
export const AUDIT_LOG = join(FIXTURE, 'audit.log.gz');

export function readAuditText(): string {
  return gunzipSync(readFileSync(AUDIT_LOG)).toString();
}

/** Unpacks the etcd log of that cluster, and returns its directory. */
export function unpackAuditedLog(): string {
  const directory = temporaryDirectory();
  const wal = gunzipSync(readFileSync(join(FIXTURE, 'wal.gz')));
  writeFileSync(join(directory, '0000000000000000-0000000000000000.wal'), wal);
  return directory;
}
