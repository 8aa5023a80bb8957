import { type Fields, isFields, type Value } from '../../../../logfmt/containers/msgpack.ts';
import { wordsOf } from '../value-words.ts';

/** A text in a message; empty if there is none. */
export function textIn(fields: Fields, name: string): string {
  return wordsOf(fields.get(name));
}

export function indexIn(fields: Fields, name: string): bigint {
  const value = fields.get(name);
  return typeof value === 'number' || typeof value === 'bigint' ? BigInt(value) : 0n;
}

/** The fields in a field; undefined if it is empty. */
export function partIn(fields: Fields, name: string): Fields | undefined {
  const part = fields.get(name);
  return isFields(part) ? part : undefined;
}

export function listIn(fields: Fields, name: string): readonly Value[] {
  const list = fields.get(name);
  return Array.isArray(list) ? list : [];
}
