// Predicts whether the API server can read a stored value. It builds no object, because it runs for every listed key.

import type { Decodability } from '../../inspect/model/key-state.ts';
import { decodeUtf8, startsWith } from '../../lib/bytes.ts';
import { isShallowJson, tryParseJson } from '../../lib/json.ts';
import { FieldReader } from '../containers/protobuf.ts';
import { CBOR_PREFIX, decodeEnvelope, ENCRYPTED_PREFIX, OPEN_BRACE, PROTOBUF_PREFIX } from './decode-object.ts';
import { getFields, hasType, isMisspelledType } from './field-table.ts';
import { findRoot } from './key-roots.ts';
import { IntOrString, MapEntry } from './messages.ts';

/** Other programs use /registry too, so a value needs the remains of an object. Without `key`, only an envelope counts. */
export function checkDecodability(value: Uint8Array, key = ''): Decodability {
  if (startsWith(value, ENCRYPTED_PREFIX)) return 'encrypted';
  if (startsWith(value, CBOR_PREFIX)) return 'cbor';
  if (startsWith(value, PROTOBUF_PREFIX)) return checkProtobuf(value);
  const head = decodeUtf8(value.subarray(0, 200));
  if (value[0] !== OPEN_BRACE && ENVELOPE_PATTERN.test(head)) return 'undecodable';
  const root = findRoot(key);
  const group = root && KEY_GROUP_PATTERN.exec(key.slice(root.length))?.[1];
  const isCutEarly = head.length > 1 && ['k8s', JSON_START].some((start) => start.startsWith(head));
  // Under another root, a custom resource has its group in its key.
  const isObject =
    root === undefined
      ? key.includes(`/${GROUP_PATTERN.exec(head)?.[1] ?? '\0'}/`)
      : isCutEarly || head.includes(JSON_START.slice(1)) || head.startsWith(`${group}/v`, JSON_START.length);
  return isObject ? checkJson(tryParseJson(decodeUtf8(value)), key, group) : 'not-an-object';
}

function checkJson(json: unknown, key: string, group: string | undefined): Decodability {
  if (json === undefined) return 'undecodable';
  const { apiVersion, kind, metadata } = Object(json);
  const presentCount = [apiVersion, kind, metadata].filter(Boolean).length;
  if (presentCount < 2 || !isShallowJson(apiVersion)) return 'not-an-object';
  if (group === undefined || (presentCount === 3 && isIntactGroup(String(apiVersion), key, group))) return 'decodable';
  // No flipped bit turns GROUP/VERSION into a bare version.
  return /^\w+$/.test(String(apiVersion ?? '')) ? 'not-an-object' : 'undecodable';
}

/** `keyGroup` may be only part of an API server's --etcd-prefix, so another group is damage only if it is a near miss. */
function isIntactGroup(apiVersion: string, key: string, keyGroup: string): boolean {
  const group = /^([a-z\d.-]+)\//.exec(apiVersion)?.[1];
  if (group === undefined) return false;
  const differenceCount = [...`${keyGroup}/`].filter((character, i) => character !== apiVersion[i]).length;
  return differenceCount > 1 || key.includes(`/${group}/`);
}

export function isUndecodable(value: Uint8Array | null, key?: string): boolean {
  return value !== null && checkDecodability(value, key) === 'undecodable';
}

const JSON_START = '{"apiVersion":"';
const KEY_GROUP_PATTERN = /^\/([^/]*\.[^/]*)\/[^/]+\//;
const GROUP_PATTERN = /^.?"apiVersion":"([^"/]+\.[^"/]+)\//;

/** Matches the type at the start of an envelope, whatever has become of the prefix before it. */
const ENVELOPE_PATTERN = /^.{0,4}\n.\n.(?:[a-z\d.-]+\/)?v\d\w*\cR.[A-Z]/s;

const QUANTITY_PATTERN = /^(?=.)[+-]?\d*\.?\d*(?:[eE][+-]?\d+|[KMGTPE]i|[numkMGTPE])?$/;

function checkProtobuf(value: Uint8Array): Decodability {
  const envelope = decodeEnvelope(value);
  if (envelope === undefined || !isValidMessage(value, PROTOBUF_PREFIX.length, value.length, 'envelope'))
    return 'undecodable';
  const type = `${envelope.apiVersion}.${envelope.kind}`;
  if (envelope.body.length === 0 || !isValidMessage(envelope.body, 0, envelope.body.length, type)) return 'undecodable';
  if (hasType(type)) return 'decodable';
  return isMisspelledType(type) ? 'undecodable' : 'unknown-kind';
}

/** Like Kubernetes' generated decoders, it skips unknown fields, and requires the right wire type of the others. */
function isValidMessage(bytes: Uint8Array, start: number, end: number, type: string): boolean {
  const fields = getFields(type);
  const reader = new FieldReader(bytes, start, end);
  for (let number = reader.readFieldNumber(); number !== 0; number = reader.readFieldNumber()) {
    const field = fields.get(number);
    if (field === undefined) reader.skip();
    // A list of numbers may be packed into bytes.
    else if ((field.type !== 'int' && field.type !== 'bool') || (field.shape === 'list' && !reader.isVarint)) {
      const from = reader.readMessage().offset;
      const isValid =
        field.shape === 'map'
          ? isValidEntry(bytes, from, reader.offset, end, field.type)
          : isValidValue(bytes, from, reader.offset, field.type);
      if (!isValid) return false;
    } else if (reader.readNumber() > 1 && type === 'intOrString' && number === IntOrString.type) return false;
  }
  return reader.isValid;
}

/** Kubernetes ignores the wire types of an entry's key and value, and lets them extend to the end of the parent. */
function isValidEntry(bytes: Uint8Array, start: number, end: number, parentEnd: number, type: string): boolean {
  for (let offset = start; offset < end;) {
    const tag = new FieldReader(bytes, offset, parentEnd);
    const number = tag.readFieldNumber();
    if (number === MapEntry.key || number === MapEntry.value) {
      const length = new FieldReader(bytes, tag.offset, parentEnd);
      offset = length.readNumber() + length.offset;
      if (!length.isValid || offset > parentEnd) return false;
      if (number === MapEntry.value && !isValidValue(bytes, length.offset, offset, type)) return false;
    } else {
      tag.skip();
      offset = tag.offset;
      if (offset > end || !tag.isValid) return false;
    }
  }
  return true;
}

function isValidValue(bytes: Uint8Array, start: number, end: number, type: string): boolean {
  if (type === 'string' || type === 'bytes' || type === 'int' || type === 'bool') return true;
  if (type === 'quantityText') return QUANTITY_PATTERN.test(decodeUtf8(bytes.subarray(start, end)));
  if (type !== 'jsonText') return isValidMessage(bytes, start, end, type);
  // The API server decodes invalid JSON, as in `managedFields`, but then fails to send it to kubectl.
  const raw = bytes.subarray(start, end);
  return start === end || startsWith(raw, CBOR_PREFIX) || tryParseJson(decodeUtf8(raw)) !== undefined;
}
