// Decodes the value of an etcd key into the object that `kubectl get -o json` shows.

import { decodeUtf8, EMPTY_BYTES, encodeUtf8, startsWith, tryDecodeUtf8 } from '../../lib/bytes.ts';
import { isRecord, type JsonObject } from '../../lib/json.ts';
import { FieldReader, ProtoMessage } from '../containers/protobuf.ts';
import { narrowInteger, parseShallowJson } from './exact-json.ts';
import { type Field, getFields } from './field-table.ts';
import {
  Envelope,
  IntOrString,
  MapEntry,
  Quantity,
  RawExtension,
  StringList,
  Timestamp,
  TypeMeta,
} from './messages.ts';

/** The prefix of a protobuf-encoded object. A runtime.Unknown envelope follows. */
export const PROTOBUF_PREFIX = encodeUtf8('k8s\0');

/** The first byte of an object that is stored as JSON, such as a custom resource. */
export const OPEN_BRACE = 0x7b;

/** CBOR's self-describing tag, with which Kubernetes begins an object that it stores as CBOR. */
export const CBOR_PREFIX = Uint8Array.of(0xd9, 0xd9, 0xf7);

/** The prefix of a value that Kubernetes has encrypted: `k8s:enc:PROVIDER:VERSION:KEY:`, then the ciphertext. */
export const ENCRYPTED_PREFIX = encodeUtf8('k8s:enc:');

/** The end of the year 9999. A larger value is not a real timestamp. */
const EPOCH_SECONDS_MAX = 253_402_300_799;

type WireValue = bigint | Uint8Array;

export interface StoredObject {
  /** The object in the `apiVersion` in which it is stored. `metadata.resourceVersion` is not stored. */
  readonly object: JsonObject;
  /** What `object` lacks, because the table has no such field or it is malformed. A path ends in `#NUMBER`. */
  readonly unknownFields: readonly { readonly path: string; readonly value: WireValue }[];
  /** Whether a nested message is so damaged that Kubernetes cannot decode or serve it. */
  readonly isMalformed?: boolean;
}

/**
 * Returns undefined for a value that is encrypted, CBOR, or not a Kubernetes object. To save time, `isWanted` can
 * exclude the fields of a protobuf-encoded object by name.
 */
export function decodeStoredObject(value: Uint8Array, isWanted = (_name: string) => true): StoredObject | undefined {
  if (value[0] === OPEN_BRACE) {
    const text = tryDecodeUtf8(value) ?? '';
    // This cheap test rejects most other JSON without parsing it.
    const object = /"kind"\s*:\s*"/.test(text) ? parseShallowJson(text) : undefined;
    return isRecord(object) && typeof object.kind === 'string' ? { object, unknownFields: [] } : undefined;
  }
  const envelope = decodeEnvelope(value);
  const message = envelope && ProtoMessage.decode(envelope.body);
  if (envelope === undefined || message === undefined) return undefined;
  const { apiVersion, kind } = envelope;
  const decoder = new StructDecoder(isWanted);
  const object = { apiVersion, kind, ...decoder.decodeStruct(message, `${apiVersion}.${kind}`, '') };
  return { object, unknownFields: decoder.unknownFields, ...(decoder.isMalformed && { isMalformed: true }) };
}

/** Returns the type and the encoded fields of a protobuf-encoded object, or else undefined. It runs for every entry. */
export function decodeEnvelope(value: Uint8Array): { apiVersion: string; kind: string; body: Uint8Array } | undefined {
  if (!startsWith(value, PROTOBUF_PREFIX)) return undefined;
  const envelope = new FieldReader(value, PROTOBUF_PREFIX.length);
  const type = envelope.readFieldNumber() === Envelope.typeMeta ? ProtoMessage.decode(envelope.readBytes()) : undefined;
  const body = envelope.readFieldNumber() === Envelope.raw ? envelope.readBytes() : EMPTY_BYTES;
  return type && envelope.isValid
    ? { apiVersion: type.getString(TypeMeta.apiVersion), kind: type.getString(TypeMeta.kind), body }
    : undefined;
}

/** Names the key that has encrypted a value, such as `aescbc key "key1"`. Undefined if the value is not encrypted. */
export function findEncryptionKey(value: Uint8Array | undefined): { label: string; isInKms: boolean } | undefined {
  if (value === undefined || !startsWith(value, ENCRYPTED_PREFIX)) return undefined;
  const [provider, , name = ''] = decodeUtf8(value.subarray(ENCRYPTED_PREFIX.length, 300)).split(':');
  const isInKms = provider === 'kms';
  return { label: isInKms ? `KMS provider "${name}"` : `${provider} key "${name}"`, isInKms };
}

/** Follows the rules of Go's encoding/json. No struct in the table contains itself, so the recursion is bounded. */
class StructDecoder {
  readonly unknownFields: StoredObject['unknownFields'][number][] = [];
  isMalformed = false;
  readonly #isWanted: (name: string) => boolean;

  constructor(isWanted: (name: string) => boolean) {
    this.#isWanted = isWanted;
  }

