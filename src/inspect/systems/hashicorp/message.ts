import { decodeMsgpack, isMsgpackMap, type MsgpackValue, measureMsgpack } from '../../../logfmt/containers/msgpack.ts';

/** A command as Consul and Nomad write it: one byte for the message type, then the fields in MessagePack. */
export interface MsgpackCommand {
  readonly type: number;
  readonly fields: MsgpackValue;
}

/** Clears the highest bit of the type byte. That bit is a flag that lets older versions ignore the message. */
const TYPE_MASK = 0x7f;

export function decodeMsgpackCommand(data: Uint8Array): MsgpackCommand | undefined {
  const body = extractBody(data);
  const fields = decodeMsgpack(body);
  const isMessage = isMsgpackMap(fields) || Array.isArray(fields) || fields === null;
  if (!isMessage || measureMsgpack(body) !== body.length) return undefined;
  return { type: getMessageType(data), fields };
}

export function getMessageType(data: Uint8Array): number {
  return (data[0] ?? 0) & TYPE_MASK;
}

/** Returns the bytes after the type byte. Unwraps a Consul config entry: a byte string of its kind and its fields. */
function extractBody(data: Uint8Array): Uint8Array {
  const body = data.subarray(1);
  const wrapper = decodeMsgpack(body);
  if (!(wrapper instanceof Uint8Array) || measureMsgpack(body) !== body.length) return body;
  const afterKind = wrapper.subarray(measureMsgpack(wrapper));
  return afterKind.length > 0 && measureMsgpack(afterKind) === afterKind.length ? afterKind : body;
}
