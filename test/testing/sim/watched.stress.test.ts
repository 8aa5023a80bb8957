import { expect, it } from 'vitest';
import { simulate } from '../../../src/testing/sim/simulation.ts';

it('a simulation that is watched runs as without', async () => {
  const options = { seed: 3, nodes: 3, durationMs: 3_000 };
  let seen = 0;

  const watched = await simulate({
    ...options,
    watch: ({ cluster }) => {
      for (const { server } of cluster.nodes) if (server?.isRunning === true) seen += server.stats().events.length;
    },
  });

  expect(seen).toBeGreaterThan(0);
  expect(watched.hash).toBe((await simulate(options)).hash);
});
