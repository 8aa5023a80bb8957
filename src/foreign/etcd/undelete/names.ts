// Matches the names in a request with keys and objects. A request can have thousands, so they are indexed.

import { formatObjectName, hasKubectlName, type ObjectKey } from './object-key.ts';

type Names = readonly string[];

interface Target {
  readonly key: string;
  readonly object: ObjectKey | undefined;
}

const indexes = new WeakMap<Names, ReturnType<typeof buildIndex>>();

const findLastSegment = (text: string) => (text.includes('/') ? text.slice(text.lastIndexOf('/')) : text);

function buildIndex(names: Names) {
  // A kind alone has no path.
  const byPath = Map.groupBy(names, (name) => (name.includes('/') ? name.slice(name.indexOf('/') + 1) : undefined));
  return { byPath, keys: new Set(names), lastSegments: new Set(names.map(findLastSegment)) };
}

function getIndex(names: Names) {
  return indexes.getOrInsertComputed(names, () => buildIndex(names));
}

export function isKeyNamed(key: string, names: Names): boolean {
  return getIndex(names).keys.has(key);
}

/** Whether a name may stand for the key, under whatever root. */
export function mayBeNamed(key: string, names: Names): boolean {
  return getIndex(names).lastSegments.has(findLastSegment(key));
}

export function listKubectlNames(object: ObjectKey | undefined, names: Names): Names {
  if (object === undefined) return [];
  const paths = [undefined, object.name, formatObjectName(object)];
  return paths.flatMap((path) => getIndex(names).byPath.get(path) ?? []).filter((name) => hasKubectlName(object, name));
}

export function listMatchingNames({ key, object }: Target, names: Names): Names {
  return [...(isKeyNamed(key, names) ? [key] : []), ...listKubectlNames(object, names)];
}

/** Whether the user asks for this very object, and not for its kind or its namespace. */
export function isNamed(target: Target, names: Names): boolean {
  return listMatchingNames(target, names).some((name) => name.includes('/'));
}
