// Decodes and summarizes the Kubernetes objects that are stored as etcd values. Numbers passed to `getMessage` and
// `getString` are protobuf field numbers.

import { decodeUtf8, encodeUtf8, startsWith, tryDecodeUtf8 } from '../../../../lib/bytes.ts';
import { findOwnValue, tryParseJson } from '../../../../lib/json.ts';
import { FieldReader, ProtoMessage } from '../../../../logfmt/containers/protobuf.ts';
import { decodeKubernetesTimeMs, flattenKubernetesObject } from './kubernetes-fields.ts';

/** The prefix of a protobuf-encoded object. A runtime.Unknown envelope follows (type = 1, object = 2). */
export const PROTOBUF_PREFIX = encodeUtf8('k8s\0');

/** The first byte of an object that is stored as JSON. */
export const OPEN_BRACE = 0x7b;

/** The prefix of a value that Kubernetes has encrypted: `k8s:enc:PROVIDER:VERSION:KEY:`, then the ciphertext. */
const ENCRYPTED_PREFIX = encodeUtf8('k8s:enc:');

export interface KubernetesObject {
  readonly kind: string;
  /** The main fields, such as image, phase and replicas. For an object stored as JSON, all but the metadata. */
  readonly summaryFields: ReadonlyMap<string, string>;
  /** All values by dotted path, except `managedFields`. For an object stored as JSON, only the metadata. */
  readonly valuesByPath: ReadonlyMap<string, string>;
}

/** Decodes an etcd value as a Kubernetes object, or returns undefined if it is not one. Custom resources are JSON. */
export function decodeKubernetesObject(value: Uint8Array): KubernetesObject | undefined {
  if (startsWith(value, PROTOBUF_PREFIX)) return decodeProtobufObject(value.subarray(PROTOBUF_PREFIX.length));
  if (startsWith(value, ENCRYPTED_PREFIX)) return decodeEncryptedHeader(value);
  return value[0] === OPEN_BRACE ? decodeCustomResource(value) : undefined;
}

function decodeEncryptedHeader(value: Uint8Array): KubernetesObject {
  const head = decodeUtf8(value.subarray(ENCRYPTED_PREFIX.length, ENCRYPTED_PREFIX.length + 200));
  const [providerVersionAndKey = ''] = /^(?:[\w.-]+:){0,3}/.exec(head) ?? [];
  const summaryFields = new Map([['key', providerVersionAndKey.slice(0, -1)]]);
  return { kind: 'encrypted by Kubernetes', summaryFields, valuesByPath: summaryFields };
}

/** Formats a binary Kubernetes object as `path: value` lines. Returns undefined for JSON and for other values. */
export function formatKubernetesValue(value: Uint8Array): string | undefined {
  const object = value[0] === OPEN_BRACE ? undefined : decodeKubernetesObject(value);
  if (object === undefined) return undefined;
  const lines = [...object.valuesByPath].map(([path, text]) =>
    text.includes('\n') ? `${path}:\n  ${text.trimEnd().replaceAll('\n', '\n  ')}` : `${path}: ${text}`,
  );
  return [`kind: ${object.kind}`, ...lines].join('\n');
}

/** Matches a timestamp. Changed timestamps are listed only if nothing else changed. */
const TIMESTAMP_PATTERN = /T\d\d:\d\d:\d\d/;

/** The maximum number of changed fields to list if no summary field changed. */
const LISTED_CHANGES_MAX = 4;

/** Describes how an object changed, such as `phase: Pending -> Running`. Returns an empty string if no field changed. */
export function describeObjectDiff(before: KubernetesObject, after: KubernetesObject): string {
  const summaryChanges = listDifferences(before.summaryFields, after.summaryFields);
  if (summaryChanges.length > 0) return summaryChanges.join(', ');
  const allChanges = listDifferences(before.valuesByPath, after.valuesByPath);
  const nonTimeChanges = allChanges.filter((change) => !TIMESTAMP_PATTERN.test(change));
  const shownChanges = (nonTimeChanges.length > 0 ? nonTimeChanges : allChanges).slice(0, LISTED_CHANGES_MAX);
  const omittedCount = Math.max(0, nonTimeChanges.length - LISTED_CHANGES_MAX);
  const descriptions = shownChanges.map((each) => each.replace(/^(?:metadata|spec|status)\./, ''));
  return [...descriptions, ...(omittedCount > 0 ? [`and ${omittedCount} more`] : [])].join(', ');
}

function listDifferences(before: ReadonlyMap<string, string>, after: ReadonlyMap<string, string>): readonly string[] {
  return [...new Set([...before.keys(), ...after.keys()])].flatMap((name) => {
    const [oldValue, newValue] = [before.get(name), after.get(name)];
    return oldValue === newValue ? [] : [`${name}: ${oldValue ?? '(none)'} -> ${newValue ?? '(none)'}`];
  });
}

/** Summarizes a value on one line, such as `Pod, nginx:1.25, Running`. Undefined if it is not a Kubernetes object. */
export function summarizeKubernetesValue(value: Uint8Array): string | undefined {
  const object = decodeKubernetesObject(value);
  return object && summarizeKubernetesObject(object);
}

export function summarizeKubernetesObject({ kind, summaryFields }: KubernetesObject): string {
  return [kind, ...summaryFields.values()].join(', ');
}

