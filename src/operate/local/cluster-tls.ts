import { existsSync } from 'node:fs';
import { join } from 'node:path';
import type { Cluster, ClusterNode } from './cluster-format.ts';
import { TLS_DIR } from './names.ts';

const CERTIFICATE_DAYS = 3_650;

/** The certificate of the commands that work on a local cluster. */
const ADMIN = 'admin';

/** Whether a node of a local cluster uses TLS. */
export function isSecure({ url }: Pick<ClusterNode, 'url'>): boolean {
  return url.startsWith('https:');
}

/** The file with the certificate of a node. Its name may be used again for another node, but not its id. */
export function certificateOf({ dir }: Pick<Cluster, 'dir'>, { id }: Pick<ClusterNode, 'id'>): string {
  return join(dir, TLS_DIR, `node-${id}.pem`);
}

/** Adds the credentials of a cluster with TLS. Creates the certificates that are missing. */
export async function withCredentials(cluster: Cluster): Promise<Cluster> {
  if (!cluster.nodes.some(isSecure)) return cluster;
  await createMissing(cluster);
  const { Credentials } = await import('../../net/tls/credentials.ts');
  return { ...cluster, credentials: new Credentials([join(cluster.dir, TLS_DIR, `${ADMIN}.pem`)]) };
}

async function createMissing(cluster: Cluster): Promise<void> {
  const directory = join(cluster.dir, TLS_DIR);
  const wanted = [
    { file: ADMIN, name: ADMIN, role: 'admin' } as const,
    ...cluster.nodes.map(({ id }) => ({ file: `node-${id}`, name: id, role: 'peer' }) as const),
  ];
  const missing = wanted.filter(({ file }) => !existsSync(join(directory, `${file}.pem`)));
  if (missing.length === 0) return;
  const { CertificateAuthority } = await import('../../net/tls/authority.ts');
  const authority = await CertificateAuthority.openOrCreate(directory);
  for (const { file, name, role } of missing)
    await authority.issueFile(file, { name, role, hosts: [], days: CERTIFICATE_DAYS });
}
