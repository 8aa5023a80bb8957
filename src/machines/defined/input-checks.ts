// Checks the input of a call when it is submitted. A replay checks nothing, because the log must apply as it always did.

import { isDeepStrictEqual, types } from 'node:util';
import { areBytesEqual, isBytes } from '../../lib/bytes.ts';
import { getErrorMessage, RaftError } from '../../lib/errors.ts';
import type { InputSchema } from './definition.ts';
import { type Call, parseInput } from './protocol.ts';

/** Strings are matched too, so that the digits in them are skipped. */
const LONG_INTEGER_PATTERN = /"[^"\\]*(?:\\.[^"\\]*)*"|(?<![\d.eE+]|[eE]-)(\d{16,})(?![\d.eE])/g;

/** Throws `bad-request` for an integer that parsing would change. The library's encoding of any number passes. */
export function requireExactIntegers({ name, inputText = '' }: Call): void {
  if (!/\d{16}/.test(inputText)) return;
  for (const [, digits] of inputText.matchAll(LONG_INTEGER_PATTERN)) {
    const number = Number(digits);
    const isExact = () => Number.isFinite(number) && BigInt(number) === BigInt(digits ?? 0);
    if (digits !== undefined && String(number) !== digits && !isExact())
      throw createRefusal(
        name,
        'has an integer that would be rounded. Send it as a string, or as {"$bigint":"DIGITS"}',
      );
  }
}

/** Throws `bad-request` unless the schema accepts the input as it is, which is how the command gets it. */
export function requireValidInput(call: Call, schema: InputSchema): void {
  // The input is parsed twice, because the schema may change its argument in place.
  const output = validate(call.name, parseInput(call), schema);
  const path = findChangedPath(parseInput(call), output);
  if (path !== undefined)
    throw createRefusal(
      call.name,
      `is invalid: its schema would drop, add or change ${path.length === 0 ? 'it' : JSON.stringify(path.join('.'))}, but a schema may only validate. Send exactly what the schema returns`,
    );
}

function validate(name: string, input: unknown, schema: InputSchema): unknown {
  let result: ReturnType<InputSchema['~standard']['validate']>;
  try {
    result = schema['~standard'].validate(input);
  } catch (error) {
    // Any error code other than `bad-request` would tell the caller that the command may have been applied.
    throw createRefusal(name, `made its schema throw: ${getErrorMessage(error)}`);
  }
  if (types.isPromise(result)) {
    result.catch(() => {});
    throw createRefusal(name, 'cannot be checked, because its schema is asynchronous');
  }
  const problems = result.issues?.map(({ message, path = [] }) => {
    const keys = path.map((segment) => String(typeof segment === 'object' ? segment.key : segment));
    return keys.length === 0 ? message : `${keys.join('.')}: ${message}`;
  });
  if (problems !== undefined) throw createRefusal(name, `is invalid: ${problems.join('; ')}`);
  return 'value' in Object(result) ? result.value : input;
}

type Key = string | number;

/** A copy with another prototype, or with a key for a missing optional field, counts as equal. */
function findChangedPath(input: unknown, output: unknown): readonly Key[] | undefined {
  if (Object.is(input, output)) return undefined;
  if (isBytes(input) && isBytes(output)) return areBytesEqual(input, output) ? undefined : [];
  if (!hasFields(input) || !hasFields(output) || Array.isArray(input) !== Array.isArray(output))
    return isDeepStrictEqual(input, output) ? undefined : [];
  const read = (object: object, key: Key) => (Object.hasOwn(object, key) ? Reflect.get(object, key) : undefined);
  // Listing the keys of a long array would turn each position into a string.
  const keys =
    Array.isArray(input) && Array.isArray(output)
      ? (input.length < output.length ? output : input).keys()
      : new Set([...Object.keys(input), ...Object.keys(output)]);
  for (const key of keys) {
    const path = findChangedPath(read(input, key), read(output, key));
    if (path !== undefined) return [key, ...path];
  }
  return undefined;
}

function hasFields(value: unknown): value is object {
  return Array.isArray(value) || Object.prototype.toString.call(value) === '[object Object]';
}

function createRefusal(name: string, problem: string): RaftError {
  return new RaftError('bad-request', `The input of ${name} ${problem}.`);
}
