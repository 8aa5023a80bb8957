/** Computes the value of each key once. With content as the key, equal values become the same object. */
export class Memo<K, V> extends Map<K, V> {
  once(key: K, compute: () => V): V {
    let value = this.get(key);
    if (value === undefined) {
      value = compute();
      this.set(key, value);
    }
    return value;
  }
}

/** A hash set of integer tuples, in insertion order. A `Set` holds only 2^24 keys, and would fill the heap. */
export class Tuples {
  size = 0;
  readonly #width: number;
  readonly #values: Int32Array;
  /** Positions plus one; 0 is a free slot. */
  readonly #slots: Int32Array;

  constructor(width: number, sizeMax: number) {
    this.#width = width;
    this.#values = new Int32Array(width * sizeMax);
    this.#slots = new Int32Array(2 * sizeMax);
  }

  at(position: number, column: number): number {
    return this.#values[position * this.#width + column] ?? 0;
  }

  /** Returns whether the tuple is new. */
  add(tuple: readonly number[]): boolean {
    const hash = tuple.reduce((sum, value) => Math.imul(sum ^ (sum >>> 15) ^ value, 0x9e3779b1), 1);
    let slot = (hash >>> 1) % this.#slots.length;
    for (; this.#slots[slot] !== 0; slot = (slot + 1) % this.#slots.length) {
      const position = (this.#slots[slot] ?? 0) - 1;
      if (tuple.every((value, column) => value === this.at(position, column))) return false;
    }
    if (2 * this.size === this.#slots.length) throw new Error(`There are more than ${this.size} states`);
    this.#values.set(tuple, this.size * this.#width);
    this.#slots[slot] = ++this.size;
    return true;
  }
}
