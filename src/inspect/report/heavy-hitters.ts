import type { Tally } from './tally.ts';

interface Hitter {
  entries: number;
  bytes: number;
  /** Only the bytes that were not subtracted. */
  credit: number;
  firstValueBytes?: number;
  lastValueBytes?: number;
}

export interface HeavyHitter extends Tally {
  readonly name: string;
  /** The length of the first and of the last value; undefined if there was none. */
  readonly firstValueBytes?: number;
  readonly lastValueBytes?: number;
}

/**
 * Finds the names with the most bytes in bounded memory, as Misra and Gries (1982) do: if there are too many names, the
 * lighter half is forgotten, and as much is subtracted from the others. All counts are exact until then, and later lower
 * bounds.
 */
export class HeavyHitters {
  readonly #namesMax: number;
  readonly #found = new Map<string, Hitter>();
  #missedMax = 0;

  constructor(namesMax: number) {
    this.#namesMax = namesMax;
  }

  /** No name has more bytes than this that are not counted. 0: all counts are exact. */
  get missedMax(): number {
    return this.#missedMax;
  }

  add(name: string, bytes: number, valueBytes?: number): void {
    let hitter = this.#found.get(name);
    if (hitter === undefined) {
      if (this.#found.size >= this.#namesMax) this.#forgetHalf();
      hitter = { entries: 0, bytes: 0, credit: 0 };
      this.#found.set(name, hitter);
    }
    hitter.entries++;
    hitter.bytes += bytes;
    hitter.credit += bytes;
    if (valueBytes === undefined) return;
    hitter.firstValueBytes ??= valueBytes;
    hitter.lastValueBytes = valueBytes;
  }

  /** The heaviest first. */
  all(): readonly HeavyHitter[] {
    return [...this.#found]
      .map(([name, { credit: _, ...hitter }]) => ({ name, ...hitter }))
      .sort((a, b) => b.bytes - a.bytes || b.entries - a.entries);
  }

  #forgetHalf(): void {
    const credits = Float64Array.from(this.#found.values(), ({ credit }) => credit).sort();
    const median = credits[Math.floor(credits.length / 2)] ?? 0;
    this.#missedMax += median;
    for (const [name, hitter] of this.#found) {
      hitter.credit -= median;
      if (hitter.credit <= 0) this.#found.delete(name);
    }
  }
}
