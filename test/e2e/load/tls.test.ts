import { setTimeout as sleep } from 'node:timers/promises';
import { expect, it, onTestFinished } from 'vitest';
import { createClient } from '../../../src/client/client.ts';
import { getStableMembership } from '../../../src/client/protocol/membership-plan.ts';
import { requirePresent } from '../../../src/lib/assert.ts';
import { decodeUtf8 } from '../../../src/lib/bytes.ts';
import { CertificateAuthority } from '../../../src/net/tls/authority.ts';
import { Credentials } from '../../../src/net/tls/credentials.ts';
import { logIndex } from '../../../src/raft/model/brands.ts';
import { eventually } from '../../support/eventually.ts';
import { RealCluster, withElectionTimeout } from '../../support/real-cluster.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { Writers } from '../../support/writers.ts';
import { startRaft } from '../commands/runner.ts';

const DAYS = 1;

/** The pause between two new clients while a test waits for a certificate to expire. */
const CLIENT_INTERVAL_MS = 50;

/** Sends commands over ever new connections until `stop`, and counts those that fail. */
function startLoad(servers: readonly string[], file: string) {
  const counts = { done: 0, failed: 0 };
  let isStopped = false;
  const work = async (): Promise<void> => {
    while (!isStopped) {
      const client = createClient({ servers, credentials: new Credentials([file]), timeoutMs: 60_000 });
      await client.command(`put load ${counts.done}`).then(
        () => counts.done++,
        () => counts.failed++,
      );
      client.close();
    }
  };
  const working = Promise.all(Array.from({ length: 4 }, work));
  return {
    counts,
    more: (count: number) => {
      const goal = counts.done + count;
      return eventually(`${count} more commands`, () => (counts.done >= goal ? true : undefined));
    },
    stop: async () => {
      isStopped = true;
      await working;
    },
  };
}

it('certificates and their authority are replaced while clients come and go, and no command fails', async () => {
  const directory = temporaryDirectory();
  const authority = await CertificateAuthority.create(directory);
  const cluster = await RealCluster.start(3, authority);
  const file = await authority.issueFile('load', { name: 'load', role: 'write', hosts: [], days: DAYS });
  const servers = cluster.nodes.map(({ url }) => url);
  const load = startLoad(servers, file);
  onTestFinished(load.stop);

  await load.more(20);
  const next = await authority.rotate();
  await next.renew();
  await load.more(80);
  await (await next.dropOldAuthorities()).renew();
  await load.more(80);
  await load.stop();

  expect(load.counts.failed).toBe(0);
  const old = new Credentials([file]);
  expect(old.identity.roots).toHaveLength(1);
});

it('a cluster moves to TLS while it serves', async () => {
  const cluster = await RealCluster.start(3);
  const writers = Writers.start(cluster, 2);
  await writers.more(10);
  const authority = await CertificateAuthority.create(temporaryDirectory());
  const files = new Map<string, string>();
  for (const { id } of cluster.nodes)
    files.set(id, await authority.issueFile(id, { name: id, role: 'peer', hosts: [], days: DAYS }));
  const restartAll = async (...more: readonly string[]): Promise<void> => {
    for (const node of cluster.nodes) {
      await cluster.kill(node);
      cluster.restart(node, ['--tls', files.get(node.id) ?? '', ...more]);
      await cluster.leader();
      await writers.more(10);
    }
  };

  await restartAll('--accept-plain');
  const admin = await authority.issueFile('admin', { name: 'admin', role: 'admin', hosts: [], days: DAYS });
  const credentials = new Credentials([admin]);
  const servers = cluster.nodes.map(({ url }) => url.replace('http:', 'https:'));
  const client = createClient({ servers, credentials, timeoutMs: 60_000 });
  const leader = await client.leader();
  const status = await client.status(leader.url);
  const voters = getStableMembership(status).voters.map(({ id, url }) => ({
    id,
    url: url?.replace('http:', 'https:'),
  }));
  const expectIndex = logIndex(status.configuration.index);
  await client.changeConfiguration({ voters, learners: [], expectIndex, isForced: false });
  await writers.more(10);
  await writers.stop();
  expect(await writers.missing()).toEqual([]);

  for (const node of cluster.nodes) {
    await cluster.kill(node);
    cluster.restart(node, ['--tls', files.get(node.id) ?? '']);
    await client.command('put encrypted yes');
  }
  await eventually('all nodes refuse connections without TLS', async () => {
    const statuses = await Promise.all(cluster.nodes.map(({ url }) => fetch(`${url}/raft/status`)));
    return statuses.every((response) => response.status === 403) || undefined;
  });
  expect(decodeUtf8((await client.command('get encrypted')).response)).toContain('"yes"');

  // Its saved address is still the `http` one from its first start.
  const damaged = requirePresent(cluster.nodes[0], 'a node');
  await cluster.kill(damaged);
  cluster.damageLog(damaged);
  cluster.restart(damaged);
  await eventually('a damaged node has rejoined over TLS', async () => {
    if (!cluster.outputOf(damaged).includes('the old data is in')) return undefined;
    const { members } = await client.status(requirePresent(servers[0], 'its address'));
    return members.some(({ id, part }) => id === damaged.id && part === 'voter') || undefined;
  });

  // Without `--server`, `raft node rejoin` asks the initial peers, whose addresses are `http` too.
  const other = requirePresent(cluster.nodes[1], 'a node');
  await cluster.stop(other);
  const rejoining = startRaft(['node', 'rejoin', '--data-dir', other.dataDir]);
  onTestFinished(() => void rejoining.child.kill('SIGKILL'));
  await rejoining.line(/this node is now a voter/);
  client.close();
});

it('a leader whose certificate expires hands over before, so that new clients can always write', async () => {
  const authority = await CertificateAuthority.create(temporaryDirectory());
  const cluster = await RealCluster.start(3, authority, withElectionTimeout(3_000));
  const leader = await cluster.leader();
  const seconds = 12;
  const expiresMs = Date.now() + seconds * 1000;
  await authority.issueFile(leader.name, {
    name: leader.id,
    role: 'peer',
    hosts: [],
    days: seconds / 86_400,
  });

  const servers = cluster.nodes.filter((node) => node !== leader).map(({ url }) => url);
  while (Date.now() < expiresMs + 1000) {
    const client = createClient({ servers, credentials: cluster.credentials, timeoutMs: 30_000 });
    expect(decodeUtf8((await client.command('put color blue')).response)).toContain('"ok":true');
    client.close();
    await sleep(CLIENT_INTERVAL_MS);
  }
  expect(cluster.outputOf(leader)).toContain('about to expire, so it is transferring leadership');
  // The expired node is cut off, so only the others know the leader.
  const statuses = await Promise.all(servers.map((url) => cluster.client.status(url)));
  expect(statuses.map(({ role }) => role).sort()).toEqual(['follower', 'leader']);
});
