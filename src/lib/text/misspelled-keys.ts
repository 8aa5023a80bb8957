import { distance as editDistance } from 'fastest-levenshtein';

/** Returns a warning for each key that nearly matches a known one. Programs may keep other keys in the same object. */
export function listMisspelledKeys(object: object, knownKeys: readonly string[], owner: string): string[] {
  return Object.keys(object).flatMap((key) => {
    const suggestion = knownKeys.includes(key) ? undefined : suggestKey(key, object, knownKeys);
    return suggestion === undefined ? [] : `${owner} ignores the key ${JSON.stringify(key)}. ${suggestion}`;
  });
}

/** Returns a question if `key`, an unknown key of `object`, nearly matches a known one. */
export function suggestKey(key: string, object: object, knownKeys: readonly string[]): string | undefined {
  const meant = findMeantKey(key, object, knownKeys);
  return meant && `Did you mean "${meant}"?`;
}

function findMeantKey(key: string, object: object, knownKeys: readonly string[]): string | undefined {
  return (
    knownKeys.find((known) =>
      [known, toSingular(known), known.replace(/Ms$/, '')].map(normalize).includes(normalize(key)),
    ) ??
    // Next to `state`, a key such as `stats` is not a typo.
    knownKeys.find((known) => !(known in object) && isTypo(normalize(key), normalize(known)))
  );
}

const normalize = (key: string) =>
  key
    .toLowerCase()
    .replace(/[-_]/g, '')
    .replace(/ations?$/, 'ate');
const toSingular = (key: string) => key.replace(/ies$/, 'y').replace(/s$/, '');
const sortLetters = (key: string) => [...key].sort().join('');

/** Short keys allow fewer edits, which would turn them into other words: `id` into `pid`, or `name` into `game`. */
function isTypo(key: string, known: string): boolean {
  const distance = editDistance(key, known);
  if (distance === 1) return known.length > 4 || (known.length === 4 && key[0] === known[0]);
  return distance === 2 && (known.length > 9 || (known.length > 2 && sortLetters(key) === sortLetters(known)));
}
