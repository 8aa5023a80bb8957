/** The keys in JSON documents and the types of their values: `nodes[].id` has `string`. A document itself is at ``. */
export type JsonShape = Readonly<Record<string, readonly string[]>>;

/** The shape of a text that is one document, or has one per line. */
export function shapeOf(text: string): JsonShape {
  const types = new Map<string, Set<string>>();
  const visit = (value: unknown, path: string): void => {
    const type = value === null ? 'null' : Array.isArray(value) ? 'array' : typeof value;
    types.set(path, (types.get(path) ?? new Set()).add(type));
    // The keys of an event depend on what happened.
    if (path.endsWith('events')) return;
    if (Array.isArray(value)) for (const item of value) visit(item, `${path}[]`);
    else if (typeof value === 'object' && value !== null)
      for (const [key, item] of Object.entries(value)) visit(item, path === '' ? key : `${path}.${key}`);
  };
  for (const document of documentsIn(text)) visit(document, '');
  return Object.fromEntries([...types].map(([path, names]) => [path, [...names].sort()]));
}

/**
 * What a program that reads documents of the first shape would miss in the second. A key counts as missing only if the
 * object around it is there: a list may be empty, and a value null.
 */
export function compareShapes(what: string, was: JsonShape, is: JsonShape): readonly string[] {
  return Object.entries(was).flatMap(([path, before]) => {
    const now = is[path];
    if (now === undefined) {
      if (path === '') return [`${what} has no JSON`];
      return is[parentOf(path)]?.includes('object') ? [`${what} has no key ${path}`] : [];
    }
    const known = before.filter((type) => type !== 'null');
    const added = now.filter((type) => type !== 'null' && !known.includes(type));
    if (known.length === 0 || added.length === 0) return [];
    return [`${what} has ${added.join(' or ')} at ${path}, not ${known.join(' or ')}`];
  });
}

function parentOf(path: string): string {
  return path.endsWith('[]') ? path.slice(0, -2) : path.slice(0, Math.max(0, path.lastIndexOf('.')));
}

function documentsIn(text: string): readonly unknown[] {
  const whole = parse(text);
  return whole === undefined
    ? text
        .split('\n')
        .map(parse)
        .filter((line) => line !== undefined)
    : [whole];
}

/** Undefined if a text is not JSON: a response may be plain text. */
function parse(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}
