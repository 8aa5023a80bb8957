import { it, onTestFinished } from 'vitest';
import { testStore } from '../../src/index.ts';
import { seeds } from '../support/scale.ts';
import { HOUR_MS, runStoreTrial, type TrialTarget } from '../support/store-trial.ts';

it.each(seeds(3, 100))('testStore answers random calls as the manual says, with seed %i', async (seed) => {
  const store = testStore();
  onTestFinished(() => store.close());
  const passTime: TrialTarget['passTime'] = (rules, dice) => {
    const untilNextMs = Math.min(...rules.items.values().map(({ expiresAtMs = Infinity }) => expiresAtMs)) - store.now;
    const stepMs = Math.min(Math.max(untilNextMs, 1), 9 * HOUR_MS);
    store.advance(dice.chance(0.7) ? 0 : dice.pick([1, stepMs - 1, stepMs, HOUR_MS]));
    rules.nowMs = store.now;
    rules.expire(store.now);
  };
  await runStoreTrial({ store, startMs: store.now, precisionMs: 1, passTime }, seed, 500);
});
