import { join } from 'node:path';
import { expect, it } from 'vitest';
import { CertificateAuthority } from '../../../src/net/tls/authority.ts';
import { loadRelease, requireReleaseHistory } from '../../support/old-release.ts';
import { RealCluster, STEADY_LEADER } from '../../support/real-cluster.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { BILLING, connectAs, VAULT } from './scoped-requests.ts';

it('scopes need a finished upgrade, after which leases keep their owners and clients of 0.6.0 still work', async (context) => {
  requireReleaseHistory(context);
  const { program, library } = await loadRelease('0.6.0');
  const tls = temporaryDirectory();
  const cluster = await RealCluster.start(3, await CertificateAuthority.create(tls), { ...STEADY_LEADER, program });
  for (const node of cluster.nodes) {
    expect(await connectAs(BILLING, tls, node).query('get billing/a')).toMatchObject({
      error: { code: 'not-permitted' },
    });
    await cluster.stop(node);
    cluster.restart(node);
    await cluster.leader();
    expect(await connectAs(BILLING, tls, node).query('get billing/a')).toMatchObject({
      error: { code: 'unsupported' },
    });
  }
  await cluster.client.finishUpgrade();
  const leader = await cluster.leader();
  const { lease } = await connectAs(BILLING, tls, leader).command({ op: 'grant', ttlMs: 600_000 });

  await cluster.kill(leader);
  await cluster.leader();
  cluster.restart(leader);
  await cluster.leader();
  expect(await connectAs(VAULT, tls, leader).command({ op: 'release', lease })).toMatchObject({ found: false });
  expect(await connectAs(BILLING, tls, leader).command({ op: 'release', lease })).toMatchObject({ found: true });

  const credentials = new library.Credentials([join(tls, 'client.pem')]);
  using client = library.createClient({ servers: [leader.url], credentials, timeoutMs: 60_000 });
  const lock = await client.lock('old');
  await client.put('old', 'works');
  expect([await client.get('old'), await lock.release()]).toEqual(['works', true]);
});
