/** Formats a count with its noun: `1 key`, `2 keys`. */
export function pluralize(count: number | bigint, singular: string, plural = `${singular}s`): string {
  return `${count} ${pluralizeNoun(count, singular, plural)}`;
}

/** Returns only the noun, for a count that is formatted separately. */
export function pluralizeNoun(count: number | bigint, singular: string, plural = `${singular}s`): string {
  return Number(count) === 1 ? singular : plural;
}
