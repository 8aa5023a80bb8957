import { expect, it } from 'vitest';
import { Counters } from '../../support/counters.ts';
import { RealCluster } from '../../support/real-cluster.ts';
import { scaled } from '../../support/scale.ts';

const CLIENTS = 4;
const NODES = scaled(3, 5);

/** How often the leader is killed, and the writes acknowledged before each time. */
const ROUNDS = scaled(3, 20);
const WRITES = 100;

/** A third of the kills find no command that is replicated but unanswered, so it may take more rounds to find one. */
const EXTRA_ROUNDS_MAX = 15;

it('a cluster loses no write and applies none twice while its leader is killed again and again', async () => {
  const cluster = await RealCluster.start(NODES);
  const counters = Counters.start(
    cluster,
    CLIENTS,
    cluster.nodes.map(({ url }) => url),
  );
  for (let round = 0; round < ROUNDS + EXTRA_ROUNDS_MAX; round++) {
    await counters.more(WRITES);
    if (round >= ROUNDS && (await counters.copies()).repeated > 0) break;
    const leader = await cluster.leader();
    await cluster.kill(leader);
    await counters.more(1);
    cluster.restart(leader);
  }
  await counters.stop();
  await cluster.settle();

  expect(await counters.total()).toBe(counters.acknowledged);
  const { commands, repeated } = await counters.copies();
  expect(commands).toBe(counters.acknowledged);
  // Requests that died with a leader were sent again.
  expect(repeated).toBeGreaterThan(0);
  await cluster.expectEqualLogs();
});
