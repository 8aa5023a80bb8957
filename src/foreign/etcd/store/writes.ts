import type {
  EntryWrites,
  ForeignMember,
  KeyWrite,
  LogEntry,
  WritesExtractor,
} from '../../../inspect/model/foreign-entry.ts';
import type { ObjectMetadata } from '../../../inspect/model/kubernetes-write.ts';
import { decodeUtf8, tryDecodeUtf8 } from '../../../lib/bytes.ts';
import { FieldReader } from '../../containers/protobuf.ts';
import { decodeObjectMetadata, findWritingManager, nameProgram } from '../../kubernetes/find-writer.ts';
import { findResourcePrefix, RootFinder } from '../../kubernetes/key-roots.ts';
import {
  DeleteRangeRequest,
  Header,
  PutRequest,
  RaftRequest,
  RequestOp,
  TxnCompare,
  TxnRequest,
} from '../format/messages.ts';
import { decodeEtcdRequest, decodeNonV3RequestId } from '../format/request.ts';
import { RequestOrigins } from '../format/request-id.ts';

/**
 * Creates a function that extracts the writes and the client of each etcd entry. The client is the first of these
 * that is known: the program or node that the write of a Kubernetes object shows, the authenticated user, the member
 * that received the request. For speed, writes are decoded only as far as needed. Pass entries in log order.
 */
export function createEtcdWritesExtractor(members: readonly ForeignMember[]): WritesExtractor {
  const origins = new RequestOrigins();
  for (const member of members) origins.addMember(member);
  const programs = new ProgramTracker();
  const finder = new RootFinder();
  let nextIndex = 0n;
  return (entry) => {
    // An entry that is damaged or not selected may have changed any object.
    if (entry.index !== nextIndex) programs.clear();
    nextIndex = entry.index + 1n;
    const request = new WriteRequestReader(entry.command, finder);
    if (!request.isWrite) return extractFromOtherEntry(entry, origins);
    const client = programs.observe(request) || request.user || describeReceivingMember(origins, request.id);
    return { kind: 'command', client, changes: request.changes };
  };
}

/** How many objects `ProgramTracker` remembers before it starts over. The next update of each then has no program. */
const TRACKED_OBJECTS_MAX = 50_000;

/** Remembers the last version of each Kubernetes object, because only a comparison shows which program wrote. */
class ProgramTracker {
  readonly #lastWrites = new Map<string, { readonly expectedRevision: number; readonly object: ObjectMetadata }>();

  clear(): void {
    this.#lastWrites.clear();
  }

  observe({ changes, firstPutValue, expectedRevision }: WriteRequestReader): string | undefined {
    const key = changes[0]?.key ?? '';
    const last = this.#lastWrites.get(key);
    // An update that expects a revision which an earlier write has replaced fails.
    if (expectedRevision && last !== undefined && expectedRevision <= last.expectedRevision) return undefined;
    this.#lastWrites.delete(key);
    const object = expectedRevision === undefined ? undefined : firstPutValue && decodeObjectMetadata(firstPutValue);
    if (expectedRevision === undefined || object === undefined) return undefined;
    if (this.#lastWrites.size >= TRACKED_OBJECTS_MAX) this.clear();
    // The creation of a known object fails, unless its lease has ended.
    if (expectedRevision > 0 || last === undefined) this.#lastWrites.set(key, { expectedRevision, object });
    return nameProgram(findWritingManager(expectedRevision === 0 ? null : last?.object, object), object);
  }
}

/** Handles an entry that is not a put, a delete or a transaction. */
function extractFromOtherEntry({ command, foreign }: LogEntry, origins: RequestOrigins): EntryWrites {
  const { shownKind: kind = 'unknown', member: changedMember, changes = [] } = foreign?.payload ?? {};
  if (changedMember !== undefined) origins.addMember(changedMember);
  const header = decodeEtcdRequest(command)?.header;
  return {
    kind,
    client: header?.user || describeReceivingMember(origins, header?.id ?? decodeNonV3RequestId(command)),
    changes,
  };
}

function describeReceivingMember(origins: RequestOrigins, id: bigint): string | undefined {
  const member = origins.findMemberName(id);
  return member && `via ${member}`;
}

/** The operations have the same order in both messages. */
const REQUEST_OP_OFFSET = RaftRequest.put - RequestOp.put;

/** A minimal decoding of a request: only its writes and its sender. `decodeEtcdRequest` is the full decoder. */
class WriteRequestReader {
  readonly changes: KeyWrite[] = [];
  firstPutValue: Uint8Array | undefined;
  /** The revision that a transaction expects its key to have, as in every write of the API server. */
  expectedRevision: number | undefined;
  user = '';
  id = 0n;
  readonly isWrite: boolean;
  readonly #finder: RootFinder;