  decodeStruct(message: ProtoMessage, type: string, prefix: string): JsonObject {
    const fields = getFields(type);
    const struct: Record<string, unknown> = {};
    for (const [number, field] of fields) {
      if (field.name !== '' && !this.#isWanted(field.name)) continue;
      const json = this.#decodeField(message.getValues(number), number, field, prefix);
      if (field.name === '') Object.assign(struct, json);
      else if (json !== undefined) struct[field.name] = json;
    }
    for (const number of message.fieldNumbers.filter((each) => !fields.has(each)))
      for (const value of message.getValues(number)) this.unknownFields.push({ path: `${prefix}#${number}`, value });
    return struct;
  }

  /** Returns undefined if JSON omits the field. */
  #decodeField(values: readonly WireValue[], number: number, field: Field, prefix: string): unknown {
    const { name, shape, type, isOmittedIfEmpty } = field;
    // Kubernetes writes every plain field, even if it is empty. One that is absent is newer than the writer.
    if (values.length === 0) return isOmittedIfEmpty || (shape === 'plain' && type !== 'bytes') ? undefined : null;
    const items = values.flatMap((value, i) => {
      const itemPrefix = name === '' ? prefix : `${prefix}${name}${shape === 'list' ? `[${i}]` : ''}.`;
      const item = shape === 'map' ? this.#decodeEntry(value, type, itemPrefix) : this.#decode(value, type, itemPrefix);
      if (item === undefined) this.unknownFields.push({ path: `${prefix}#${number}`, value });
      return item === undefined ? [] : [item];
    });
    if (shape === 'list') return items;
    if (shape === 'map') return Object.fromEntries(items as [string, unknown][]);
    return shape === 'plain' && isOmittedIfEmpty ? items.at(-1) || undefined : items.at(-1);
  }

  /** Decodes an entry of a map. */
  #decodeEntry(value: WireValue, type: string, prefix: string): [string, unknown] | undefined {
    const entry = typeof value === 'bigint' ? undefined : ProtoMessage.decode(value);
    const key = entry?.getString(MapEntry.key) ?? '';
    const json = entry && this.#decode(entry.getValues(MapEntry.value).at(-1) ?? EMPTY_BYTES, type, `${prefix}${key}.`);
    return json === undefined ? undefined : [key, json];
  }

  /** Returns undefined if the value does not fit the type. */
  #decode(value: WireValue, type: string, prefix: string): unknown {
    if (typeof value === 'bigint')
      return type === 'bool' ? value !== 0n : type === 'int' ? toInteger(value) : undefined;
    if (type === 'string') return decodeUtf8(value);
    if (type === 'bytes') return Buffer.from(value).toString('base64');
    const message = ProtoMessage.decode(value);
    this.isMalformed ||=
      message === undefined || (type === 'json' && isDamagedJson(message.getBytes(RawExtension.raw)));
    if (message === undefined) return undefined;
    return type.includes('.') ? this.decodeStruct(message, type, prefix) : BUILT_IN_DECODERS[type]?.(message);
  }
}

/** Decodes the messages that have a JSON form of their own. */
const BUILT_IN_DECODERS: Readonly<Record<string, (message: ProtoMessage) => unknown>> = {
  time: (time) => formatTime(time, ''),
  microTime: (time) => formatTime(time, `.${String(time.getUint64(Timestamp.nanos) / 1000n).padStart(6, '0')}`),
  quantity: (quantity) => quantity.getString(Quantity.text),
  intOrString: (either) =>
    either.getUint64(IntOrString.type) === 0n
      ? toInteger(either.getUint64(IntOrString.intValue))
      : either.getString(IntOrString.stringValue),
  json: (raw) =>
    raw.getBytes(RawExtension.raw).length === 0 ? null : parseShallowJson(raw.getString(RawExtension.raw)),
  strings: (list) => list.getStrings(StringList.items),
};

/** Whether the bytes begin like a JSON object, but are not one. */
export function isDamagedJson(bytes: Uint8Array): boolean {
  try {
    return bytes[0] === OPEN_BRACE && !JSON.parse(decodeUtf8(bytes));
  } catch {
    return true;
  }
}

function toInteger(varint: bigint): number | bigint {
  return narrowInteger(BigInt.asIntN(64, varint));
}

function formatTime(time: ProtoMessage, fraction: string): string | null | undefined {
  if (!time.has(Timestamp.seconds)) return null;
  const seconds = Number(toInteger(time.getUint64(Timestamp.seconds)));
  if (Math.abs(seconds) > EPOCH_SECONDS_MAX) return undefined;
  return new Date(seconds * 1000).toISOString().replace('.000', fraction);
}

/** Decodes a meta/v1.Time to epoch milliseconds; undefined if unset or too large. */
export function decodeKubernetesTimeMs(time: ProtoMessage | undefined): number | undefined {
  const seconds = Number(time?.getUint64(Timestamp.seconds) ?? 0n);
  if (time === undefined || seconds === 0 || seconds > EPOCH_SECONDS_MAX) return undefined;
  return seconds * 1000 + Math.floor(Number(time.getUint64(Timestamp.nanos)) / 1_000_000);
}
