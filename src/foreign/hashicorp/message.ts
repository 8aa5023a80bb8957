import {
  decodeMsgpackWithLength,
  isMsgpackMap,
  type MsgpackMap,
  type MsgpackValue,
  measureMsgpack,
} from '../containers/msgpack.ts';
import { formatMsgpackValue } from './command-summary.ts';

/** A command as Consul and Nomad write it: one byte for the message type, then the fields in MessagePack. */
export interface MsgpackCommand {
  readonly type: number;
  readonly fields: MsgpackValue;
}

/** Clears the highest bit of the type byte. That bit is a flag that lets older versions ignore the message. */
const TYPE_MASK = 0x7f;

export function decodeMsgpackCommand(data: Uint8Array): MsgpackCommand | undefined {
  const body = decodeEntireValue(data.subarray(1));
  // Consul wraps a config entry in a byte string: first its kind, then its fields.
  const fields = body instanceof Uint8Array ? decodeEntireValue(body.subarray(measureMsgpack(body))) : body;
  const isMessage = isMsgpackMap(fields) || Array.isArray(fields) || fields === null;
  return isMessage ? { type: getMessageType(data), fields } : undefined;
}

function decodeEntireValue(bytes: Uint8Array): MsgpackValue | undefined {
  const decoded = decodeMsgpackWithLength(bytes);
  return decoded?.length === bytes.length ? decoded.value : undefined;
}

export function getMessageType(data: Uint8Array): number {
  return (data[0] ?? 0) & TYPE_MASK;
}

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
