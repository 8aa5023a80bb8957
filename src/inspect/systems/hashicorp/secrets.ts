import { concatBytes, decodeUtf8 } from '../../../lib/bytes.ts';
import {
  decodeMsgpack,
  isMsgpackMap,
  type MsgpackValue,
  measureMsgpack,
} from '../../../logfmt/containers/msgpack.ts';
import { type EntryContent, MASK, maskedEntry } from '../foreign-entry.ts';
import { isProtobufCommand } from './consul/words.ts';
import { isSecretValue } from './secret-values.ts';
import { payloadOf } from './words.ts';

/** hashicorp/raft's LogType of a command. */
const COMMAND = 0;

/**
 * An entry whose secrets are masked, in the messages of Consul and Nomad. Vault encrypts its values. Of a command in several
 * entries, no bytes are shown, because a secret can be in any part.
 */
export function withoutSecrets<Entry extends EntryContent>(entry: Entry): Entry {
  const payload = entry.foreign?.payload;
  if (payload?.shownKind !== 'command') return entry;
  const { whole, timeMs } = payload;
  if (whole === null) return maskedEntry(entry, MASK, () => payload);
  const data = whole ?? entry.command;
  // Those of Consul's peerings have secrets, and the words say only how long they are.
  if (isProtobufCommand(data))
    return maskedEntry(entry, concatBytes([data.subarray(0, 1), MASK]), () => payload);
  const masked = maskMessage(data);
  const decode = () => (masked === data ? payload : payloadOf({ type: COMMAND, data: masked, timeMs }));
  return maskedEntry(entry, whole === undefined ? masked : MASK, decode);
}

/** A byte for the type, then the fields in MessagePack. */
function maskMessage(data: Uint8Array): Uint8Array {
  const body = data.subarray(1);
  const fields = decodeMsgpack(body);
  if (fields === undefined || measureMsgpack(body) !== body.length) return data;
  // Consul's configuration entries are in a value of bytes, after their kind.
  const isInner = fields instanceof Uint8Array;
  const inner = isInner ? fields.subarray(measureMsgpack(fields)) : body;
  const masked = maskFields(inner, isInner ? decodeMsgpack(inner) : fields);
  if (masked === inner) return data;
  const kind = isInner ? fields.subarray(0, measureMsgpack(fields)) : undefined;
  return concatBytes([data.subarray(0, 1), kind === undefined ? masked : raw(concatBytes([kind, masked]))]);
}

function maskFields(bytes: Uint8Array, fields: MsgpackValue | undefined): Uint8Array {
  const pieces: Uint8Array[] = [];
  let copiedTo = 0;
  for (const secret of fields === undefined ? [] : secretsIn(fields)) {
    const from = secret.byteOffset - bytes.byteOffset;
    pieces.push(bytes.subarray(copiedTo, from - headBytes(bytes, from, secret.length)), raw(MASK));
    copiedTo = from + secret.length;
  }
  return pieces.length === 0 ? bytes : concatBytes([...pieces, bytes.subarray(copiedTo)]);
}

/** The secret values in a message, in its order. They are views of it. */
function secretsIn(value: MsgpackValue, path = '', name = ''): readonly Uint8Array[] {
  if (value instanceof Uint8Array)
    return isSecretValue(value, path, name) || hasSecretsInside(value, path) ? [value] : [];
  if (isMsgpackMap(value)) {
    const key = value.get('Key');
    return [...value].flatMap(([field, each]) =>
      // A value of the key-value store is called by its key.
      secretsIn(
        each,
        `${path}.${field}`,
        field === 'Value' && key instanceof Uint8Array ? decodeUtf8(key) : field,
      ),
    );
  }
  return Array.isArray(value) ? value.flatMap((each) => secretsIn(each, path, name)) : [];
}

/** Some of Consul's configuration entries are fields in MessagePack inside a value. */
function hasSecretsInside(value: Uint8Array, path: string): boolean {
  const fields = decodeMsgpack(value);
  return isMsgpackMap(fields) && measureMsgpack(value) === value.length && secretsIn(fields, path).length > 0;
}

/** The length of the type and the length in front of a text, which has several forms. */
function headBytes(bytes: Uint8Array, at: number, length: number): number {
  if (length < 32 && bytes[at - 1] === 0xa0 + length) return 1;
  const isHead = (type: number | undefined, ...types: readonly number[]) => types.includes(type ?? 0);
  if (length < 2 ** 8 && bytes[at - 1] === length && isHead(bytes[at - 2], 0xc4, 0xd9)) return 2;
  return isHead(bytes[at - 3], 0xc5, 0xda) ? 3 : 5;
}

/** Bytes as a value of MessagePack. */
function raw(bytes: Uint8Array): Uint8Array {
  if (bytes.length < 32) return concatBytes([Uint8Array.of(0xa0 + bytes.length), bytes]);
  const head = new Uint8Array(5);
  head[0] = 0xdb;
  new DataView(head.buffer).setUint32(1, bytes.length);
  return concatBytes([head, bytes]);
}
