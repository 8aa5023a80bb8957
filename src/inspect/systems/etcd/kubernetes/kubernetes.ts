import { decodeUtf8, encodeUtf8, startsWith, tryDecodeUtf8 } from '../../../../lib/bytes.ts';
import { FieldReader, ProtoMessage } from '../../../../logfmt/containers/protobuf.ts';
import { fieldTree, timeIn } from './kubernetes-tree.ts';

/** Before an object in Protocol Buffers (runtime.Unknown: the type = 1, the object = 2). Custom resources are JSON. */
const MAGIC = encodeUtf8('k8s\0');

/** Before a value that Kubernetes has encrypted: `k8s:enc:PROVIDER:VERSION:KEY:`, then bytes. */
const ENCRYPTED = encodeUtf8('k8s:enc:');

/** An object that Kubernetes keeps in etcd. */
export interface KubernetesObject {
  readonly kind: string;
  /** What people look for first, by name: image, phase, replicas. */
  readonly fields: ReadonlyMap<string, string>;
  /** All values by their paths, without the record of who wrote which. */
  readonly tree: ReadonlyMap<string, string>;
}

/** Undefined if the value is not an object of Kubernetes. */
export function kubernetesObject(value: Uint8Array): KubernetesObject | undefined {
  if (startsWith(value, MAGIC)) return inProtobuf(value.subarray(MAGIC.length));
  if (startsWith(value, ENCRYPTED)) return encrypted(value);
  return value[0] === CURLY ? inJson(value) : undefined;
}

function encrypted(value: Uint8Array): KubernetesObject {
  const head = decodeUtf8(value.subarray(ENCRYPTED.length, ENCRYPTED.length + 200));
  const [how = ''] = /^(?:[\w.-]+:){0,3}/.exec(head) ?? [];
  const fields = new Map([['key', how.slice(0, -1)]]);
  return { kind: 'encrypted by Kubernetes', fields, tree: fields };
}

/** An object line by line, with its fields by their paths. Undefined if the value is a text, or no object. */
export function kubernetesText(value: Uint8Array): string | undefined {
  const object = value[0] === CURLY ? undefined : kubernetesObject(value);
  if (object === undefined) return undefined;
  const lines = [...object.tree].map(([path, text]) =>
    text.includes('\n') ? `${path}:\n  ${text.trimEnd().replaceAll('\n', '\n  ')}` : `${path}: ${text}`,
  );
  return [`kind: ${object.kind}`, ...lines].join('\n');
}

/** If nothing else changed, the times say what happened. */
const TIME = /T\d\d:\d\d:\d\d/;

/** Of the other fields that changed, so many are named. */
const NAMED_MAX = 4;

/** What became of an object: `phase: Pending -> Running`. Empty if all its fields are as they were. */
export function differenceWords(before: KubernetesObject, after: KubernetesObject): string {
  const first = differences(before.fields, after.fields);
  if (first.length > 0) return first.join(', ');
  const all = differences(before.tree, after.tree);
  const facts = all.filter((words) => !TIME.test(words));
  const named = (facts.length > 0 ? facts : all).slice(0, NAMED_MAX);
  const others = Math.max(0, facts.length - NAMED_MAX);
  const words = named.map((each) => each.replace(/^(?:metadata|spec|status)\./, ''));
  return [...words, ...(others > 0 ? [`and ${others} more`] : [])].join(', ');
}

function differences(
  before: ReadonlyMap<string, string>,
  after: ReadonlyMap<string, string>,
): readonly string[] {
  return [...new Set([...before.keys(), ...after.keys()])].flatMap((name) => {
    const [old, now] = [before.get(name), after.get(name)];
    return old === now ? [] : [`${name}: ${old ?? '(none)'} -> ${now ?? '(none)'}`];
  });
}

/** An object on one line: `Pod, nginx:1.25, Running`. Undefined if the value is none. */
export function kubernetesWords(value: Uint8Array): string | undefined {
  const object = kubernetesObject(value);
  return object && objectWords(object);
}

export function objectWords({ kind, fields }: KubernetesObject): string {
  return [kind, ...fields.values()].join(', ');
}

/** When an object was written, if its kind exists to say that something is alive or has happened. */
export function writeTime(value: Uint8Array): number | undefined {
  if (!startsWith(value, MAGIC)) return undefined;
  // The type comes first. Most values are of other kinds, so no more of them is decoded.
  const unknown = new FieldReader(value, MAGIC.length);
  const type = unknown.readTag() === 1 ? unknown.readMessage() : undefined;
  while (type !== undefined && type.readTag() === 1) type.skip();
  const timeOf = OWN_TIMES[type === undefined ? '' : decodeUtf8(type.readBytes())];
  const object = timeOf && ProtoMessage.decode(value.subarray(MAGIC.length))?.getMessage(2);
  return object && timeOf(object);
}

