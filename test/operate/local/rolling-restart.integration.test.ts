import { once } from 'node:events';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { HEADERS } from '../../../src/net/http/paths.ts';
import { createCluster } from '../../../src/operate/local/cluster-file.ts';
import { runRollingRestart } from '../../../src/operate/local/rolling-restart.ts';
import { member, statusOf } from '../../cli/statuses.ts';
import { reservePorts } from '../../support/reserve-ports.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';

/** Restarts a cluster of one node, whose status has this version. */
async function restart(version: string) {
  const ports = await reservePorts(1);
  const cluster = await createCluster(join(temporaryDirectory(), 'cluster'), { machine: 'kv', ports });
  const { clusterId } = cluster;
  const members = cluster.nodes.map(({ id, url }) => member(id, { url }));
  const status = JSON.stringify(statusOf(cluster.nodes[0]?.id ?? '', { version, clusterId, members, name: 'node1' }));
  const server = createServer((_, response) => response.setHeader(HEADERS.clusterId, clusterId).end(status));
  await once(server.listen(ports[0], '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  return runRollingRestart(cluster, cluster.nodes, 1_000, new AbortController().signal).next();
}

it('refuses a node of an old release, and names the release to upgrade through', async () => {
  await expect(restart('0.14.0')).rejects.toMatchObject({
    code: 'unsupported',
    message: 'node1 runs 0.14.0, which is too old for a rolling upgrade.',
    suggestions: expect.arrayContaining([expect.stringContaining('Upgrade to 0.15.0 first.')]),
  });
});

it('goes on to count the voters of the last release', async () => {
  await expect(restart('0.15.0')).rejects.toMatchObject({ code: 'quorum-at-risk' });
});
