import { describe, expect, it } from 'vitest';
import { simulate } from '../../../src/testing/sim/simulation.ts';

describe('production nodes under random faults', () => {
  it.each([1, 2, 3])('keep their promises: raft simulate --seeds %i --nodes 3 --duration 10', async (seed) => {
    const { violation, answered, plan } = await simulate({ seed, nodes: 3, durationMs: 10_000 });

    expect(violation).toBeUndefined();
    expect(answered).toBeGreaterThan(0);
    expect(plan.length).toBeGreaterThan(0);
  });

  it('do the same again with the same seed, and something else with another one', async () => {
    const options = { seed: 7, nodes: 3, durationMs: 5_000 };
    const [first, second, other] = [
      await simulate(options),
      await simulate(options),
      await simulate({ ...options, seed: 8 }),
    ];

    expect(second.transcript).toEqual(first.transcript);
    expect(second.hash).toBe(first.hash);
    expect(other.hash).not.toBe(first.hash);
  });
});
