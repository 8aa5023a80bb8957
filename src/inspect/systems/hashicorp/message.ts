import {
  decodeMsgpack,
  isMsgpackMap,
  type MsgpackValue,
  measureMsgpack,
} from '../../../logfmt/containers/msgpack.ts';

/** A command as Consul and Nomad write it: a byte for its type, then its fields in MessagePack. */
export interface Message {
  readonly type: number;
  readonly fields: MsgpackValue;
}

/** The highest bit of the type allows older versions to ignore the message. */
const TYPE_BITS = 0x7f;

/** Undefined if the command has another form. */
export function messageIn(data: Uint8Array): Message | undefined {
  const body = bodyOf(data);
  const fields = decodeMsgpack(body);
  const isMessage = isMsgpackMap(fields) || Array.isArray(fields) || fields === null;
  if (!isMessage || measureMsgpack(body) !== body.length) return undefined;
  return { type: messageType(data), fields };
}

export function messageType(data: Uint8Array): number {
  return (data[0] ?? 0) & TYPE_BITS;
}

/** What follows the type. Of Consul's configuration entries, it is in a value of bytes, after their kind. */
function bodyOf(data: Uint8Array): Uint8Array {
  const body = data.subarray(1);
  const inner = decodeMsgpack(body);
  if (!(inner instanceof Uint8Array) || measureMsgpack(body) !== body.length) return body;
  const rest = inner.subarray(measureMsgpack(inner));
  return rest.length > 0 && measureMsgpack(rest) === rest.length ? rest : body;
}
