// Masks the credentials inside a Kubernetes object, by the patterns that apply to Consul's keys, and leaves the rest of
// the object readable. Each function returns its argument itself if it has nothing to mask.

import { SECRET_MASK } from '../../inspect/model/foreign-entry.ts';
import { findOption, hasEvidentSecret, isSecretValue, toUserChosenName } from '../../inspect/model/secret-values.ts';
import { concatBytes, decodeUtf8, encodeUtf8, startsWith } from '../../lib/bytes.ts';
import { isObjectOrArray } from '../../lib/json.ts';
import { ProtoMessage } from '../containers/protobuf.ts';
import { replaceProtoFields } from '../containers/replace-fields.ts';
import { CBOR_PREFIX, decodeEnvelope, decodeStoredObject, PROTOBUF_PREFIX } from './decode-object.ts';
import { formatExactJson, parseShallowJson } from './exact-json.ts';
import { type Field, getFields } from './field-table.ts';
import { Envelope, MapEntry } from './messages.ts';

/** Matches fields such as `secretName`, and the parameters of volume drivers, that only refer to a secret. */
const REFERENCE_PATTERN =
  /[a-z](?:Name|Namespace|Ref)$|^csi\.storage\.k8s\.io\/.*-name(?:space)?$|^secretProviderClass$/;

/** Every string of a built-in kind is examined. These often mention secrets, so only an evident one masks them. */
const EXCEPTION_PATTERN = new RegExp(
  [
    // Names of objects, users, images and volumes.
    '^(?:name|names|username|groups|image|imageID|reference|volumeHandle|volumesInUse)$|(?:Names?|Ref)$',
    // Labels and selectors.
    '^(?:labels|matchLabels|selector|nodeSelector)$',
    // Sentences, CEL expressions and certificates.
    '^(?:message|note|description|caBundle|trustBundle|certificate|certificateChain|request)$|[eE]xpression$',
  ].join('|'),
);

/** Matches the fields that the enclosing field names, as in `password: {value: …}`. */
const VALUE_FIELD_PATTERN = /^(?:value|data|inline|literal|plain(?:text)?|raw)$/i;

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
    const { name, shape } = field;
    const preceding = previous;
    previous = value;
    if (shape !== 'map') {
      // The `name` of a variable or of an HTTP header is the field before its `value`.
      const isNamed = name === 'value' && fields.get(number - 1)?.name === 'name';
      return maskField(value, field, isNamed ? decodeUtf8(preceding) : shape === 'list' ? findOption(preceding) : '');
    }
    const key = ProtoMessage.decode(value)?.getString(MapEntry.key) ?? '';
    return replaceProtoFields(value, (part, bytes) => (part === MapEntry.value ? maskField(bytes, field, key) : bytes));
  });
}

/** `givenName` is what a user has called the value: the key in a map, a variable or an option. */
function maskField(value: Uint8Array, { name, type }: Field, givenName: string): Uint8Array {
  if (type.includes('.') || type === 'strings') return maskStruct(value, type);
  // A ControllerRevision has a pod template as JSON.
  if (type === 'json') return replaceProtoFields(value, (_, raw) => maskJsonText(raw) ?? raw);
  if (value.length === 0 || (type !== 'string' && type !== 'bytes')) return value;
  if (EXCEPTION_PATTERN.test(name)) return hasEvidentSecret(value) ? SECRET_MASK : value;
  return maskText(value, givenName, name);
}

function maskText(text: Uint8Array, name: string, parentName: string): Uint8Array {
  if (parentName === 'labels' || parentName === 'matchLabels') return hasEvidentSecret(text) ? SECRET_MASK : text;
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

function maskJson(json: unknown, name: string, parentName: string, isSecret = false): unknown {
  if (typeof json === 'string') {
    const text = encodeUtf8(json);
    const masked = isSecret && json !== '' ? SECRET_MASK : maskText(text, name, parentName);
    return masked === text ? json : decodeUtf8(masked);
  }
  if (!isObjectOrArray(json) || name === 'managedFields') return json;
  const entries = Object.entries(json).map(([key, child], i) => {
    if (Array.isArray(json))
      return [key, maskJson(child, findOption(json[i - 1]) || name, parentName, isSecret)] as const;
    const isSecretChild =
      (json.kind === 'Secret' && (key === 'data' || key === 'stringData')) ||
      (typeof child === 'string' && VALUE_FIELD_PATTERN.test(key) && isCredential(encodeUtf8(child), name));
    const givenName = key === 'value' ? (json.name ?? json.key) : key;
    return [
      key,
      maskJson(child, typeof givenName === 'string' ? givenName : key, name, isSecret || isSecretChild),
    ] as const;
  });
  if (entries.every(([key, child]) => child === json[key])) return json;
  return Array.isArray(json) ? entries.map(([, child]) => child) : Object.fromEntries(entries);
}
