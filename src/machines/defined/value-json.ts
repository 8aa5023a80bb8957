// The inputs and results of a defined machine as JSON. A value that JSON cannot express becomes an object with one key,
// a tag such as `{"$bigint":"1"}`. Commands are stored in this form: see "Defined machines" in
// docs/internals/format.md.

import { Buffer } from 'node:buffer';
import { types } from 'node:util';
import { RaftError } from '../../lib/errors.ts';
import { decodeKeptBuffer } from '../buffer-slab.ts';

/** Limits the nesting, so that no input can overflow the stack on one node and not on another. Also stops cycles. */
const DEPTH_MAX = 100;

/** Throws `bad-request` if the value cannot be encoded. */
export function formatValue(value: unknown): string {
  return JSON.stringify(toTaggedJson(value));
}

/**
 * Like `formatValue`, but also accepts objects that inherit nothing, such as Fastify's `request.params`. Results cannot
 * follow: a command that returns such an object must answer as it always has.
 */
export function formatInput(input: unknown): string {
  return JSON.stringify(toTaggedJson(input, (value) => (hasEmptyPrototype(value) ? 'object' : classifyObject(value))));
}

function hasEmptyPrototype(value: unknown): boolean {
  const prototype = Object.getPrototypeOf(value);
  if (prototype === null) return true;
  return !('constructor' in prototype) && Reflect.ownKeys(prototype).length === 0 && hasEmptyPrototype(prototype);
}

/** Throws `bad-request` if the text is not an encoded value. */
export function parseValue(text: string): unknown {
  try {
    return fromTaggedJson(JSON.parse(text), 0);
  } catch (error) {
    if (error instanceof RaftError) throw error;
    throw new RaftError('bad-request', 'The input is not valid JSON, or has an invalid $ value.', {
      suggestions: [`Text and keys need double quotes. In a shell: '"mail"' or '{"to":"ann"}'`],
      cause: error,
    });
  }
}

/** Converts a value to one that `JSON.stringify` encodes without loss. Throws `bad-request` if that is impossible. */
export function toTaggedJson(value: unknown, classify = classifyObject, depth = 0): unknown {
  if (typeof value === 'string' || typeof value === 'boolean' || value === null) return value;
  if (typeof value === 'number') return isJsonNumber(value) ? value : { $number: formatSpecialNumber(value) };
  if (typeof value === 'bigint') return { $bigint: String(value) };
  if (value === undefined) return { $undefined: true };
  if (depth === DEPTH_MAX) throw createTooDeepError();
  const convert = (item: unknown) => toTaggedJson(item, classify, depth + 1);
  const convertPair = ([key, item]: readonly [unknown, unknown]) => [convert(key), convert(item)];
  switch (classify(value)) {
    case 'array':
      return Array.from(value as unknown[], convert);
    case 'map':
      return { $map: Array.from(value as Map<unknown, unknown>, convertPair) };
    case 'set':
      return { $set: Array.from(value as Set<unknown>, convert) };
    case 'date':
      return { $date: (value as Date).toJSON() };
    case 'bytes':
    case 'buffer':
      return { $bytes: Buffer.from(value as Uint8Array).toString('base64') };
    case 'object':
    case 'dictionary': {
      const pairs = Object.entries(value).map(convertPair);
      // The user's own `{ $set: … }` must not be read back as a `Set`.
      return findTag(value) === undefined ? Object.fromEntries(pairs) : { $object: pairs };
    }
  }
}

const TAGS = ['$number', '$bigint', '$undefined', '$map', '$set', '$date', '$bytes', '$object'] as const;

function findTag(object: object): (typeof TAGS)[number] | undefined {
  const keys = Object.keys(object);
  return keys.length === 1 ? TAGS.find((tag) => tag === keys[0]) : undefined;
}

