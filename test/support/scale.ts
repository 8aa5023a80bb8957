import { randomInt } from 'node:crypto';

/** Set by `npm run test:long`, which runs every round and seed. An ordinary run has to stay short, and runs a part. */
const IS_LONG = process.env.LONG === '1';

/**
 * The seed of a randomized test. An ordinary run always uses the same one, so that its result depends on the commit
 * alone. The long run draws a new one, to reach cases that no run has tried.
 */
export const SEED = Number.parseInt(process.env.SEED ?? String(IS_LONG ? randomInt(2 ** 31) : 1), 10);
if (!/^\d+(,\d+)*$/.test(process.env.SEED ?? '1'))
  throw new Error(`SEED must be an integer, not "${process.env.SEED}".`);

/** How many rounds, seeds or milliseconds: some in an ordinary run, and all of them in the long one. */
export function scaled(some: number, all: number): number {
  return IS_LONG ? all : some;
}

/** The seeds that `SEED=1,7` asks for, or else as many as this run takes, from 1 on. */
export function seeds(some: number, all: number): readonly number[] {
  const wanted = process.env.SEED;
  if (wanted !== undefined) return wanted.split(',').map(Number);
  return Array.from({ length: scaled(some, all) }, (_, i) => i + 1);
}
