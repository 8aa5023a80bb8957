// Typed getters for the fields of a Consul message.

import { isMsgpackMap, type MsgpackMap, type MsgpackValue } from '../../../../logfmt/containers/msgpack.ts';
import { formatMsgpackValue } from '../command-summary.ts';

/** Returns a field as text, or an empty string if it is missing. */
export function getTextField(fields: MsgpackMap, name: string): string {
  return formatMsgpackValue(fields.get(name));
}

export function getUint64Field(fields: MsgpackMap, name: string): bigint {
  const value = fields.get(name);
  return typeof value === 'number' || typeof value === 'bigint' ? BigInt(value) : 0n;
}

export function getMapField(fields: MsgpackMap, name: string): MsgpackMap | undefined {
  const value = fields.get(name);
  return isMsgpackMap(value) ? value : undefined;
}

export function getListField(fields: MsgpackMap, name: string): readonly MsgpackValue[] {
  const list = fields.get(name);
  return Array.isArray(list) ? list : [];
}