/** The kind of an object; undefined if the value is none. */
export function kindOf(value: Uint8Array): string | undefined {
  if (startsWith(value, MAGIC))
    return ProtoMessage.decode(value.subarray(MAGIC.length))?.getMessage(1)?.getString(2);
  return value[0] === CURLY ? jsonIn(value)?.kind : undefined;
}

const CURLY = 0x7b;

function inProtobuf(bytes: Uint8Array): KubernetesObject | undefined {
  const unknown = ProtoMessage.decode(bytes);
  const kind = unknown?.getMessage(1)?.getString(2);
  const object = unknown?.getMessage(2);
  if (kind === undefined || object === undefined) return undefined;
  return describe(kind, FIELDS[kind]?.(object) ?? {}, () => fieldTree(kind, object));
}

interface Json {
  readonly kind: string;
  readonly metadata?: { readonly managedFields?: unknown };
  readonly [field: string]: unknown;
}

/** Undefined if the value is not an object with a kind. */
function jsonIn(value: Uint8Array): Json | undefined {
  const text = tryDecodeUtf8(value);
  // Most other JSON is found out without reading all of it.
  if (text === undefined || !/"kind"\s*:\s*"/.test(text)) return undefined;
  try {
    const json: Json = JSON.parse(text);
    return typeof json.kind === 'string' ? json : undefined;
  } catch {
    return undefined;
  }
}

/** A custom resource. Nothing is known about its fields. */
function inJson(value: Uint8Array): KubernetesObject | undefined {
  const json = jsonIn(value);
  if (json === undefined) return undefined;
  const { kind, apiVersion, metadata, ...rest } = json;
  const { managedFields: _, ...described } = metadata ?? {};
  return describe(kind, leavesOf(rest), () => new Map(Object.entries(leavesOf({ metadata: described }))));
}

/** The values in a tree, by their paths. */
function leavesOf(tree: object, path = ''): Readonly<Record<string, string>> {
  return Object.fromEntries(
    Object.entries(tree).flatMap(([name, value]: [string, unknown]) =>
      typeof value === 'object' && value !== null
        ? Object.entries(leavesOf(value, `${path}${name}.`))
        : [[`${path}${name}`, String(value)]],
    ),
  );
}

function describe(
  kind: string,
  fields: Readonly<Record<string, string | undefined>>,
  treeOf: () => KubernetesObject['tree'],
): KubernetesObject {
  const shown = Object.entries(fields).flatMap(([name, value]) => (value ? [[name, value] as const] : []));
  return {
    kind,
    fields: new Map(shown),
    // Most objects are only shown on one line.
    get tree() {
      return treeOf();
    },
  };
}

/** Each node renews its Lease every 10 s. */
const OWN_TIMES: Readonly<Record<string, (object: ProtoMessage) => number | undefined>> = {
  Lease: (lease) => timeIn(lease.getMessage(2)?.getMessage(4)),
  Event: (event) => timeIn(event.getMessage(7)),
};

type FieldsOf = (object: ProtoMessage) => Readonly<Record<string, string | undefined>>;

const workload: FieldsOf = (object) => {
  const spec = object.getMessage(2);
  return {
    image: imagesIn(spec?.getMessage(3)?.getMessage(2)),
    replicas: spec?.has(1) ? String(spec.getUint64(1)) : '',
  };
};

/** The common kinds, by the numbers of their fields in k8s.io/api (generated.proto). */
const FIELDS: Readonly<Record<string, FieldsOf>> = {
  Pod: (pod) => ({
    image: imagesIn(pod.getMessage(2)),
    node: pod.getMessage(2)?.getString(10),
    phase: pod.getMessage(3)?.getString(1),
  }),
  Deployment: workload,
  ReplicaSet: workload,
  StatefulSet: workload,
  ConfigMap: (map) =>
    Object.fromEntries(map.getMessages(2).map((item) => [item.getString(1), item.getString(2)])),
  Event: (event) => ({
    object: `${event.getMessage(2)?.getString(1) ?? ''} ${event.getMessage(2)?.getString(3) ?? ''}`,
    reason: event.getString(3),
    message: event.getString(4),
    count: String(event.getUint64(8)),
  }),
  Lease: (lease) => ({ holder: lease.getMessage(2)?.getString(1) }),
};

/** core/v1.PodSpec: containers = 2, each with its image = 2. */
function imagesIn(podSpec: ProtoMessage | undefined): string {
  return (podSpec?.getMessages(2) ?? []).map((container) => container.getString(2)).join(' ');
}
