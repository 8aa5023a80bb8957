import { expect, it } from 'vitest';
import { createClient } from '../../../src/client/client.ts';
import type { WatchNotice } from '../../../src/client/watch.ts';
import { requirePresent } from '../../../src/lib/assert.ts';
import { eventually } from '../../support/eventually.ts';
import { loadRelease, requireReleaseHistory } from '../../support/old-release.ts';
import { RealCluster, STEADY_LEADER } from '../../support/real-cluster.ts';

it('a watch without an index prefers a leader of 0.5.0, and a new follower can relay to it', async (context) => {
  requireReleaseHistory(context);
  const { program } = await loadRelease('0.5.0');
  const cluster = await RealCluster.start(3, undefined, { ...STEADY_LEADER, program });
  const leader = await cluster.leader();
  const follower = requirePresent(
    cluster.nodes.find((node) => node !== leader),
    'a follower',
  );
  using client = createClient({ servers: [follower.url], timeoutMs: 60_000 });

  /** Checks where a watch starts, and returns the server that serves it. */
  async function watchNextWrite(): Promise<string> {
    await cluster.client.put('key', 'before');
    const notices: WatchNotice[] = [];
    const changes = client.watch({ key: 'key', onNotice: (notice) => notices.push(notice) })[Symbol.asyncIterator]();
    const first = changes.next();
    const { server } = await eventually('it watches', () => notices.find((notice) => notice.type === 'watching'));
    await cluster.client.put('key', 'after');
    expect((await first).value).toMatchObject({ value: 'after' });
    await changes.return?.();
    return server;
  }

  expect(await watchNextWrite()).toBe(leader.url);
  await cluster.stop(follower);
  cluster.restart(follower);
  await cluster.leader();
  // On a slow host, either start may time out in favor of the other.
  await eventually('the leader serves it', async () => (await watchNextWrite()) === leader.url || undefined);
  await eventually('the follower serves it', async () => {
    const response = await fetch(`${follower.url}/raft/watch?key=key&relay=true`);
    await response.body?.cancel();
    return response.ok || undefined;
  });
  expect((await fetch(`${follower.url}/raft/watch?key=key`)).status).toBe(421);
});
