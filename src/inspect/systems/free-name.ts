/** Returns the first of `name`, `name2`, `name3` … that is not in `taken`. */
export function findUnusedName(name: string, taken: readonly string[]): string {
  let candidate = name;
  for (let suffix = 2; taken.includes(candidate); suffix++) candidate = `${name}${suffix}`;
  return candidate;
}
