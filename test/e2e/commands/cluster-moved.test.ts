import { expect, it } from 'vitest';
import { eventually } from '../../support/eventually.ts';
import { TestCluster } from './cluster-runner.ts';
import { startRaft, unusedUrl } from './runner.ts';

it('a member that was moved by hand starts at its first address again, and tells how to change the address', async () => {
  await using cluster = await TestCluster.up(3);
  const { id, dataDir, url } = await cluster.node('node3');
  await cluster.do('cluster stop node3');
  const elsewhere = await unusedUrl();
  const place = ['--name', 'node3', '--data-dir', dataDir, '--listen', new URL(elsewhere).host];
  const moved = startRaft(['node', 'run', '--id', id, ...place]);
  await moved.line(/listens on/);
  await cluster.do(`config add node3=${elsewhere}`);
  await leaderHearsFromItAt(cluster, elsewhere);
  moved.child.kill('SIGTERM');
  expect((await moved.ended).code).toBe(0);

  await cluster.do('cluster start node3');
  const advice = `raft config add ${id}=${url}`;
  await eventually('it says what to do', async () => (await cluster.output('node3')).includes(advice));
  await cluster.do(advice.replace('raft ', ''));

  await leaderHearsFromItAt(cluster, url);
});

async function leaderHearsFromItAt(cluster: TestCluster, url: string): Promise<void> {
  await eventually(`the leader hears from it at ${url}`, async () =>
    (await cluster.leader()).members.some((member) => member.url === url && member.isHeard),
  );
}
