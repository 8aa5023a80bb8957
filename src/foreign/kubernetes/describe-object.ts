// Summarizes the Kubernetes objects that are stored as etcd values, and describes how they change.

import { decodeUtf8, startsWith, tryDecodeUtf8 } from '../../lib/bytes.ts';
import { findOwnValue, isObjectOrArray, isRecord, type JsonObject } from '../../lib/json.ts';
import { pluralize } from '../../lib/text/pluralize.ts';
import { ProtoMessage } from '../containers/protobuf.ts';
import {
  CBOR_PREFIX,
  decodeEnvelope,
  decodeKubernetesTimeMs,
  decodeStoredObject,
  ENCRYPTED_PREFIX,
  OPEN_BRACE,
  type StoredObject,
} from './decode-object.ts';
import { findItemNameField, formatJson, listDifferences } from './diff-objects.ts';
import { AnyObject, CoreEvent, EventSeries, LeaseSpec } from './messages.ts';

/** Returns what `kubectl get` shows, which omits `managedFields`, and the fields that have only a number. */
function decodeShownFields(value: Uint8Array): JsonObject | undefined {
  if (startsWith(value, CBOR_PREFIX)) return { kind: 'CBOR value' };
  if (startsWith(value, ENCRYPTED_PREFIX)) {
    const head = decodeUtf8(value.subarray(ENCRYPTED_PREFIX.length, ENCRYPTED_PREFIX.length + 200));
    const [providerVersionAndKey = ''] = /^(?:[\w.-]+:){0,3}/.exec(head) ?? [];
    return { kind: 'encrypted by Kubernetes', key: providerVersionAndKey.slice(0, -1) };
  }
  const stored = decodeStoredObject(value, (name) => name !== 'managedFields');
  if (stored === undefined) return undefined;
  const { object, unknownFields } = stored;
  const metadata = isRecord(object.metadata) && { metadata: { ...object.metadata, managedFields: undefined } };
  return { ...object, ...metadata, ...groupUnknownFields(unknownFields, 0) };
}

/** Deeper messages without a schema are not decoded. */
const UNKNOWN_DEPTH_MAX = 20;

/** Returns the values of unknown fields by path. Omits zeros and empty values, because most of those are unset. */
function groupUnknownFields(fields: StoredObject['unknownFields'], depth: number): JsonObject {
  const valuesByPath: Record<string, unknown[]> = {};
  for (const { path, value } of fields) {
    if (typeof value === 'bigint' ? value === 0n : value.length === 0) continue;
    valuesByPath[path] ??= [];
    valuesByPath[path].push(typeof value === 'bigint' ? String(BigInt.asIntN(64, value)) : guessContent(value, depth));
  }
  return valuesByPath;
}

function guessContent(bytes: Uint8Array, depth: number): unknown {
  const text = tryDecodeUtf8(bytes);
  // Text that starts with a newline is more likely a message: 0x0a is also the tag of a string in field 1.
  if (text !== undefined && !/^\n|[^\P{Cc}\n\r\t]/u.test(text)) return text;
  const message = depth < UNKNOWN_DEPTH_MAX ? ProtoMessage.decode(bytes) : undefined;
  const fields = message?.fieldNumbers.flatMap((n) => message.getValues(n).map((value) => ({ path: `#${n}`, value })));
  return fields === undefined ? pluralize(bytes.length, 'byte') : groupUnknownFields(fields, depth + 1);
}

/** Formats a binary Kubernetes object as `path: value` lines. Returns undefined for JSON and for other values. */
export function formatKubernetesValue(value: Uint8Array): string | undefined {
  const object = value[0] === OPEN_BRACE ? undefined : decodeShownFields(value);
  if (object === undefined) return undefined;
  const lines = listLeaves({ kind: object.kind, ...object }, '').map(([path, text]) =>
    text.includes('\n') ? `${path}:\n  ${text.trimEnd().replaceAll('\n', '\n  ')}` : `${path}: ${text}`,
  );
  return lines.join('\n');
}

function listLeaves(json: unknown, path: string): readonly (readonly [path: string, text: string])[] {
  if (!isObjectOrArray(json) || Object.keys(json).length === 0)
    return json === undefined ? [] : [[path, formatJson(json)]];
  if (!Array.isArray(json))
    return Object.entries(json).flatMap(([key, child]) => listLeaves(child, path === '' ? key : `${path}.${key}`));
  const nameField = findItemNameField([json]);
  return json.flatMap((item, i) => listLeaves(item, `${path}[${nameField === undefined ? i : item[nameField]}]`));
}

/** The maximum number of differences that a description lists. It counts the others. */
const LISTED_CHANGES_MAX = 4;

/** Orders differences by path: a later match is listed later. What was asked for precedes its results and bookkeeping. */
const LATER_PATH_PATTERNS = [
  /^metadata\.(?!deletionTimestamp)|^status\.(?:phase|replicas)$/,
  /^status\.(?!(?:phase|replicas)$)/,
  /(?:Time|(?<!deletion)Timestamp|[gG]eneration|\.resourceVersion)$/,
  /\/last-applied-configuration$/,
];

/**
 * Describes how an object changed, such as `spec.replicas: 3 -> 5`. Returns undefined unless both values are Kubernetes
 * objects. It compares the values themselves, but prints what `mask` leaves of them.
 */
