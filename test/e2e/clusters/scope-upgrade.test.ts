import { join } from 'node:path';
import { expect, it } from 'vitest';
import { TLS_DIR } from '../../../src/operate/local/names.ts';
import { SCOPE_LEVEL } from '../../../src/raft/model/level.ts';
import { eventually } from '../../support/eventually.ts';
import { STEADY_LEADER } from '../../support/real-cluster.ts';
import { TestCluster } from '../commands/cluster-runner.ts';
import { unpackSavedFiles } from '../releases/saved-files.ts';
import { BILLING, connectAs, VAULT } from './scoped-requests.ts';

it('scopes need a finished upgrade, after which leases keep their owners', async () => {
  // A restore keeps the level of 0.6.0, and creates the private keys that a stored cluster with TLS would have to hold.
  const { snapshot } = unpackSavedFiles('0.6.0');
  await using cluster = await TestCluster.create(undefined, { env: STEADY_LEADER.env });
  await cluster.do(`cluster up -n 3 --tls --detach --base-port ${cluster.basePort} --restore ${snapshot}`);
  const tls = join(cluster.dir, TLS_DIR);
  const { nodes } = await cluster.read();
  using client = await cluster.connect();
  const waitForLeader = () =>
    eventually('all nodes follow one leader', async () => {
      const statuses = await Promise.all(nodes.map(({ url }) => client.status(url)));
      return nodes.find(({ id }) => statuses.every(({ leaderId }) => leaderId === id));
    });
  await waitForLeader();
  for (const node of nodes)
    expect(await connectAs(BILLING, tls, node).query('get billing/a')).toMatchObject({
      error: { code: 'unsupported' },
    });
  expect((await client.finishUpgrade()).level).toBeGreaterThanOrEqual(SCOPE_LEVEL);
  const leader = await waitForLeader();
  const { lease } = await connectAs(BILLING, tls, leader).command({ op: 'grant', ttlMs: 600_000 });

  await cluster.kill(leader.name);
  await client.put('written', 'under the next leader');
  await cluster.do(`cluster start ${leader.name}`);
  await waitForLeader();
  expect(await connectAs(VAULT, tls, leader).command({ op: 'release', lease })).toMatchObject({ found: false });
  expect(await connectAs(BILLING, tls, leader).command({ op: 'release', lease })).toMatchObject({ found: true });
});
