/** Formats a count with its noun: `1 key`, `2 keys`. */
export function pluralize(count: number | bigint, singular: string, plural = `${singular}s`): string {
  return `${count} ${pluralizeNoun(count, singular, plural)}`;
}

/** Returns only the noun, for a count that is formatted separately. */
export function pluralizeNoun(count: number | bigint, singular: string, plural = `${singular}s`): string {
  return Number(count) === 1 ? singular : plural;
}

/** Joins names for a sentence: `node1, node2 and node3`. */
export function joinWithAnd(names: readonly string[]): string {
  return names.length < 2 ? (names[0] ?? '') : `${names.slice(0, -1).join(', ')} and ${names.at(-1)}`;
}
