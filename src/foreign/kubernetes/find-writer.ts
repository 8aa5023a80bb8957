// Finds the program that made a write to a Kubernetes object. `metadata.managedFields` records which program
// ("manager") owns which fields, not who wrote last: a deletion, a binding or the removal of a field leaves no entry.
// So only the difference between the entries of two versions shows the writer.

import type { ManagerEntry, ObjectMetadata } from '../../inspect/model/kubernetes-write.ts';
import { decodeUtf8, startsWith } from '../../lib/bytes.ts';
import { isRecord, isShallowJson, tryParseJson } from '../../lib/json.ts';
import { FieldReader } from '../containers/protobuf.ts';
import { decodeEnvelope, OPEN_BRACE, PROTOBUF_PREFIX } from './decode-object.ts';
import { AnyObject, Envelope, LeaseSpec, ManagedFields, ObjectMeta, Timestamp } from './messages.ts';

/**
 * Returns the entry of the manager that turned `before` into `after`, or undefined if they do not prove one. `before`
 * is null for a creation, and undefined if it is unknown.
 */
export function findWritingManager(
  before: ObjectMetadata | null | undefined,
  after: ObjectMetadata | undefined,
): ManagerEntry | undefined {
  if (before === undefined || after === undefined) return undefined;
  const oldEntries = before?.entries ?? [];
  let candidates = after.entries.filter(({ manager, scope, time, fieldsBytes }) => {
    const old = oldEntries.find((entry) => entry.manager === manager && entry.scope === scope);
    // An update that gains a field sets the time, even if the second is the same. An apply need not set it.
    return old === undefined || time > old.time || (fieldsBytes > old.fieldsBytes && scope.startsWith('Update'));
  });
  // A client can send entries of its own, as when it restores a backup. They are older than the object's last write.
  const earliestTime = Math.max(1, after.createdAt - 1, ...oldEntries.map(({ time }) => time));
  // Only its owner changes a key of a ConfigMap or Secret without a trace, and only within the second of its entry.
  if (candidates.length === 0 && after.shape !== undefined && after.shape === before?.shape)
    candidates = after.entries.filter(({ time }) => time >= earliestTime);
  const [writer] = candidates;
  return candidates.length === 1 && writer !== undefined && writer.time >= earliestTime ? writer : undefined;
}

/** Every node runs a `kubelet`, so a node's Lease is attributed to its holder, unless it records other managers. */
export function nameProgram(writer: ManagerEntry | undefined, object: ObjectMetadata | undefined): string | undefined {
  const isByHolder = writer?.manager === 'kubelet' || object?.entries.length === 0;
  return (isByHolder && object?.node) || writer?.manager;
}

/** Returns undefined for encrypted objects and other values. `decodeStoredObject` is too slow to run for every entry. */
export function decodeObjectMetadata(value: Uint8Array): ObjectMetadata | undefined {
  if (value[0] === OPEN_BRACE) return parseJsonMetadata(value);
  const envelope = decodeEnvelope(value);
  if (envelope === undefined) return undefined;
  const object = new FieldReader(envelope.body);
  return object.readFieldNumber() === AnyObject.metadata ? readProtobufMetadata(object, envelope.kind) : undefined;
}

/** Whether the deletion of an object has begun. It is fast enough to run for every value. */
export function isTerminatingObject(value: Uint8Array): boolean {
  if (value[0] === OPEN_BRACE) {
    const text = Buffer.from(value.buffer, value.byteOffset, value.length);
    return text.includes('"deletionTimestamp"') && Boolean(parseJsonMetadata(value)?.deletedAt);
  }
  if (!startsWith(value, PROTOBUF_PREFIX)) return false;
  let reader = new FieldReader(value, PROTOBUF_PREFIX.length);
  for (const wanted of [Envelope.raw, AnyObject.metadata, ObjectMeta.deletionTimestamp]) {
    for (let field = reader.readFieldNumber(); field !== wanted; field = reader.readFieldNumber()) {
      if (field === 0) return false;
      reader.skip();
    }
    const message = reader.readMessage();
    if (!reader.isValid) return false;
    reader = message;
  }
  return true;
}

