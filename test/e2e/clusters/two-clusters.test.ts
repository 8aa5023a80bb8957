import { readdirSync } from 'node:fs';
import { expect, it } from 'vitest';
import { createClient } from '../../../src/client/client.ts';
import { fetchNodeStatuses } from '../../../src/client/fetch-statuses.ts';
import { eventually } from '../../support/eventually.ts';
import { RealCluster } from '../../support/real-cluster.ts';
import { raft } from '../commands/runner.ts';

it('a cluster that began again from one node, and the old majority behind a broken network, do not mix', async () => {
  const cluster = await RealCluster.start(3);
  const [lost, ...majority] = cluster.nodes;
  const [other] = majority;
  if (lost === undefined || other === undefined) throw new Error('There are three');
  await put(lost.url, 'before');
  // The other two nodes can commit the write before this one has stored it.
  await eventually('its log has the write', async () =>
    (await raft(['log', 'blame', 'before', lost.dataDir])).code === 0 ? true : undefined,
  );
  await cluster.kill(lost);
  await put(other.url, 'before');
  expect(await raft(['recover', 'apply', lost.dataDir, '--force'])).toMatchObject({
    code: 3,
    stderr: expect.stringMatching(/still has a leader.*raft node rejoin.*stop the nodes at/s),
  });
  expect(readdirSync(lost.dataDir)).not.toContain('before-rejoin-1');
  expect((await raft(['recover', 'apply', lost.dataDir, '--ignore-leader'])).code).toBe(0);

  // The network heals: all addresses are as before.
  cluster.restart(lost);
  await eventually('it leads alone', async () => {
    // A client that knows the old cluster would refuse it.
    const [status] = await fetchNodeStatuses([lost.url], {});
    return status?.role === 'leader' ? true : undefined;
  });
  await put(lost.url, 'new');
  await put(other.url, 'old');
  await eventually('the old nodes refuse it', () =>
    /belongs to cluster/.test(cluster.outputOf(other)) ? true : undefined,
  );

  expect(await keysOf(lost.url)).toEqual(['before', 'new']);
  expect(await keysOf(other.url)).toEqual(['before', 'old']);
  expect(await raft(['status', '--server', cluster.nodes.map(({ url }) => url).join(',')])).toMatchObject({
    code: 78,
    stdout: expect.stringContaining('Two clusters accept writes.'),
  });
});

/** Each call has a new client, which takes the cluster of that node for its own. */
async function put(url: string, key: string): Promise<void> {
  using client = createClient({ servers: url, timeoutMs: 60_000 });
  await client.put(key, 'yes');
}

async function keysOf(url: string): Promise<readonly string[]> {
  using client = createClient({ servers: url, timeoutMs: 60_000 });
  return [...(await client.list()).keys()];
}
