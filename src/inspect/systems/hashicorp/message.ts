import { decodeMsgpack, isFields, msgpackBytes, type Value } from '../../../logfmt/containers/msgpack.ts';

/** A command as Consul and Nomad write it: a byte for its type, then its fields in MessagePack. */
export interface Message {
  readonly type: number;
  readonly fields: Value;
}

/** The highest bit of the type allows older versions to ignore the message. */
const TYPE_BITS = 0x7f;

/** Undefined if the command has another form. */
export function messageIn(data: Uint8Array): Message | undefined {
  const body = bodyOf(data);
  const fields = decodeMsgpack(body);
  const isMessage = isFields(fields) || Array.isArray(fields) || fields === null;
  if (!isMessage || msgpackBytes(body) !== body.length) return undefined;
  return { type: messageType(data), fields };
}

export function messageType(data: Uint8Array): number {
  return (data[0] ?? 0) & TYPE_BITS;
}

/** What follows the type. Of Consul's configuration entries, it is in a value of bytes, after their kind. */
function bodyOf(data: Uint8Array): Uint8Array {
  const body = data.subarray(1);
  const inner = decodeMsgpack(body);
  if (!(inner instanceof Uint8Array) || msgpackBytes(body) !== body.length) return body;
  const rest = inner.subarray(msgpackBytes(inner));
  return rest.length > 0 && msgpackBytes(rest) === rest.length ? rest : body;
}
