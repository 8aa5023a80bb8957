import { createMaskedEntry, type EntryContent, SECRET_MASK } from '../../inspect/model/foreign-entry.ts';
import { findOption, isSecretValue, toUserChosenName } from '../../inspect/model/secret-values.ts';
import { concatBytes, decodeUtf8 } from '../../lib/bytes.ts';
import { decodeMsgpack, isMsgpackMap, type MsgpackValue, measureMsgpack } from '../containers/msgpack.ts';
import { isProtobufCommand } from './consul/describe-command.ts';
import { COMMAND_LOG_TYPE, decodeHashicorpPayload } from './describe-entry.ts';

/** Masks the secrets in Consul's and Nomad's messages. Vault's values are already encrypted. */
export function maskHashicorpSecrets<Entry extends EntryContent>(entry: Entry): Entry {
  const payload = entry.foreign?.payload;
  if (payload?.shownKind !== 'command') return entry;
  // A large command is split across entries. All their bytes are masked, because a secret can be in any of them.
  // `completeCommand` is the joined command in the last entry, null in the earlier ones, and undefined if not split.
  const { completeCommand, timeMs } = payload;
  if (completeCommand === null) return createMaskedEntry(entry, SECRET_MASK, () => payload);
  const data = completeCommand ?? entry.command;
  // Consul's protobuf commands, such as peering, can contain secrets. Their description is safe: it gives only a size.
  if (isProtobufCommand(data))
    return createMaskedEntry(entry, concatBytes([data.subarray(0, 1), SECRET_MASK]), () => payload);
  const masked = maskMessage(data);
  const decode = () =>
    masked === data ? payload : decodeHashicorpPayload({ type: COMMAND_LOG_TYPE, data: masked, timeMs });
  return createMaskedEntry(entry, completeCommand === undefined ? masked : SECRET_MASK, decode);
}

/** Masks a message that consists of a type byte and MessagePack fields. Returns `data` itself if nothing is masked. */
function maskMessage(data: Uint8Array): Uint8Array {
  const body = data.subarray(1);
  const fields = decodeMsgpack(body);
  if (fields === undefined || measureMsgpack(body) !== body.length) return data;
  // A Consul config entry is one byte string that contains the config's kind and then the fields.
  const isConfigEntry = fields instanceof Uint8Array;
  const fieldBytes = isConfigEntry ? fields.subarray(measureMsgpack(fields)) : body;
  const masked = maskFields(fieldBytes, isConfigEntry ? decodeMsgpack(fieldBytes) : fields);
  if (masked === fieldBytes) return data;
  const kindBytes = isConfigEntry ? fields.subarray(0, measureMsgpack(fields)) : undefined;
  return concatBytes([
    data.subarray(0, 1),
    kindBytes === undefined ? masked : encodeMsgpackString(concatBytes([kindBytes, masked])),
  ]);
}

function maskFields(bytes: Uint8Array, fields: MsgpackValue | undefined): Uint8Array {
  const pieces: Uint8Array[] = [];
  let copiedUpToOffset = 0;
  for (const secret of fields === undefined ? [] : findSecrets(fields)) {
    const secretOffset = secret.byteOffset - bytes.byteOffset;
    pieces.push(
      bytes.subarray(copiedUpToOffset, secretOffset - measureStringHeader(bytes, secretOffset, secret.length)),
      encodeMsgpackString(SECRET_MASK),
    );
    copiedUpToOffset = secretOffset + secret.length;
  }
  return pieces.length === 0 ? bytes : concatBytes([...pieces, bytes.subarray(copiedUpToOffset)]);
}

/** Returns the secrets in order, as views of the message's bytes. `path` and `name` identify the field of `value`. */
function findSecrets(value: MsgpackValue, path = '', name = ''): readonly Uint8Array[] {
  if (value instanceof Uint8Array)
    return isSecretValue(value, path, name) || hasSecretsInside(value, path) ? [value] : [];
  if (isMsgpackMap(value)) {
    const key = value.get('Key');
    return [...value].flatMap(([field, child]) =>
      // In the key-value store, judge a `Value` by the name of its `Key`.
      findSecrets(
        child,
        `${path}.${field}`,
        field === 'Value' && key instanceof Uint8Array ? toUserChosenName(decodeUtf8(key)) : field,
      ),
    );
  }
  if (!Array.isArray(value)) return [];
  return value.flatMap((child, i) => findSecrets(child, path, `${findOption(value[i - 1])}${name}`));
}

/** Whether a byte string is itself MessagePack with secrets in it, as in some of Consul's config entries. */
function hasSecretsInside(value: Uint8Array, path: string): boolean {
  const fields = decodeMsgpack(value);
  return isMsgpackMap(fields) && measureMsgpack(value) === value.length && findSecrets(fields, path).length > 0;
}

/** Returns the header size of the string at `offset`: fixstr 1 byte, bin8 or str8 2, bin16 or str16 3, else 5. */
function measureStringHeader(bytes: Uint8Array, offset: number, length: number): number {
  if (length < 32 && bytes[offset - 1] === 0xa0 + length) return 1;
  const isHeaderType = (type: number | undefined, ...types: readonly number[]) => types.includes(type ?? 0);
  if (length < 2 ** 8 && bytes[offset - 1] === length && isHeaderType(bytes[offset - 2], 0xc4, 0xd9)) return 2;
  return isHeaderType(bytes[offset - 3], 0xc5, 0xda) ? 3 : 5;
}

/** Encodes a MessagePack fixstr (0xa0) or str32 (0xdb). */
function encodeMsgpackString(bytes: Uint8Array): Uint8Array {
  if (bytes.length < 32) return concatBytes([Uint8Array.of(0xa0 + bytes.length), bytes]);
  const header = new Uint8Array(5);
  header[0] = 0xdb;
  new DataView(header.buffer).setUint32(1, bytes.length);
  return concatBytes([header, bytes]);
}
