// A spread or a copy through JSON turns a `Map` or `Set` into `{}`, and still compiles. Only the fields that `state()`
// has are checked, so the cost does not grow with the data.

import { isDeepStrictEqual, types } from 'node:util';
import { isBytes } from '../../lib/bytes.ts';
import { isObjectOrArray, isRecord } from '../../lib/json.ts';
import type { UntypedDefinition } from './definition.ts';

export const COPY_ADVICE = 'Copy it with new Map(), new Set() or structuredClone(), not with { ...spread } or JSON.';

/** Returns a check that throws if the result of `migrate` has lost entries. Call it first: `migrate` may change `old`. */
export function prepareLossCheck(old: unknown, definition: UntypedDefinition): (result: unknown) => void {
  const shapes = [definition.state(), definition.previous?.state()];
  const readFields = (state: unknown) => new Map(shapes.flatMap((shape) => [...findFields(shape, state)]));
  const collections = [...readFields(old)].filter(([, { value }]) => isCollection(value));
  const before = new Map(collections.map(([path, { value }]) => [path, summarize(value)]));
  return (result) => {
    for (const path of listFlattenedPaths(shapes[0], result)) {
      const after = new Map([...readFields(result)].map(([each, { value }]) => [each, summarize(value)]));
      const changed = [...after].filter(([each, summary]) => !isDeepStrictEqual(summary, before.get(each)));
      // A new field may be the new name of any collection that is gone.
      const sources = [...before].filter(([each]) => (before.has(path) ? each === path : !after.get(each)?.size));
      for (const [source, summary] of sources)
        if (summary.size > 0 && !changed.some(([, moved]) => isDeepStrictEqual(moved, summary)))
          throw new Error(
            `${path} is {} instead of a Map or Set, so the entries of ${source} would be lost. ${COPY_ADVICE}`,
          );
    }
  };
}

/** Lists the paths at which `initial` has a `Map` or `Set`, but `state` has `{}`. */
export function listFlattenedPaths(initial: unknown, state: unknown): string[] {
  const isFlat = (value: object) => isRecord(value) && !isCollection(value) && Object.keys(value).length === 0;
  return [...findFields(initial, state)].flatMap(([path, { shape, value }]) =>
    isCollection(shape) && isFlat(value) ? [path] : [],
  );
}

/** Finds the objects that `state` has at the paths of `initial`. */
function findFields(initial: unknown, state: unknown) {
  const fields = new Map<string, { shape: unknown; value: object }>([
    ['state', { shape: initial, value: Object(state) }],
  ]);
  const seen = new Set<unknown>();
  for (const [path, { shape, value }] of fields) {
    if (!isObjectOrArray(shape) || isBytes(shape) || seen.has(value)) continue;
    seen.add(value);
    for (const [key, itemShape] of types.isMap(shape) ? shape : Object.entries(shape)) {
      if (isObjectOrArray(key)) continue;
      const item = types.isMap(value) ? value.get(key) : Object(value)[String(key)];
      if (isObjectOrArray(item)) fields.set(`${path}.${key}`, { shape: itemShape, value: item });
    }
  }
  return fields;
}

/** The size and the first entry are enough to recognize a collection that has moved to another field. */
function summarize(value: object) {
  const entries = isCollection(value) || Array.isArray(value) || isBytes(value) ? value : Object.entries(value);
  const [first] = entries;
  return { size: 'size' in entries ? entries.size : entries.length, first };
}

const isCollection = (value: unknown) => types.isMap(value) || types.isSet(value);
