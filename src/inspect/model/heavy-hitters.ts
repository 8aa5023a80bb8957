import type { Tally } from './tally.ts';

interface Counter {
  entries: number;
  bytes: number;
  /** The Misra-Gries counter: `bytes` minus what evictions have subtracted. */
  weight: number;
  firstValueBytes?: number;
  lastValueBytes?: number;
}

export interface HeavyHitter extends Tally {
  readonly name: string;
  /** The sizes of the first and the last value written under this name; undefined if there was none. */
  readonly firstValueBytes?: number;
  readonly lastValueBytes?: number;
}

/**
 * Finds the names (such as keys) that account for the most bytes, in bounded memory, with the algorithm of Misra and
 * Gries (1982). If there are too many names, the median weight is subtracted from all counters, and those that reach
 * 0 are evicted. Counts are exact until the first eviction, and lower bounds after it.
 */
export class HeavyHitters {
  readonly #namesMax: number;
  #counters = new Map<string, Counter>();
  #undercountBytesMax = 0;

  constructor(namesMax: number) {
    this.#namesMax = namesMax;
  }

  /** The maximum number of bytes by which any name is undercounted. 0 means that all counts are exact. */
  get undercountBytesMax(): number {
    return this.#undercountBytesMax;
  }

  add(name: string, bytes: number, valueBytes?: number): void {
    let counter = this.#counters.get(name);
    if (counter === undefined) {
      if (this.#counters.size >= this.#namesMax) this.#evictLighterHalf();
      counter = { entries: 0, bytes: 0, weight: 0 };
      this.#counters.set(name, counter);
    }
    counter.entries++;
    counter.bytes += bytes;
    counter.weight += bytes;
    if (valueBytes === undefined) return;
    counter.firstValueBytes ??= valueBytes;
    counter.lastValueBytes = valueBytes;
  }

  listHeaviestFirst(): readonly HeavyHitter[] {
    return [...this.#counters]
      .map(([name, { weight: _, ...counter }]) => ({ name, ...counter }))
      .sort((a, b) => b.bytes - a.bytes || b.entries - a.entries);
  }

  #evictLighterHalf(): void {
    const sortedWeights = new Float64Array([...this.#counters.values()].map(({ weight }) => weight)).sort();
    const median = sortedWeights[Math.floor(sortedWeights.length / 2)] ?? 0;
    this.#undercountBytesMax += median;
    // A new map is faster than deleting most entries of the old one.
    const kept = new Map<string, Counter>();
    for (const [name, counter] of this.#counters) {
      counter.weight -= median;
      if (counter.weight > 0) kept.set(name, counter);
    }
    this.#counters = kept;
  }
}