function readProtobufMetadata(object: FieldReader, kind: string): ObjectMetadata {
  const result: ObjectMetadata = { uid: '', generation: 0, createdAt: 0, deletedAt: 0, entries: [] };
  const bytes = object.readBytes();
  const metadata = new FieldReader(bytes);
  let isNodeLease = false;
  // The deletionTimestamp is the end of the grace period.
  for (let field = metadata.readFieldNumber(); field !== 0; field = metadata.readFieldNumber()) {
    if (field === ObjectMeta.namespace && kind === 'Lease')
      isNodeLease = decodeUtf8(metadata.readBytes()) === 'kube-node-lease';
    else if (field === ObjectMeta.uid) result.uid = decodeUtf8(metadata.readBytes());
    else if (field === ObjectMeta.generation) result.generation = metadata.readNumber();
    else if (field === ObjectMeta.creationTimestamp) result.createdAt = readSeconds(metadata.readMessage());
    else if (field === ObjectMeta.deletionTimestamp) result.deletedAt = readSeconds(metadata.readMessage());
    else if (field === ObjectMeta.deletionGracePeriodSeconds) result.deletedAt -= metadata.readNumber();
    else if (field === ObjectMeta.managedFields) result.entries.push(readManagerEntry(metadata.readMessage()));
    else metadata.skip();
  }
  const spec = isNodeLease && object.readFieldNumber() === AnyObject.spec ? object.readMessage() : undefined;
  if (spec?.readFieldNumber() === LeaseSpec.holderIdentity) result.node = decodeUtf8(spec.readBytes());
  if (kind !== 'ConfigMap' && kind !== 'Secret') return result;
  let keyCount = 0;
  for (; object.readFieldNumber() !== 0; object.skip()) keyCount++;
  result.shape = `${bytes.length} ${keyCount}`;
  return result;
}

function readManagerEntry(reader: FieldReader): ManagerEntry {
  const entry = { manager: '', scope: '', time: 0, fieldsBytes: 0 };
  for (let field = reader.readFieldNumber(); field !== 0; field = reader.readFieldNumber()) {
    if (field === ManagedFields.manager) entry.manager = decodeUtf8(reader.readBytes());
    else if (
      field === ManagedFields.operation ||
      field === ManagedFields.apiVersion ||
      field === ManagedFields.subresource
    )
      entry.scope += decodeUtf8(reader.readBytes());
    else if (field === ManagedFields.time) entry.time = readSeconds(reader.readMessage());
    else if (field === ManagedFields.fieldsV1) entry.fieldsBytes = reader.readBytes().length;
    else reader.skip();
  }
  return entry;
}

function readSeconds(time: FieldReader): number {
  return time.readFieldNumber() === Timestamp.seconds ? time.readNumber() : 0;
}

/** Parses a time of Kubernetes, which is always in UTC. */
export function parseSeconds(time: unknown): number {
  return (typeof time === 'string' && new Date(time).getTime() / 1000) || 0;
}

function parseJsonMetadata(value: Uint8Array): ObjectMetadata | undefined {
  const text = decodeUtf8(value);
  // This cheap test rejects most other JSON without parsing it.
  const { metadata } = Object(text.includes('"metadata":{') && tryParseJson(text));
  if (!isRecord(metadata)) return undefined;
  const { uid = '', generation, creationTimestamp, deletionTimestamp, managedFields } = metadata;
  return {
    uid: typeof uid === 'string' ? uid : '',
    generation: typeof generation === 'number' ? generation : 0,
    createdAt: parseSeconds(creationTimestamp),
    deletedAt: parseSeconds(deletionTimestamp),
    entries: (Array.isArray(managedFields) ? managedFields.filter(isRecord) : []).map((entry) => {
      const { manager, operation, apiVersion, subresource, time, fieldsV1 = {} } = entry;
      return {
        manager: typeof manager === 'string' ? manager : '',
        scope: [operation, apiVersion, subresource].filter((part) => typeof part === 'string').join(''),
        time: parseSeconds(time),
        fieldsBytes: isShallowJson(fieldsV1) ? JSON.stringify(fieldsV1).length : 0,
      };
    }),
  };
}