/** Returns the time at which a Lease or an Event was written, in epoch milliseconds. Returns undefined for other values. */
export function findKubernetesWriteTimeMs(value: Uint8Array): number | undefined {
  if (!startsWith(value, PROTOBUF_PREFIX)) return undefined;
  // Read `kind` before decoding the whole object, because most values are neither a Lease nor an Event.
  const envelope = new FieldReader(value, PROTOBUF_PREFIX.length);
  const typeMeta = envelope.readFieldNumber() === 1 ? envelope.readMessage() : undefined;
  // Skip `apiVersion` (field 1) to reach `kind`.
  while (typeMeta !== undefined && typeMeta.readFieldNumber() === 1) typeMeta.skip();
  const extractTime = findOwnValue(TIME_EXTRACTORS, typeMeta === undefined ? '' : decodeUtf8(typeMeta.readBytes()));
  const object = extractTime && ProtoMessage.decode(value.subarray(PROTOBUF_PREFIX.length))?.getMessage(2);
  return object && extractTime(object);
}

export function findKubernetesKind(value: Uint8Array): string | undefined {
  if (startsWith(value, PROTOBUF_PREFIX))
    return ProtoMessage.decode(value.subarray(PROTOBUF_PREFIX.length))?.getMessage(1)?.getString(2);
  return value[0] === OPEN_BRACE ? parseJsonResource(value)?.kind : undefined;
}

function decodeProtobufObject(bytes: Uint8Array): KubernetesObject | undefined {
  const envelope = ProtoMessage.decode(bytes);
  const kind = envelope?.getMessage(1)?.getString(2);
  const object = envelope?.getMessage(2);
  if (kind === undefined || object === undefined) return undefined;
  return createKubernetesObject(kind, findOwnValue(SUMMARY_EXTRACTORS, kind)?.(object) ?? {}, () =>
    flattenKubernetesObject(kind, object),
  );
}

interface JsonResource {
  readonly kind: string;
  readonly metadata?: { readonly managedFields?: unknown };
  readonly [field: string]: unknown;
}

function parseJsonResource(value: Uint8Array): JsonResource | undefined {
  const text = tryDecodeUtf8(value);
  // This cheap test rejects most other JSON without parsing it.
  if (text === undefined || !/"kind"\s*:\s*"/.test(text)) return undefined;
  const json: JsonResource = Object(tryParseJson(text));
  return typeof json.kind === 'string' ? json : undefined;
}

function decodeCustomResource(value: Uint8Array): KubernetesObject | undefined {
  const json = parseJsonResource(value);
  if (json === undefined) return undefined;
  const { kind, apiVersion, metadata, ...otherFields } = json;
  const { managedFields: _, ...shownMetadata } = metadata ?? {};
  return createKubernetesObject(
    kind,
    flattenJson(otherFields),
    () => new Map(Object.entries(flattenJson({ metadata: shownMetadata }))),
  );
}

/** Returns the leaf values of nested JSON by dotted path. */
function flattenJson(tree: object, path = ''): Readonly<Record<string, string>> {
  return Object.fromEntries(
    Object.entries(tree).flatMap(([name, value]: [string, unknown]) =>
      typeof value === 'object' && value !== null
        ? Object.entries(flattenJson(value, `${path}${name}.`))
        : [[`${path}${name}`, String(value)]],
    ),
  );
}

function createKubernetesObject(
  kind: string,
  summaryFields: Readonly<Record<string, string | undefined>>,
  buildValuesByPath: () => KubernetesObject['valuesByPath'],
): KubernetesObject {
  const nonEmptyFields = Object.entries(summaryFields).flatMap(([name, value]) =>
    value ? [[name, value] as const] : [],
  );
  return {
    kind,
    summaryFields: new Map(nonEmptyFields),
    // Lazy, because most objects are shown only as a one-line summary.
    get valuesByPath() {
      return buildValuesByPath();
    },
  };
}

/** Reads the write time, by kind: a Lease's `renewTime` (nodes renew every 10 s) or an Event's `lastTimestamp`. */
const TIME_EXTRACTORS: Readonly<Record<string, (object: ProtoMessage) => number | undefined>> = {
  Lease: (lease) => decodeKubernetesTimeMs(lease.getMessage(2)?.getMessage(4)),
  Event: (event) => decodeKubernetesTimeMs(event.getMessage(7)),
};

type SummaryExtractor = (object: ProtoMessage) => Readonly<Record<string, string | undefined>>;

const summarizeWorkload: SummaryExtractor = (object) => {
  const spec = object.getMessage(2);
  return {
    image: formatImages(spec?.getMessage(3)?.getMessage(2)),
    replicas: spec?.has(1) ? String(spec.getUint64(1)) : '',
  };
};

/** Extracts the summary fields of the common kinds, by their field numbers in k8s.io/api (generated.proto). */
const SUMMARY_EXTRACTORS: Readonly<Record<string, SummaryExtractor>> = {
  Pod: (pod) => ({
    image: formatImages(pod.getMessage(2)),
    node: pod.getMessage(2)?.getString(10),
    phase: pod.getMessage(3)?.getString(1),
  }),
  Deployment: summarizeWorkload,
  ReplicaSet: summarizeWorkload,
  StatefulSet: summarizeWorkload,
  ConfigMap: (map) => Object.fromEntries(map.getMessages(2).map((item) => [item.getString(1), item.getString(2)])),
  Event: (event) => ({
    object: `${event.getMessage(2)?.getString(1) ?? ''} ${event.getMessage(2)?.getString(3) ?? ''}`,
    reason: event.getString(3),
    message: event.getString(4),
    count: String(event.getUint64(8)),
  }),
  Lease: (lease) => ({ holder: lease.getMessage(2)?.getString(1) }),
};

/** Returns the container images of a core/v1.PodSpec (containers = 2, each with image = 2), separated by spaces. */
function formatImages(podSpec: ProtoMessage | undefined): string {
  return (podSpec?.getMessages(2) ?? []).map((container) => container.getString(2)).join(' ');
}
