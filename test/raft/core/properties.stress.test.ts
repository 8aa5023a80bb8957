import { describe, expect, it } from 'vitest';
import { scaled, seeds } from '../../support/scale.ts';
import { walk } from './walk.ts';

const STEPS = 600;
const BATCH = 50;
const WALKS = scaled(50, 20_000);
const SEED = process.env.SEED;

/** Walks once; a failure names its seed, and the one command that shows it again. */
function walkOrExplain(seed: number): ReturnType<typeof walk> {
  try {
    return walk(seed, STEPS);
  } catch (error) {
    const again = `SEED=${seed} npx vitest run test/raft/core/properties.stress.test.ts`;
    throw new Error(`Seed ${seed}: ${error instanceof Error ? error.message : error}\nAgain: ${again}`, {
      cause: error,
    });
  }
}

function transcriptOf(seed: number): string {
  const lines: string[] = [];
  walk(seed, STEPS, (line) => lines.push(line));
  return lines.join('\n');
}

it.each(seeds(0, 0))('a random walk over a cluster keeps every property with seed %i', (seed) => {
  walkOrExplain(seed);
});

describe.skipIf(SEED !== undefined)('random walks over a cluster with every fault that a sandbox knows', () => {
  for (let first = 1; first <= WALKS; first += BATCH) {
    const last = Math.min(first + BATCH - 1, WALKS);
    it(`keep every property of the paper's figure 3 with seeds ${first} to ${last}`, () => {
      const walks = Array.from({ length: last - first + 1 }, (_, i) => walkOrExplain(first + i));
      const total = (what: keyof ReturnType<typeof walk>) => walks.reduce((sum, seen) => sum + seen[what], 0);
      // A batch of walks on which nothing happens would prove nothing.
      expect(total('leaders')).toBeGreaterThan(walks.length);
      expect(total('acknowledged')).toBeGreaterThan(walks.length);
      expect(total('reads')).toBeGreaterThan(walks.length / 2);
      expect(total('truncations')).toBeGreaterThan(0);
      expect(total('changes')).toBeGreaterThan(walks.length / 4);
      expect(total('transfers')).toBeGreaterThan(0);
      expect(total('installs')).toBeGreaterThan(0);
    });
  }

  it('give the same transcript twice with the same seed, and another with another', () => {
    expect(transcriptOf(7)).toBe(transcriptOf(7));
    expect(transcriptOf(7)).not.toBe(transcriptOf(8));
  });
});
