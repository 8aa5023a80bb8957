// Masks the credentials inside a Kubernetes object, by the patterns that apply to Consul's keys, and leaves the rest of
// the object readable. Each function returns its argument itself if it has nothing to mask.

import { concatBytes, decodeUtf8, encodeUtf8, startsWith } from '../../../lib/bytes.ts';
import { isObjectOrArray } from '../../../lib/json.ts';
import { ProtoMessage } from '../../../logfmt/containers/protobuf.ts';
import { replaceProtoFields } from '../../../logfmt/replace-fields.ts';
import { SECRET_MASK } from '../../model/foreign-entry.ts';
import { isSecretValue, toUserChosenName } from '../../model/secret-values.ts';
import { CBOR_PREFIX, decodeEnvelope, decodeStoredObject, PROTOBUF_PREFIX } from './decode-object.ts';
import { formatExactJson, parseShallowJson } from './exact-json.ts';
import { getFields } from './field-table.ts';
import { Envelope, MapEntry } from './messages.ts';

/** Matches fields such as `secretName`, which only refer to a secret. */
const REFERENCE_PATTERN = /[a-z](?:Name|Namespace|Ref)$/;

/** The fields of built-in kinds that hold users' own text. Others, such as an Event's message, only mention secrets. */
const USER_TEXT_FIELDS = new Set(['annotations', 'data', 'binaryData', 'value', 'args', 'command']);

/** Returns a value in the same encoding, with `(masked)` in place of each credential. */
export function maskKubernetesObject(value: Uint8Array): Uint8Array {
  // CBOR is not decoded, so a suspicious word anywhere masks all of it.
  if (startsWith(value, CBOR_PREFIX))
    return isCredential(value, decodeUtf8(value)) ? concatBytes([CBOR_PREFIX, SECRET_MASK]) : value;
  const envelope = decodeEnvelope(value);
  if (envelope === undefined) {
    const object = decodeStoredObject(value)?.object;
    // The schema in a CustomResourceDefinition describes secrets, but has none.
    return object?.kind === 'CustomResourceDefinition' ? value : maskEncodedJson(value, object);
  }
  const body = maskStruct(envelope.body, `${envelope.apiVersion}.${envelope.kind}`);
  if (body === envelope.body) return value;
  const fields = value.subarray(PROTOBUF_PREFIX.length);
  return concatBytes([
    PROTOBUF_PREFIX,
    replaceProtoFields(fields, (number, bytes) => (number === Envelope.raw ? body : bytes)),
  ]);
}

function isCredential(value: Uint8Array, name: string): boolean {
  return isSecretValue(value, '', REFERENCE_PATTERN.test(name) ? '' : toUserChosenName(name));
}

function maskStruct(struct: Uint8Array, structType: string): Uint8Array {
  const fields = getFields(structType);
  let previous: Uint8Array = new Uint8Array();
  return replaceProtoFields(struct, (number, value) => {
    const field = fields.get(number);
    // Without a schema, as for a Route of OpenShift, a suspicious word anywhere masks the whole field.
    if (field === undefined) return isCredential(value, decodeUtf8(value)) ? SECRET_MASK : value;
    if (field.name === 'managedFields') return value;
    const { name, shape, type } = field;
    const preceding = previous;
    previous = value;
    if (shape !== 'map' && type.includes('.')) return maskStruct(value, type);
    // A ControllerRevision has a pod template as JSON.
    if (type === 'json') return replaceProtoFields(value, (_, raw) => maskJsonText(raw) ?? raw);
    if (!USER_TEXT_FIELDS.has(name)) return value;
    if (shape === 'map') return maskMapEntry(value, name);
    // The `name` of a variable or of an HTTP header is the field before its `value`.
    const isNamed = name === 'value' && fields.get(number - 1)?.name === 'name';
    return isCredential(value, isNamed ? decodeUtf8(preceding) : findOption(decodeUtf8(preceding)))
      ? SECRET_MASK
      : value;
  });
}

/** Returns an argument if it is an option, such as `--password`, whose value can be the next argument. */
function findOption(argument: unknown): string {
  return typeof argument === 'string' && /^-[\w.-]+$/.test(argument) ? argument : '';
}

/** Masks the value of a map's entry, which its key names. */
function maskMapEntry(entry: Uint8Array, mapName: string): Uint8Array {
  const key = ProtoMessage.decode(entry)?.getString(MapEntry.key) ?? '';
  return replaceProtoFields(entry, (number, value) =>
    number === MapEntry.value ? maskText(value, key, mapName) : value,
  );
}

function maskText(text: Uint8Array, name: string, parentName: string): Uint8Array {
  // This annotation repeats the whole object.
  const isManifest = parentName === 'annotations' && name.endsWith('/last-applied-configuration');
  return (isManifest ? maskJsonText(text) : undefined) ?? (isCredential(text, name) ? SECRET_MASK : text);
}

/** Returns undefined if the text is not JSON. */
function maskJsonText(text: Uint8Array): Uint8Array | undefined {
  const json = parseShallowJson(decodeUtf8(text));
  return json === undefined ? undefined : maskEncodedJson(text, json);
}

function maskEncodedJson(encoded: Uint8Array, json: unknown): Uint8Array {
  const masked = maskJson(json, '', '');
  return masked === json ? encoded : encodeUtf8(formatExactJson(masked));
}

function maskJson(json: unknown, name: string, parentName: string): unknown {
  if (typeof json === 'string') {
    const text = encodeUtf8(json);
    const masked = maskText(text, name, parentName);
    return masked === text ? json : decodeUtf8(masked);
  }
  if (!isObjectOrArray(json) || name === 'managedFields' || name === 'labels' || name === 'matchLabels') return json;
  const entries = Object.entries(json).map(([key, child], i) => {
    if (Array.isArray(json)) return [key, maskJson(child, findOption(json[i - 1]) || name, parentName)] as const;
    return [key, maskJson(child, key === 'value' && typeof json.name === 'string' ? json.name : key, name)] as const;
  });
  if (entries.every(([key, child]) => child === json[key])) return json;
  return Array.isArray(json) ? entries.map(([, child]) => child) : Object.fromEntries(entries);
}
