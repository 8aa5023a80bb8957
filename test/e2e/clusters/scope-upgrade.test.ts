import { expect, it } from 'vitest';
import { CertificateAuthority } from '../../../src/net/tls/authority.ts';
import { loadRelease, requireReleaseHistory } from '../../support/old-release.ts';
import { RealCluster, STEADY_LEADER } from '../../support/real-cluster.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { BILLING, connectAs, VAULT } from './scoped-requests.ts';

it('scopes need a finished upgrade, after which leases keep their owners', async (context) => {
  requireReleaseHistory(context);
  const { program } = await loadRelease('0.6.0');
  const tls = temporaryDirectory();
  const cluster = await RealCluster.start(3, await CertificateAuthority.create(tls), { ...STEADY_LEADER, program });
  for (const node of cluster.nodes) await cluster.stop(node);
  for (const node of cluster.nodes) cluster.restart(node);
  await cluster.leader();
  for (const node of cluster.nodes)
    expect(await connectAs(BILLING, tls, node).query('get billing/a')).toMatchObject({
      error: { code: 'unsupported' },
    });
  await cluster.client.finishUpgrade();
  const leader = await cluster.leader();
  const { lease } = await connectAs(BILLING, tls, leader).command({ op: 'grant', ttlMs: 600_000 });

  await cluster.kill(leader);
  await cluster.leader();
  cluster.restart(leader);
  await cluster.leader();
  expect(await connectAs(VAULT, tls, leader).command({ op: 'release', lease })).toMatchObject({ found: false });
  expect(await connectAs(BILLING, tls, leader).command({ op: 'release', lease })).toMatchObject({ found: true });
});
