const INITIAL_ROWS = 1024;
const LOAD_FACTOR_MAX = 0.75;

/** A row holds the hash of a key, which is 0 if the row is free, and two numbers. */
const ROW_LENGTH = 3;

/**
 * Stores two numbers for each key in 32 to 64 bytes, a fraction of what a `Map` takes. It keeps only a 53-bit hash of
 * the key: among a million keys, the chance that a given key shares its row is 1 in 9 billion.
 */
export class KeyTable {
  #cells = new Float64Array(INITIAL_ROWS * ROW_LENGTH);
  #rowCount = 0;

  /** Returns a view of the key's two numbers, which start as 0. It is valid until the next key is added. */
  getRow(key: string): Float64Array {
    if (this.#rowCount * ROW_LENGTH > this.#cells.length * LOAD_FACTOR_MAX) this.#grow();
    const hash = hashKey(key);
    const start = this.#findRow(hash);
    if (this.#cells[start] === 0) this.#rowCount++;
    this.#cells[start] = hash;
    return this.#cells.subarray(start + 1, start + ROW_LENGTH);
  }

  #findRow(hash: number): number {
    const cells = this.#cells;
    let start = ((hash >>> 0) % (cells.length / ROW_LENGTH)) * ROW_LENGTH;
    while (cells[start] !== 0 && cells[start] !== hash) start = (start + ROW_LENGTH) % cells.length;
    return start;
  }

  #grow(): void {
    const old = this.#cells;
    this.#cells = new Float64Array(2 * old.length);
    for (let start = 0; start < old.length; start += ROW_LENGTH)
      if (old[start] !== 0) this.#cells.set(old.subarray(start, start + ROW_LENGTH), this.#findRow(old[start] ?? 0));
  }
}

/** Computes a positive 53-bit hash from two multiplicative hashes. It is fast, but not cryptographic. */
export function hashKey(key: string): number {
  let [low, high] = [0x411c9dc5, 0x27d4eb2f];
  for (let i = 0; i < key.length; i++) {
    low = Math.imul(low ^ key.charCodeAt(i), 0x9e3779b1);
    low ^= low >>> 15;
    high = Math.imul(high ^ key.charCodeAt(i), 0x85ebca6b);
    high ^= high >>> 13;
  }
  return (high >>> 11) * 2 ** 32 + (low >>> 0) || 1;
}
