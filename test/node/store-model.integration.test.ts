import { setTimeout } from 'node:timers/promises';
import { it } from 'vitest';
import { createClient, startNode } from '../../src/index.ts';
import { seeds } from '../support/scale.ts';
import { HOUR_MS, runStoreTrial, type TrialTarget } from '../support/store-trial.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';

/** Waits until a TTL of 1 ms has passed. Other deadlines are hours away, so the time of the rules can stand still. */
const passTime: TrialTarget['passTime'] = async (rules) => {
  const throughMs = rules.nowMs + 1;
  if (!rules.items.values().some(({ expiresAtMs = Infinity }) => expiresAtMs <= throughMs)) return;
  for (const passedMs = Date.now() + 2; Date.now() <= passedMs;) await setTimeout(1);
  rules.expire(throughMs);
};

it.each(seeds(1, 20))('a node answers random calls as the manual says, with seed %i', async (seed) => {
  await using node = await startNode({ dataDir: temporaryDirectory(), listen: '127.0.0.1:0' });
  await node.ready({ timeoutMs: 60_000 });
  using store = createClient({ servers: node.url, timeoutMs: 60_000 });
  const command = store.command.bind(store);
  await runStoreTrial({ store, command, startMs: Date.now(), precisionMs: HOUR_MS, passTime }, seed, 200);
});
