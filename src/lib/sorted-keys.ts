/** `add` splits a chunk that has more keys than this, so that no sort takes long, and no search of `remove`. */
const CHUNK_KEYS_MAX = 128;

/** Number of keys sampled to estimate the median at which a chunk is split. */
const MEDIAN_SAMPLE_SIZE = 15;

interface Chunk {
  /** Keys in this chunk are at least this; keys in earlier chunks are smaller. Ignored for the first chunk. */
  readonly lowerBound: string;
  /** The chunk's keys, not necessarily sorted. */
  readonly keys: string[];
}

/**
 * A set of keys that can be iterated in UTF-16 code unit order, starting at any key. It sorts lazily, because stores
 * are written far more often than listed: a new key is only appended to its chunk. A listing then sorts just the
 * chunks that it needs.
 */
export class SortedKeys {
  /** The chunks in key order. None is empty. */
  readonly #chunks: Chunk[] = [];

  /** Adds a key, which must not already be in the set. */
  add(key: string): void {
    const chunkIndex = this.#findChunkIndex(key);
    const chunk = this.#chunks[chunkIndex];
    if (chunk === undefined) this.#chunks.push({ lowerBound: key, keys: [key] });
    else if (chunk.keys.push(key) > CHUNK_KEYS_MAX) this.#chunks.splice(chunkIndex, 1, ...splitChunk(chunk));
  }

  remove(key: string): void {
    const chunkIndex = this.#findChunkIndex(key);
    const keys = this.#chunks[chunkIndex]?.keys ?? [];
    const position = keys.indexOf(key);
    if (position === -1) return;
    keys.splice(position, 1);
    if (keys.length === 0) this.#chunks.splice(chunkIndex, 1);
  }

  /** Iterates in order over the keys from `startKey` on. The set must not change during the iteration. */
  *iterateFrom(startKey: string): Generator<string> {
    for (let nextLowerBound: string | undefined = startKey; nextLowerBound !== undefined;) {
      const chunkIndex = this.#findChunkIndex(nextLowerBound);
      for (const key of this.#chunks[chunkIndex]?.keys.sort() ?? []) if (key >= startKey) yield key;
      nextLowerBound = this.#chunks[chunkIndex + 1]?.lowerBound;
    }
  }

  /** Counts the keys above `after` that start with `prefix`, as `after` must. It reads only the two outer chunks. */
  countAfter(after: string, prefix: string): number {
    const first = this.#findChunkIndex(after);
    let count = 0;
    for (let i = first, isLast = false; !isLast; i++) {
      const keys = this.#chunks[i]?.keys ?? [];
      isLast = this.#chunks[i + 1]?.lowerBound.startsWith(prefix) !== true;
      count += (i === first || isLast ? keys.filter((key) => key > after && key.startsWith(prefix)) : keys).length;
    }
    return count;
  }

  #findChunkIndex(key: string): number {
    let low = 1;
    let high = this.#chunks.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((this.#chunks[middle]?.lowerBound ?? '') <= key) low = middle + 1;
      else high = middle;
    }
    return low - 1;
  }
}

/** Splits a chunk at its approximate median. */
function splitChunk({ lowerBound, keys }: Chunk): [Chunk, Chunk] {
  const sample = Array.from(
    { length: MEDIAN_SAMPLE_SIZE },
    (_, i) => keys[Math.floor((i * keys.length) / MEDIAN_SAMPLE_SIZE)] ?? '',
  );
  const median = sample.sort()[MEDIAN_SAMPLE_SIZE >> 1] ?? '';
  const lower: Chunk = { lowerBound, keys: [] };
  const upper: Chunk = { lowerBound: median, keys: [] };
  for (const key of keys) (key < median ? lower : upper).keys.push(key);
  return [lower, upper];
}

export function measureCommonPrefix(a: string, b: string): number {
  let length = 0;
  while (length < a.length && a.charCodeAt(length) === b.charCodeAt(length)) length++;
  return length;
}