  constructor(bytes: Uint8Array, finder: RootFinder) {
    this.#finder = finder;
    const request = new FieldReader(bytes);
    let hasOperation = false;
    for (let field = request.readFieldNumber(); field !== 0; field = request.readFieldNumber()) {
      const opField = field - REQUEST_OP_OFFSET;
      if (field === RaftRequest.header) this.#readHeader(request.readMessage());
      else if (!request.isVarint && opField >= RequestOp.put && opField <= RequestOp.txn) {
        hasOperation = true;
        this.#readOperation(opField, request.readMessage());
      } else if (field === RaftRequest.id) request.skip();
      // Any other field means another kind of request, a membership change or API v2.
      else break;
    }
    this.isWrite = hasOperation && request.isValid && request.isAtEnd;
  }

  #readHeader(header: FieldReader): void {
    for (let field = header.readFieldNumber(); field !== 0; field = header.readFieldNumber()) {
      if (field === Header.id) this.id = header.readUint64();
      else if (field === Header.username) this.user = decodeUtf8(header.readBytes());
      else header.skip();
    }
  }

  #readOperation(opField: number, operation: FieldReader): void {
    if (opField === RequestOp.put) this.#readPut(operation);
    if (opField === RequestOp.deleteRange) this.#readDelete(operation);
    if (opField !== RequestOp.txn) return;
    for (let field = operation.readFieldNumber(); field !== 0; field = operation.readFieldNumber()) {
      if (field === TxnRequest.compare) this.#readCompare(operation.readMessage());
      else {
        const step = operation.readMessage();
        this.#readOperation(step.readFieldNumber(), step.readMessage());
      }
    }
  }

  #readCompare(compare: FieldReader): void {
    for (let field = compare.readFieldNumber(); field !== 0; field = compare.readFieldNumber()) {
      if (field === TxnCompare.modRevision) this.expectedRevision = compare.readNumber();
      else compare.skip();
    }
  }

  #readPut(put: FieldReader): void {
    let key = '';
    let value: Uint8Array | undefined;
    let keepsValue = false;
    for (let field = put.readFieldNumber(); field !== 0; field = put.readFieldNumber()) {
      if (field === PutRequest.key) key = readKey(put);
      else if (field === PutRequest.value) value = put.readBytes();
      else if (field === PutRequest.ignoreValue) keepsValue = put.readNumber() !== 0;
      else put.skip();
    }
    this.firstPutValue ??= value;
    if (value !== undefined) this.#finder.observe(key, value);
    const valueBytes = keepsValue ? undefined : (value?.length ?? 0);
    this.changes.push({ op: 'put', key, group: findResourcePrefix(key, this.#finder.roots), valueBytes });
  }

  #readDelete(range: FieldReader): void {
    let key = '';
    let isRange = false;
    for (let field = range.readFieldNumber(); field !== 0; field = range.readFieldNumber()) {
      if (field === DeleteRangeRequest.key) key = readKey(range);
      else {
        if (field === DeleteRangeRequest.rangeEnd) isRange = true;
        range.skip();
      }
    }
    this.changes.push(
      isRange ? { op: 'delete-range', key } : { op: 'delete', key, group: findResourcePrefix(key, this.#finder.roots) },
    );
  }
}

function readKey(reader: FieldReader): string {
  const bytes = reader.readBytes();
  // `decodeUtf8` alone would give the same result, but `tryDecodeUtf8` is faster for ASCII.
  return tryDecodeUtf8(bytes) ?? decodeUtf8(bytes);
}
