import { describe, expect, it } from 'vitest';
import { scaled, seeds } from '../../support/scale.ts';
import { type WalkResult, walk } from './walk.ts';
import { FAULTS, FEATURES, namePair, SITUATIONS } from './walk-coverage.ts';

const STEPS = 600;
const BATCH = 1_000;
const WALKS = scaled(1_000, 20_000);
/** In each batch, any two faults or features must meet in so many walks. */
const MEETINGS_MIN = 5;
/** In each batch, so many walks must reach each situation. */
const VISITS_MIN = 50;
const SEED = process.env.SEED;

/** Walks once; a failure names its seed, and the one command that shows it again. */
function walkOrExplain(seed: number): WalkResult {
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
    it(`keep every rule, and let any two faults or features meet, with seeds ${first} to ${last}`, () => {
      const walks = Array.from({ length: last - first + 1 }, (_, i) => walkOrExplain(first + i));
      const total = (what: keyof WalkResult['seen']) => walks.reduce((sum, { seen }) => sum + seen[what], 0);
      // A batch of walks on which nothing happens would prove nothing.
      expect(total('leaders')).toBeGreaterThan(walks.length);
      expect(total('acknowledged')).toBeGreaterThan(walks.length);
      expect(total('changes')).toBeGreaterThan(walks.length);
      expect(total('transfers')).toBeGreaterThan(walks.length);
      const topics = [...FAULTS, ...FEATURES];
      const allPairs = topics.flatMap((a, i) => topics.slice(i + 1).map((b) => namePair(a, b)));
      const countMeetings = (pair: string) => walks.filter(({ pairs }) => pairs.has(pair)).length;
      expect(allPairs.filter((pair) => countMeetings(pair) < MEETINGS_MIN)).toEqual([]);
      for (const situation of SITUATIONS) {
        const visits = walks.filter(({ situations }) => situations.has(situation)).length;
        expect(visits, situation).toBeGreaterThanOrEqual(VISITS_MIN);
      }
    }, 600_000);
  }

  it('give the same transcript twice with the same seed, and another with another', () => {
    expect(transcriptOf(7)).toBe(transcriptOf(7));
    expect(transcriptOf(7)).not.toBe(transcriptOf(8));
  });
});
