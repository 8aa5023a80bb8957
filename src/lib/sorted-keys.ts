/** A chunk with more keys is divided. This takes a few milliseconds. */
const CHUNK_KEYS_MAX = 32_768;

/** A chunk with more keys is divided before it is searched or sorted. */
const SORTED_KEYS_MAX = 512;

/** A chunk is divided at the median of this many of its keys. */
const SAMPLE_KEYS = 15;

interface Chunk {
  /** No key of the chunk is less, and all keys of the chunks before it are. This does not hold for the first chunk. */
  readonly first: string;
  /** In any order. */
  readonly keys: string[];
}

/**
 * A set of keys that gives them in the order of their UTF-16 code units, from any key on. Stores are written to far more
 * often than they are listed, so a new key only joins the chunk that it belongs to. A list or a removal then sorts the part
 * that it needs, as a quicksort would that goes on in one half only.
 */
export class SortedKeys {
  /** No chunk is empty. */
  readonly #chunks: Chunk[] = [];

  /** Adds a key. It must not be in the set. */
  add(key: string): void {
    const at = this.#chunkOf(key);
    const chunk = this.#chunks[at];
    if (chunk === undefined) this.#chunks.push({ first: key, keys: [key] });
    else if (chunk.keys.push(key) > CHUNK_KEYS_MAX) this.#chunks.splice(at, 1, ...divided(chunk));
  }

  remove(key: string): void {
    const at = this.#shortChunkOf(key);
    const keys = this.#chunks[at]?.keys ?? [];
    const position = keys.indexOf(key);
    if (position === -1) return;
    keys.splice(position, 1);
    if (keys.length === 0) this.#chunks.splice(at, 1);
  }

  /** Iterates over the keys that are not less than `first`, in order. The set must not change meanwhile. */
  *from(first: string): Generator<string> {
    for (let next: string | undefined = first; next !== undefined; ) {
      const at = this.#shortChunkOf(next);
      for (const key of this.#chunks[at]?.keys.sort() ?? []) if (key >= first) yield key;
      next = this.#chunks[at + 1]?.first;
    }
  }

  /** The position of the chunk that a key belongs to. */
  #chunkOf(key: string): number {
    let low = 1;
    let high = this.#chunks.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((this.#chunks[middle]?.first ?? '') <= key) low = middle + 1;
      else high = middle;
    }
    return low - 1;
  }

  /** Like `#chunkOf`, but divides the chunk until it is short. */
  #shortChunkOf(key: string): number {
    for (;;) {
      const at = this.#chunkOf(key);
      const chunk = this.#chunks[at];
      if (chunk === undefined || chunk.keys.length <= SORTED_KEYS_MAX) return at;
      this.#chunks.splice(at, 1, ...divided(chunk));
    }
  }
}

/** Divides a chunk at about its median. */
function divided({ first, keys }: Chunk): [Chunk, Chunk] {
  const sample = Array.from(
    { length: SAMPLE_KEYS },
    (_, i) => keys[Math.floor((i * keys.length) / SAMPLE_KEYS)] ?? '',
  );
  const median = sample.sort()[SAMPLE_KEYS >> 1] ?? '';
  const less: Chunk = { first, keys: [] };
  const rest: Chunk = { first: median, keys: [] };
  for (const key of keys) (key < median ? less : rest).keys.push(key);
  return [less, rest];
}
