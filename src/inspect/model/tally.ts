import { STATS_GROUPS_MAX } from '../../lib/limits.ts';

/** The number of entries in a group, and their total size. */
export interface Tally {
  readonly entries: number;
  readonly bytes: number;
}

export type Tallies<Key> = Map<Key, { entries: number; bytes: number }>;

export function addToTally<Key>(tallies: Tallies<Key>, key: Key, entryBytes: number): void {
  const tally = tallies.get(key);
  if (tally === undefined) tallies.set(key, { entries: 1, bytes: entryBytes });
  else {
    tally.entries++;
    tally.bytes += entryBytes;
  }
}

export interface PrefixOptions {
  /** The characters that can end a prefix. Default: `/:`. */
  readonly separators?: string | undefined;
  /** The number of separators in a prefix. Default: 1. */
  readonly depth?: number | undefined;
}

/** Counts an entry under `group`, or under null if there are already `STATS_GROUPS_MAX` other groups. */
export function addToBoundedTally(tallies: Tallies<string | null>, group: string, entryBytes: number): void {
  addToTally(tallies, tallies.has(group) || tallies.size < STATS_GROUPS_MAX ? group : null, entryBytes);
}

/** Lists the largest group first. The overflow group of `addToBoundedTally`, whose name is null, comes last. */
export function listGroupsBySize<Name>(tallies: Tallies<Name>): readonly (Tally & { readonly name: Name })[] {
  return Array.from(tallies, ([name, tally]) => ({ name, ...tally })).sort(
    (a, b) => Number(a.name === null) - Number(b.name === null) || b.bytes - a.bytes || b.entries - a.entries,
  );
}

/** Returns the prefix of a key, including the last separator; empty if the key has too few separators. */
export function getKeyPrefix(key: string, { separators = '/:', depth = 1 }: PrefixOptions = {}): string {
  let separatorsLeft = depth;
  for (let position = 0; position < key.length; position++) {
    if (separators.includes(key.charAt(position))) separatorsLeft--;
    if (separatorsLeft === 0) return key.slice(0, position + 1);
  }
  return '';
}
