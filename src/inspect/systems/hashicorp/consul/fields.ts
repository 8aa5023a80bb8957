import { isMsgpackMap, type MsgpackMap, type MsgpackValue } from '../../../../logfmt/containers/msgpack.ts';
import { wordsOf } from '../value-words.ts';

/** A text in a message; empty if there is none. */
export function textIn(fields: MsgpackMap, name: string): string {
  return wordsOf(fields.get(name));
}

export function indexIn(fields: MsgpackMap, name: string): bigint {
  const value = fields.get(name);
  return typeof value === 'number' || typeof value === 'bigint' ? BigInt(value) : 0n;
}

/** The fields in a field; undefined if it is empty. */
export function partIn(fields: MsgpackMap, name: string): MsgpackMap | undefined {
  const part = fields.get(name);
  return isMsgpackMap(part) ? part : undefined;
}

export function listIn(fields: MsgpackMap, name: string): readonly MsgpackValue[] {
  const list = fields.get(name);
  return Array.isArray(list) ? list : [];
}
