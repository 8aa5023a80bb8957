import { findFirstPosition } from '../../lib/binary-search.ts';
import { measureCommonPrefix } from '../../lib/sorted-keys.ts';
import type { Change, ChangeSelector } from '../../raft/state-machine.ts';

const RANGES_MAX = 1_024;
const KEY_LENGTH_MAX = 256;

/** Summarizes the changes that the history has evicted. It may include keys that never changed, but omits none. */
export class EvictedKeys {
  /** Sorted and disjoint. `index` is that of the last change to a key in the range. */
  #ranges: { readonly first: string; last: string; index: number }[] = [];

  add(change: Change): void {
    // This makes a copy. A plain slice would keep the whole command in memory.
    const key = ` ${change.key.slice(0, KEY_LENGTH_MAX)}`.slice(1);
    const position = findFirstPosition(this.#ranges, ({ last }) => last >= key);
    const range = this.#ranges[position];
    if (range !== undefined && range.first <= key) range.index = change.index;
    else this.#ranges.splice(position, 0, { first: key, last: key, index: change.index });
    if (this.#ranges.length > RANGES_MAX) this.#mergeRanges();
  }

  mayInclude(from: number, selector: ChangeSelector): boolean {
    const isPrefix = selector.type === 'prefix';
    const key = (isPrefix ? selector.prefix : selector.key).slice(0, KEY_LENGTH_MAX);
    return this.#ranges.some(
      ({ first, last, index }) => index >= from && last >= key && (first <= key || (isPrefix && first.startsWith(key))),
    );
  }

  /** Merges the most similar half of the neighbors, so that the gaps between applications remain. */
  #mergeRanges(): void {
    const ranges = this.#ranges;
    const lengths = ranges.map(({ first }, i) => measureCommonPrefix(ranges[i - 1]?.last ?? '', first));
    const median = Uint16Array.from(lengths).sort()[RANGES_MAX / 2] ?? 0;
    this.#ranges = [];
    for (const [i, range] of ranges.entries()) {
      const previous = this.#ranges.at(-1);
      if (previous === undefined || (lengths[i] ?? 0) < median) this.#ranges.push(range);
      else [previous.last, previous.index] = [range.last, Math.max(previous.index, range.index)];
    }
  }
}
