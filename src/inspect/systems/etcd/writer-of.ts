import { areBytesEqual, decodeUtf8, encodeUtf8, startsWith, tryDecodeUtf8 } from '../../../lib/bytes.ts';
import { FieldReader } from '../../../logfmt/containers/protobuf.ts';

/** Before an object in Protocol Buffers (runtime.Unknown: the type = 1, the object = 2). */
const MAGIC = encodeUtf8('k8s\0');
const CURLY = 0x7b;

/** Each node has a Lease in this namespace, and renews it every 10 s. */
const NODE_LEASES = encodeUtf8('kube-node-lease');
const LEASE = encodeUtf8('Lease');

/**
 * Who wrote an object of Kubernetes last: a program such as `kubelet`, or the node that holds a Lease. Undefined if the value
 * is no object, or does not say. It decodes as little as possible, because it is called for each entry of a log.
 */
export function writerOf(value: Uint8Array): string | undefined {
  if (!startsWith(value, MAGIC)) return value[0] === CURLY ? writerInJson(value) : undefined;
  const unknown = new FieldReader(value, MAGIC.length);
  if (unknown.readTag() !== 1) return undefined;
  const type = unknown.readMessage();
  return unknown.readTag() === 2 ? writerIn(unknown.readMessage(), type) : undefined;
}

/** In the text of an object: other fields with a name and a time can be between these two. */
const JSON_WRITE = /"manager":"([^"]+)","operation":"[^"]*"(?:,"[^"]*":"[^"]*")*?,"time":"([^"]*)"/g;

/** Custom resources are JSON. To parse them takes several times as long. */
function writerInJson(value: Uint8Array): string | undefined {
  const text = Buffer.from(value.buffer, value.byteOffset, value.length).toString('latin1');
  let manager: string | undefined;
  let lastTime = '';
  for (const [, name, time = ''] of text.matchAll(JSON_WRITE)) {
    if (time < lastTime) continue;
    lastTime = time;
    manager = name;
  }
  return manager;
}

/** The metadata = 1 come first. In a Lease, the specification = 2 follows, which begins with the holder = 1. */
function writerIn(object: FieldReader, type: FieldReader): string | undefined {
  if (object.readTag() !== 1) return undefined;
  const metadata = object.readMessage();
  let manager: Uint8Array | undefined;
  let lastTime = -1;
  // meta/v1.ObjectMeta: namespace = 3, managedFields = 17.
  for (let field = metadata.readTag(); field !== 0; field = metadata.readTag()) {
    if (field === 3) {
      if (areBytesEqual(metadata.readBytes(), NODE_LEASES) && isLease(type)) return holderIn(object);
    } else if (field === 17) {
      const write = writeIn(metadata.readMessage());
      if (write.time < lastTime) continue;
      lastTime = write.time;
      manager = write.manager;
    } else metadata.skip();
  }
  return manager && shortText(manager);
}

/** runtime.TypeMeta: apiVersion = 1, kind = 2. */
function isLease(type: FieldReader): boolean {
  for (let field = type.readTag(); field !== 0; field = type.readTag()) {
    if (field === 2) return areBytesEqual(type.readBytes(), LEASE);
    type.skip();
  }
  return false;
}

function holderIn(lease: FieldReader): string | undefined {
  if (lease.readTag() !== 2) return undefined;
  const specification = lease.readMessage();
  return specification.readTag() === 1 ? shortText(specification.readBytes()) : undefined;
}

/** Undefined if it is empty. */
function shortText(bytes: Uint8Array): string | undefined {
  return (tryDecodeUtf8(bytes) ?? decodeUtf8(bytes)) || undefined;
}

/** meta/v1.ManagedFieldsEntry: manager = 1, time = 4 in seconds = 1. */
function writeIn(entry: FieldReader): { readonly manager: Uint8Array | undefined; readonly time: number } {
  let manager: Uint8Array | undefined;
  let time = 0;
  for (let field = entry.readTag(); field !== 0; field = entry.readTag()) {
    if (field === 1) manager = entry.readBytes();
    else if (field === 4) {
      const seconds = entry.readMessage();
      if (seconds.readTag() === 1) time = seconds.readNumber();
    } else entry.skip();
  }
  return { manager, time };
}
