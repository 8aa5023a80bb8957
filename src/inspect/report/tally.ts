/** The number of items in a group, and their bytes. */
export interface Tally {
  readonly entries: number;
  readonly bytes: number;
}

export type Tallies<Key> = Map<Key, { entries: number; bytes: number }>;

export function count<Key>(tallies: Tallies<Key>, key: Key, moreBytes: number): void {
  const tally = tallies.get(key);
  if (tally === undefined) tallies.set(key, { entries: 1, bytes: moreBytes });
  else {
    tally.entries++;
    tally.bytes += moreBytes;
  }
}

/** Where the prefix of a key ends. */
export interface PrefixOptions {
  /** The characters that can end it. Default: `/:`. */
  readonly separators?: string | undefined;
  /** The number of them that it has. Default: 1. */
  readonly depth?: number | undefined;
}

/** Counts by a prefix. Null stands for all prefixes beyond `groupsMax`. */
export function countPrefix(
  tallies: Tallies<string | null>,
  prefix: string,
  moreBytes: number,
  groupsMax: number,
): void {
  count(tallies, tallies.has(prefix) || tallies.size < groupsMax ? prefix : null, moreBytes);
}

/** The largest first, and the group of all others last. */
export function byBytes<Key>(tallies: ReadonlyMap<Key, Tally>): readonly (readonly [Key, Tally])[] {
  return [...tallies].sort(
    ([a, one], [b, other]) =>
      Number(a === null) - Number(b === null) || other.bytes - one.bytes || other.entries - one.entries,
  );
}

/** Empty if the key has too few separators. */
export function prefixOf(key: string, { separators = '/:', depth = 1 }: PrefixOptions = {}): string {
  let left = depth;
  for (let at = 0; at < key.length; at++) {
    if (separators.includes(key.charAt(at))) left--;
    if (left === 0) return key.slice(0, at + 1);
  }
  return '';
}