export function describeObjectDiff(
  before: Uint8Array,
  after: Uint8Array,
  mask = (value: Uint8Array) => value,
): string | undefined {
  const [oldObject, newObject] = [before, after].map((value) => {
    const [actual, masked] = [decodeShownFields(value), mask(value)];
    return actual && { actual, shown: masked === value ? actual : decodeShownFields(masked) };
  });
  if (oldObject === undefined || newObject === undefined) return undefined;
  const rank = (path: string) => LATER_PATH_PATTERNS.findLastIndex((pattern) => pattern.test(path));
  const differences = listDifferences(oldObject, newObject).toSorted((a, b) => rank(a.path) - rank(b.path));
  if (differences.length === 0) return `${newObject.actual.kind} changed`;
  const hasOneImage = listImages(newObject.actual).length === 1;
  const descriptions = differences.slice(0, LISTED_CHANGES_MAX).map(({ path, text }) => {
    if (hasOneImage && /^spec\.(?:template\.spec\.)?containers\[[^\]]*\]\.image$/.test(path)) return `image: ${text}`;
    return `${path === 'status.phase' ? 'phase' : path}: ${text}`;
  });
  const omittedCount = differences.length - descriptions.length;
  return [...descriptions, ...(omittedCount > 0 ? [`and ${omittedCount} more`] : [])].join(', ');
}

/** The fields that a summary can need. Decoding only these keeps listings fast. */
const SUMMARY_FIELDS = new Set(
  `spec template containers image nodeName replicas status phase data holderIdentity involvedObject kind name reason
  message count series`.split(/\s+/),
);

/** Summarizes a value on one line, such as `Pod, nginx:1.25, Running`. Undefined if it is not a Kubernetes object. */
export function summarizeKubernetesValue(value: Uint8Array): string | undefined {
  const kind = decodeEnvelope(value)?.kind;
  if (kind === undefined) {
    const { kind, apiVersion, metadata, ...content } = decodeShownFields(value) ?? {};
    const texts = Object.values(content).flatMap((field) => listLeaves(field, '').map(([, text]) => text));
    return kind === undefined ? undefined : [kind, ...texts].join(', ');
  }
  const summarize = findOwnValue(SUMMARIZERS, kind);
  const object = summarize && decodeStoredObject(value, (name) => SUMMARY_FIELDS.has(name))?.object;
  return [kind, ...(object ? summarize(object) : [])].filter((part) => part !== undefined && part !== '').join(', ');
}

function findField(json: unknown, path: string): unknown {
  return path.split('.').reduce((parent, name) => (isRecord(parent) ? parent[name] : undefined), json);
}

function listImages(object: JsonObject): readonly unknown[] {
  const containers = findField(object, 'spec.containers') ?? findField(object, 'spec.template.spec.containers');
  return Array.isArray(containers) ? containers.map((container) => findField(container, 'image')) : [];
}

function summarizeWorkload(workload: JsonObject): readonly unknown[] {
  return [listImages(workload).join(' '), findField(workload, 'spec.replicas')];
}

const SUMMARIZERS: Readonly<Record<string, (object: JsonObject) => readonly unknown[]>> = {
  Pod: (pod) => [listImages(pod).join(' '), findField(pod, 'spec.nodeName'), findField(pod, 'status.phase')],
  Deployment: summarizeWorkload,
  ReplicaSet: summarizeWorkload,
  StatefulSet: summarizeWorkload,
  DaemonSet: summarizeWorkload,
  Job: summarizeWorkload,
  ConfigMap: (map) => Object.values(map.data ?? {}),
  Event: (event) => [
    [findField(event, 'involvedObject.kind'), findField(event, 'involvedObject.name')].join(' ').trim(),
    event.reason,
    event.message,
    findField(event, 'series.count') ?? event.count,
  ],
  Lease: (lease) => [findField(lease, 'spec.holderIdentity')],
};

/** Returns the time at which a Lease or an Event was written, in epoch milliseconds. Returns undefined for other values. */
export function findKubernetesWriteTimeMs(value: Uint8Array): number | undefined {
  const envelope = decodeEnvelope(value);
  const extractTime = envelope && findOwnValue(TIME_EXTRACTORS, envelope.kind);
  if (envelope === undefined || extractTime === undefined) return undefined;
  const object = ProtoMessage.decode(envelope.body);
  return object && extractTime(object);
}

/** Reads the write time without decoding the whole object, because this runs for every entry of a log. */
const TIME_EXTRACTORS: Readonly<Record<string, (object: ProtoMessage) => number | undefined>> = {
  // Nodes renew every 10 s.
  Lease: (lease) => decodeKubernetesTimeMs(lease.getMessage(AnyObject.spec)?.getMessage(LeaseSpec.renewTime)),
  // An event of events.k8s.io has no `lastTimestamp`.
  Event: (event) =>
    decodeKubernetesTimeMs(event.getMessage(CoreEvent.series)?.getMessage(EventSeries.lastObservedTime)) ??
    decodeKubernetesTimeMs(event.getMessage(CoreEvent.lastTimestamp)) ??
    decodeKubernetesTimeMs(event.getMessage(CoreEvent.eventTime)),
};

export function findKubernetesKind(value: Uint8Array): unknown {
  return decodeEnvelope(value)?.kind ?? decodeStoredObject(value)?.object.kind;
}
