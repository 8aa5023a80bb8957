import { requirePresent } from '../../lib/assert.ts';
import { isObjectOrArray } from '../../lib/json.ts';
import { type Cursor, END, formatPath, openObject } from '../../machines/defined/state-tokens.ts';
import { classifyObject } from '../../machines/defined/value-json.ts';

/**
 * Returns the path of the first difference between two storable values, such as `state.jobs.get(7).owner`. Order
 * counts, but identity does not: a restored state has copies of the constants that the original shared. `onShared`
 * gets the outermost objects that are part of both values.
 */
export function findDifference(
  rootName: string,
  left: unknown,
  right: unknown,
  onShared?: (object: object, getPath: () => string) => void,
): string | undefined {
  const lefts: Cursor[] = [];
  const rights: Cursor[] = [];
  openObject([left], 'array', lefts);
  openObject([right], 'array', rights);
  const compared = new Map<object, Set<object>>();
  const canMatch = (a: unknown, b: unknown): boolean => {
    if (!isObjectOrArray(a) || !isObjectOrArray(b)) return Object.is(a, b);
    if (a === b) {
      onShared?.(a, () => formatPath(rootName, lefts));
      return true;
    }
    const partners = compared.get(a) ?? new Set();
    if (partners.has(b)) return true;
    compared.set(a, partners.add(b));
    const [kind, depth] = [classifyObject(a), lefts.length];
    if (kind !== classifyObject(b)) return false;
    // The token of a date or of bytes is its content. A container is opened instead, and its items come next.
    return String(openObject(a, kind, lefts)) === String(openObject(b, kind, rights)) || lefts.length > depth;
  };
  while (lefts.length > 0) {
    const [a, b] = [readNext(lefts), readNext(rights)];
    if (!canMatch(a, b)) return formatItemPath(rootName, a === END ? rights : lefts);
  }
  return undefined;
}

/** Closes the innermost container at its end. */
function readNext(stack: Cursor[]): unknown {
  const next = requirePresent(stack.at(-1), 'an open container').readNext();
  if (next === END) stack.pop();
  return next;
}

/** Moves from a key to its value first, so that the path shows the key's name instead of its position. */
function formatItemPath(rootName: string, stack: readonly Cursor[]): string {
  const cursor = requirePresent(stack.at(-1), 'an open container');
  if (!['array', 'set'].includes(classifyObject(cursor.container)) && cursor.position % 2 === 0) cursor.position++;
  return formatPath(rootName, stack);
}
