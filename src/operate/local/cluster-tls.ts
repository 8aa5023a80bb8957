import { existsSync } from 'node:fs';
import { join } from 'node:path';
import type { Cluster, ClusterNode } from './cluster-format.ts';
import { noteOfClusterFile, warnOfClusterFile } from './file-warnings.ts';
import { TLS_DIR } from './names.ts';

const CERTIFICATE_VALIDITY_DAYS = 3_650;

/** Name of the certificate that CLI commands use for a local cluster. */
const ADMIN_NAME = 'admin';

export function isTlsNode({ url }: Pick<ClusterNode, 'url'>): boolean {
  return url.startsWith('https:');
}

/** The file is named by id, because a node's name can be reused for another node. */
export function getLocalCertificatePath({ dir }: Pick<Cluster, 'dir'>, { id }: Pick<ClusterNode, 'id'>): string {
  return join(dir, TLS_DIR, `node-${id}.pem`);
}

/** If the cluster uses TLS, issues any missing certificates and adds the admin credentials to the result. */
export async function ensureClusterCredentials(cluster: Cluster): Promise<Cluster> {
  if (!cluster.nodes.some(isTlsNode)) return cluster;
  await issueMissingCertificates(cluster);
  const { Credentials } = await import('../../net/tls/credentials.ts');
  return {
    ...cluster,
    credentials: new Credentials([join(cluster.dir, TLS_DIR, `${ADMIN_NAME}.pem`)], { warn: warnOfClusterFile }),
  };
}

async function issueMissingCertificates(cluster: Cluster): Promise<void> {
  const directory = join(cluster.dir, TLS_DIR);
  const required = [
    { file: ADMIN_NAME, name: ADMIN_NAME, role: 'admin' } as const,
    ...cluster.nodes.map(({ id }) => ({ file: `node-${id}`, name: id, role: 'peer' }) as const),
  ];
  const missing = required.filter(({ file }) => !existsSync(join(directory, `${file}.pem`)));
  if (missing.length === 0) return;
  const { CertificateAuthority } = await import('../../net/tls/authority.ts');
  const authority = await CertificateAuthority.openOrCreate(directory, noteOfClusterFile);
  for (const { file, name, role } of missing)
    await authority.issueFile(file, { name, role, hosts: [], days: CERTIFICATE_VALIDITY_DAYS });
}
