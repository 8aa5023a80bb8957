import { fileURLToPath } from 'node:url';
import { expect, it } from 'vitest';
import { eventually } from '../../support/eventually.ts';
import { TestCluster } from '../commands/cluster-runner.ts';

const TICKER_FILE = fileURLToPath(new URL('../../fixtures/machines/ticker.js', import.meta.url));

it("sends a timer's command in a local cluster, also after the leader is killed", async () => {
  await using cluster = await TestCluster.create();
  const up = await cluster.run('cluster', 'up', '-n', '3', '--base-port', '0', '--detach', '--machine', TICKER_FILE);
  expect(up).toMatchObject({ code: 0 });
  const fetchTicks = async () => {
    const query = await cluster.run('query', 'ticks', '--timeout', '60');
    expect(query).toMatchObject({ code: 0 });
    return Number(query.stdout);
  };
  await eventually('the timer fires', async () => (await fetchTicks()) > 0);

  await cluster.kill((await cluster.leader()).name);
  // The query is linearizable, so it counts every tick of the old leader that will ever be applied.
  const ticks = await fetchTicks();
  await eventually('the timer fires on the new leader', async () => (await fetchTicks()) > ticks);
});
