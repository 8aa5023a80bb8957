// Finds the client that last wrote a Kubernetes object. `metadata.managedFields` lists the writers ("managers").

import { areBytesEqual, decodeUtf8, encodeUtf8, startsWith, tryDecodeUtf8 } from '../../../lib/bytes.ts';
import { FieldReader } from '../../../logfmt/containers/protobuf.ts';
import { OPEN_BRACE, PROTOBUF_PREFIX } from './kubernetes/decode-object.ts';

/** The namespace in which each Kubernetes node has a Lease that it renews every 10 s. */
const NODE_LEASE_NAMESPACE = encodeUtf8('kube-node-lease');
const LEASE_KIND = encodeUtf8('Lease');

/**
 * Returns the last writer that a Kubernetes object records: a program such as `kubelet`, or the node that holds a
 * Lease. Decodes as little as possible, because it runs for every log entry.
 */
export function findKubernetesWriter(value: Uint8Array): string | undefined {
  if (!startsWith(value, PROTOBUF_PREFIX)) return value[0] === OPEN_BRACE ? findJsonWriter(value) : undefined;
  const envelope = new FieldReader(value, PROTOBUF_PREFIX.length);
  if (envelope.readFieldNumber() !== 1) return undefined;
  const typeMeta = envelope.readMessage();
  return envelope.readFieldNumber() === 2 ? findProtobufWriter(envelope.readMessage(), typeMeta) : undefined;
}

/** Matches the manager and the time of a `managedFields` entry in JSON. Other string fields may come between the two. */
const MANAGED_FIELDS_PATTERN = /"manager":"([^"]+)","operation":"[^"]*"(?:,"[^"]*":"[^"]*")*?,"time":"([^"]*)"/g;

/** Returns the latest manager of a custom resource. A regular expression is several times faster than parsing. */
function findJsonWriter(value: Uint8Array): string | undefined {
  const text = Buffer.from(value.buffer, value.byteOffset, value.length).toString('latin1');
  let manager: string | undefined;
  let latestIsoTime = '';
  for (const [, name, time = ''] of text.matchAll(MANAGED_FIELDS_PATTERN)) {
    if (time < latestIsoTime) continue;
    latestIsoTime = time;
    manager = name;
  }
  return manager;
}

/** Returns the latest manager in an object's metadata (field 1) or, for a node's Lease, its holder. */
function findProtobufWriter(object: FieldReader, typeMeta: FieldReader): string | undefined {
  if (object.readFieldNumber() !== 1) return undefined;
  const metadata = object.readMessage();
  let manager: Uint8Array | undefined;
  let latestTimeSeconds = -1;
  // meta/v1.ObjectMeta: namespace = 3, managedFields = 17.
  for (let field = metadata.readFieldNumber(); field !== 0; field = metadata.readFieldNumber()) {
    if (field === 3) {
      if (areBytesEqual(metadata.readBytes(), NODE_LEASE_NAMESPACE) && isLease(typeMeta))
        return readLeaseHolder(object);
    } else if (field === 17) {
      const managedFieldsEntry = readManagedFieldsEntry(metadata.readMessage());
      if (managedFieldsEntry.timeSeconds < latestTimeSeconds) continue;
      latestTimeSeconds = managedFieldsEntry.timeSeconds;
      manager = managedFieldsEntry.manager;
    } else metadata.skip();
  }
  return manager && toNonEmptyText(manager);
}

/** Whether a runtime.TypeMeta (apiVersion = 1, kind = 2) has the kind `Lease`. */
function isLease(typeMeta: FieldReader): boolean {
  for (let field = typeMeta.readFieldNumber(); field !== 0; field = typeMeta.readFieldNumber()) {
    if (field === 2) return areBytesEqual(typeMeta.readBytes(), LEASE_KIND);
    typeMeta.skip();
  }
  return false;
}

function readLeaseHolder(lease: FieldReader): string | undefined {
  // Lease: spec = 2. LeaseSpec: holderIdentity = 1.
  if (lease.readFieldNumber() !== 2) return undefined;
  const spec = lease.readMessage();
  return spec.readFieldNumber() === 1 ? toNonEmptyText(spec.readBytes()) : undefined;
}

function toNonEmptyText(bytes: Uint8Array): string | undefined {
  return (tryDecodeUtf8(bytes) ?? decodeUtf8(bytes)) || undefined;
}

/** Reads a meta/v1.ManagedFieldsEntry: manager = 1, time = 4 (with seconds = 1). */
function readManagedFieldsEntry(entry: FieldReader): {
  readonly manager: Uint8Array | undefined;
  readonly timeSeconds: number;
} {
  let manager: Uint8Array | undefined;
  let timeSeconds = 0;
  for (let field = entry.readFieldNumber(); field !== 0; field = entry.readFieldNumber()) {
    if (field === 1) manager = entry.readBytes();
    else if (field === 4) {
      const timestamp = entry.readMessage();
      if (timestamp.readFieldNumber() === 1) timeSeconds = timestamp.readNumber();
    } else entry.skip();
  }
  return { manager, timeSeconds };
}
