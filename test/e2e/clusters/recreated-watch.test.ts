import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { createClient } from '../../../src/client/client.ts';
import { CertificateAuthority } from '../../../src/net/tls/authority.ts';
import { Credentials } from '../../../src/net/tls/credentials.ts';
import { RealCluster } from '../../support/real-cluster.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';

it('read-only watches fail if their cluster is recreated', async (context) => {
  const authorityDir = temporaryDirectory();
  const authority = await CertificateAuthority.create(authorityDir);
  const certificate = await authority.issueFile('reader', { name: 'reader', role: 'read', hosts: [], days: 1 });
  const cluster = await RealCluster.start(3, authority);
  await Promise.all(Array.from({ length: 100 }, () => cluster.client.put('filler', 'value')));
  await cluster.client.put('key', 'old');
  const watches = cluster.nodes.flatMap(({ url }) => {
    const client = createClient({ servers: [url], credentials: new Credentials([certificate]), timeoutMs: 60_000 });
    context.onTestFinished(() => client.close());
    return [{ key: 'key' }, { prefix: 'k' }].map((target) =>
      client.watch({ ...target, from: 1 })[Symbol.asyncIterator](),
    );
  });
  await Promise.all(watches.map((watch) => watch.next()));

  const { clusterId } = await cluster.client.status((await cluster.leader()).url);
  for (const node of cluster.nodes) await cluster.kill(node);
  for (const node of cluster.nodes) {
    rmSync(node.dataDir, { recursive: true });
    cluster.restart(node, [
      '--peers',
      cluster.peers,
      '--cluster-id',
      clusterId,
      '--tls',
      join(authorityDir, `${node.name}.pem`),
    ]);
  }

  for (const watch of watches) await expect(watch.next()).rejects.toThrow('was recreated or rolled back');
});
