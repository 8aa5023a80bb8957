// Names the invalid field of a request that the store has rejected. The parsers cannot: their messages are replicated.

import { encodeUtf8, startsWith, tryDecodeUtf8 } from '../../lib/bytes.ts';
import { isRecord, tryParseJson } from '../../lib/json.ts';
import { type CommandFields, isIntegerInRange } from './command-fields.ts';
import type { KvErrorResponse, KvProblem } from './protocol.ts';
import { COMMAND_SCHEMA, QUERY_SCHEMA, type RequestSchema, type Variant } from './request-schemas.ts';

type Finding = readonly [field: string, problem: string];

/** Matches `bad-command` and `bad-key`, so that other responses need no parsing. */
const INVALID_RESPONSE_PREFIX = encodeUtf8('{"ok":false,"error":{"code":"bad-');

const REJECTION_PREFIX = encodeUtf8('{"ok":false');

/** A failed condition is no rejection, but an answer. */
export function isRejection(response: Uint8Array): boolean {
  return startsWith(response, REJECTION_PREFIX);
}

/** Adds `field` and `detail` to the error for an invalid JSON command. Returns any other response as it is. */
export function explainResponse(response: Uint8Array, command: Uint8Array): Uint8Array {
  const invalid = startsWith(response, INVALID_RESPONSE_PREFIX) && findInvalidField(COMMAND_SCHEMA, command);
  if (!invalid) return response;
  const rejection = tryParseJson(tryDecodeUtf8(response) ?? '') as KvErrorResponse;
  return encodeUtf8(JSON.stringify({ ...rejection, error: { ...rejection.error, ...invalid } }));
}

export function explainProblem(problem: KvProblem, kind: 'command' | 'query', request: Uint8Array): KvProblem {
  const invalid = findInvalidField(kind === 'query' ? QUERY_SCHEMA : COMMAND_SCHEMA, request);
  return invalid === undefined ? problem : { ...problem, message: `${problem.message}; ${invalid.detail}` };
}

function findInvalidField(schema: RequestSchema, request: Uint8Array): { field: string; detail: string } | undefined {
  const fields = tryParseJson(tryDecodeUtf8(request) ?? '');
  const [first] = isRecord(fields) ? checkValue(schema, fields, '') : [];
  return first && { field: first[0], detail: `"${first[0]}" ${first[1]}` };
}

function* checkValue(schema: RequestSchema, value: unknown, path: string): Generator<Finding> {
  if (value === null && schema.nullable) return;
  switch (schema.type) {
    case 'boolean':
      if (typeof value !== 'boolean') yield [path, 'must be true or false'];
      return;
    case 'integer':
      if (typeof value === 'string') yield [path, 'must be a number, not a string'];
      else if (!isIntegerInRange(value, schema.minimum, schema.maximum))
        yield [path, `must be an integer from ${schema.minimum} to ${schema.maximum}`];
      return;
    case 'string':
      if (typeof value !== 'string') yield [path, 'must be a string'];
      else if (!isIntegerInRange(Buffer.byteLength(value), schema.minLength ?? 0, schema.maxLength))
        yield [path, `must have ${schema.minLength} to ${schema.maxLength} bytes`];
      return;
    case 'array':
      if (!Array.isArray(value)) yield [path, 'must be a list'];
      else if (value.length > (schema.maxItems ?? Infinity)) yield [path, `must have at most ${schema.maxItems} items`];
      else for (const [i, item] of value.entries()) yield* checkValue(schema.items, item, `${path}[${i}]`);
      return;
    case 'object':
      if (isRecord(value)) yield* checkFields(schema.oneOf, value, path === '' ? '' : `${path}.`);
      else yield [path, 'must be an object'];
  }
}

function* checkFields(variants: readonly Variant[], fields: CommandFields, prefix: string): Generator<Finding> {
  const getOp = ({ properties: { op } }: Variant) => (op?.type === 'string' ? op.enum?.[0] : undefined);
  // A condition has no "op", so take the closest variant. Zero values count less: Go sends them for unset fields.
  const score = ({ required }: Variant) =>
    required.reduce((sum, name) => sum + (fields[name] ? 2 : Number(name in fields)), 0);
  const [variant] = variants
    .filter((each) => [undefined, fields.op].includes(getOp(each)))
    .sort((a, b) => score(b) - score(a));
  if (variant === undefined) return yield [`${prefix}op`, `must be one of ${variants.map(getOp).join(', ')}`];
  const { properties, required } = variant;
  for (const name in fields) if (!Object.hasOwn(properties, name)) yield [prefix + name, 'is not allowed here'];
  for (const [name, schema] of Object.entries(properties)) {
    if (name in fields) yield* checkValue(schema, fields[name], prefix + name);
    else if (required.includes(name)) yield [prefix + name, 'is missing'];
  }
}
