import { requirePresent } from './assert.ts';

/**
 * A small seeded random number generator (sfc32) whose state is plain data: the algorithm's four 32-bit words. The
 * Raft core and the simulator take all randomness from it, so a seed reproduces a run.
 */
export interface Prng {
  a: number;
  b: number;
  c: number;
  counter: number;
}

const WARM_UP_ROUNDS = 12;

/** Creates a generator. The same seed, a number or a string such as a 64-bit id, gives the same sequence. */
export function createPrng(seed: number | string): Prng {
  // Reduce the seed to 32 bits with FNV-1a.
  let hash = 2166136261;
  for (const character of String(seed)) {
    hash = Math.imul(hash ^ (character.codePointAt(0) ?? 0), 16777619);
  }
  const prng = { a: hash | 0, b: 0x9e3779b9 | 0, c: 0x243f6a88 | 0, counter: 1 };
  for (let i = 0; i < WARM_UP_ROUNDS; i++) nextUint32(prng);
  return prng;
}

/** Returns a random integer from 0 to 2^32-1. */
export function nextUint32(prng: Prng): number {
  const sum = (((prng.a + prng.b) | 0) + prng.counter) | 0;
  prng.counter = (prng.counter + 1) | 0;
  prng.a = prng.b ^ (prng.b >>> 9);
  prng.b = (prng.c + (prng.c << 3)) | 0;
  prng.c = (((prng.c << 21) | (prng.c >>> 11)) + sum) | 0;
  return sum >>> 0;
}

/** Returns a random integer from `min` to `max`, inclusive. */
export function nextInteger(prng: Prng, min: number, max: number): number {
  return min + Math.floor((nextUint32(prng) / 0x1_0000_0000) * (max - min + 1));
}

/** Returns true with the given probability (0 to 1). */
export function nextChance(prng: Prng, probability: number): boolean {
  return nextUint32(prng) / 0x1_0000_0000 < probability;
}

/** Returns a random element of `choices`, which must not be empty. */
export function pickRandom<T>(prng: Prng, choices: readonly T[]): T {
  return requirePresent(choices[nextInteger(prng, 0, choices.length - 1)], 'a choice');
}
