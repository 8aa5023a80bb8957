/** A count and its noun: `1 entry`, `2 entries`. By default, the plural adds an s. */
export function counted(count: number | bigint, one: string, many = `${one}s`): string {
  return `${count} ${nounFor(count, one, many)}`;
}

/** The noun for a count that is formatted separately. */
export function nounFor(count: number | bigint, one: string, many = `${one}s`): string {
  return Number(count) === 1 ? one : many;
}