function fromTaggedJson(json: unknown, depth: number): unknown {
  if (typeof json !== 'object' || json === null) return json;
  // Allow two more levels than the encoder: a response wraps its result in an object, and a bigint becomes an object.
  if (depth > DEPTH_MAX + 1) throw createTooDeepError();
  const convert = (item: unknown) => fromTaggedJson(item, depth + 1);
  const convertPair = ([key, item]: readonly [unknown, unknown]) => [convert(key), convert(item)] as const;
  if (Array.isArray(json)) return json.map(convert);
  // Content of the wrong type throws a `TypeError`, which `parseValue` reports.
  const [content] = Object.values(json);
  switch (findTag(json)) {
    case '$number':
      return Number(requireText(content));
    case '$bigint':
      return BigInt(requireText(content));
    case '$undefined':
      return undefined;
    case '$map':
      return new Map(content.map(convertPair));
    case '$set':
      return new Set(content.map(convert));
    case '$date':
      return parseDate(content === null ? null : requireText(content));
    case '$bytes':
      return decodeKeptBuffer(requireText(content));
    case '$object':
      return Object.fromEntries(content.map(convertPair));
    case undefined:
      return Object.fromEntries(Object.entries(json).map(convertPair));
  }
}

/** Accepts only strings: `Number` or `BigInt` would stringify a nested array, and recurse without a limit. */
function requireText(content: unknown): string {
  if (typeof content !== 'string') throw new TypeError('The content of a tag is not a string');
  return content;
}

/** Accepts only the form of `Date.toJSON`. Nodes in other time zones or versions may parse other forms differently. */
function parseDate(text: string | null): Date {
  const date = new Date(text ?? Number.NaN);
  if (date.toJSON() === text) return date;
  throw new RaftError('bad-request', 'A $date must have the form 2030-01-31T12:00:00.000Z.');
}

export type ObjectKind = 'object' | 'dictionary' | 'array' | 'map' | 'set' | 'date' | 'bytes' | 'buffer';

/** Subclasses do not match, because decoding would lose their methods. A `dictionary` has no prototype. */
const KINDS_BY_PROTOTYPE = new Map<unknown, ObjectKind>([
  [Object.prototype, 'object'],
  [null, 'dictionary'],
  [Array.prototype, 'array'],
  [Map.prototype, 'map'],
  [Set.prototype, 'set'],
  [Date.prototype, 'date'],
  [Uint8Array.prototype, 'bytes'],
  [Buffer.prototype, 'buffer'],
]);

/** Some test runners (Jest) run code in another realm, whose `Map`, `Date` etc. have different prototypes. */
const KINDS_BY_CLASS_NAME = new Map<unknown, readonly [ObjectKind, (value: object) => boolean]>([
  ['Object', ['object', (value) => Object.getPrototypeOf(Object.getPrototypeOf(value)) === null]],
  ['Array', ['array', Array.isArray]],
  ['Map', ['map', types.isMap]],
  ['Set', ['set', types.isSet]],
  ['Date', ['date', types.isDate]],
  ['Uint8Array', ['bytes', types.isUint8Array]],
]);

/** Throws `bad-request` for a function, a symbol, or an instance of a class that cannot be encoded. */
export function classifyObject(value: NonNullable<unknown>): ObjectKind {
  const prototype = Object.getPrototypeOf(value);
  const kind = KINDS_BY_PROTOTYPE.get(prototype);
  if (kind !== undefined) return kind;
  // Fake timers replace the global `Date` with a subclass.
  if (prototype === Date.prototype) return 'date';
  const className = prototype.constructor?.name;
  const [namedKind, isGenuine] = KINDS_BY_CLASS_NAME.get(className) ?? [];
  if (namedKind !== undefined && isGenuine?.(value) === true) return namedKind;
  if (typeof prototype.next === 'function' && Symbol.iterator in prototype)
    throw new RaftError('bad-request', 'An iterator cannot be stored. Convert it with Array.from().');
  if (className === 'Object')
    throw new RaftError(
      'bad-request',
      'An object with its own prototype cannot be stored. Was `__proto__` used as a key?',
    );
  throw new RaftError(
    'bad-request',
    `A value of type ${className} cannot be stored. Use JSON values, undefined, Map, Set, bigint, Date or bytes.`,
  );
}

export function isJsonNumber(value: number): boolean {
  return Number.isFinite(value) && !Object.is(value, -0);
}

export function formatSpecialNumber(value: number): string {
  return Object.is(value, -0) ? '-0' : String(value);
}

function createTooDeepError(): RaftError {
  return new RaftError('bad-request', `A value is nested more than ${DEPTH_MAX} levels deep, or contains itself.`);
}
