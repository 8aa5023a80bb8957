import { describe, expect, it } from 'vitest';
import { simulate } from '../../../src/testing/sim/simulation.ts';

describe('production nodes under random faults', () => {
  it.each([1, 2, 3])('keep their promises: raft simulate --seeds %i --nodes 3 --duration 5', async (seed) => {
    const { violation, answered, plan } = await simulate({ seed, nodes: 3, durationMs: 5_000 });

    expect(violation).toBeUndefined();
    expect(answered).toBeGreaterThan(0);
    expect(plan.length).toBeGreaterThan(0);
  });
});
