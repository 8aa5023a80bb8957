import { decodeUtf8, tryDecodeUtf8 } from '../../../../lib/bytes.ts';
import { FieldReader } from '../../../../logfmt/containers/protobuf.ts';
import type { EntryWrites, KeyWrite, WritesOf } from '../../entry-writes.ts';
import type { ForeignMember, LogEntry } from '../../foreign-entry.ts';
import { Origins } from '../origin.ts';
import { decodeRequest, otherId } from '../request.ts';
import { groupIn } from '../words.ts';
import { writerOf } from '../writer-of.ts';

/**
 * Who sent a request: the user who logged in, else the program or node that Kubernetes names, else the member that took it.
 * Most entries are puts, so as little as possible is decoded of them.
 */
export function etcdWrites(members: readonly ForeignMember[]): WritesOf {
  const origins = new Origins();
  for (const member of members) origins.note(member);
  return (entry) => {
    const request = new WriteRequest(entry.command);
    if (!request.isKnown) return otherWrites(entry, origins);
    const { changes, firstValue } = request;
    const client = request.user || (firstValue && writerOf(firstValue)) || via(origins, request.id);
    return { kind: 'command', client, changes };
  };
}

/** An entry that writes no key. */
function otherWrites({ command, foreign }: LogEntry, origins: Origins): EntryWrites {
  const { shownKind: kind = 'unknown', member, changes = [] } = foreign?.payload ?? {};
  if (member !== undefined) origins.note(member);
  const header = decodeRequest(command)?.header;
  return { kind, client: header?.user || via(origins, header?.id ?? otherId(command)), changes };
}

function via(origins: Origins, id: bigint): string | undefined {
  const member = origins.member({ id });
  return member && `via ${member}`;
}

/** The kinds of operations (etcdserverpb.RequestOp). In etcdserverpb.InternalRaftRequest, their numbers are higher by 2. */
const PUT = 2;
const DELETE = 3;
const TRANSACTION = 4;
const HEADER_FIELD = 100;

/** The changes in a request, and what says who sent it. See `decodeRequest`, which decodes all of it. */
class WriteRequest {
  readonly changes: KeyWrite[] = [];
  firstValue: Uint8Array | undefined;
  user = '';
  id = 0n;
  readonly isKnown: boolean;

  constructor(bytes: Uint8Array) {
    const request = new FieldReader(bytes);
    let hasOperation = false;
    for (let field = request.readTag(); field !== 0; field = request.readTag()) {
      const kind = field - 2;
      if (field === HEADER_FIELD) this.#readHeader(request.readMessage());
      else if (!request.isNumber && kind >= PUT && kind <= TRANSACTION) {
        hasOperation = true;
        this.#take(kind, request.readMessage());
      } else if (field === 1) request.skip();
      // Another request, a change of members, or a request of version 2 of the API.
      else break;
    }
    this.isKnown = hasOperation && request.isValid && request.isAtEnd;
  }

  #readHeader(header: FieldReader): void {
    for (let field = header.readTag(); field !== 0; field = header.readTag()) {
      if (field === 1) this.id = header.readUint64();
      else if (field === 2) this.user = decodeUtf8(header.readBytes());
      else header.skip();
    }
  }

  #take(kind: number, operation: FieldReader): void {
    if (kind === PUT) this.#takePut(operation);
    if (kind === DELETE) this.#takeDelete(operation);
    if (kind !== TRANSACTION) return;
    for (let field = operation.readTag(); field !== 0; field = operation.readTag()) {
      // compare = 1, success = 2, failure = 3.
      if (field === 1) operation.skip();
      else {
        const step = operation.readMessage();
        this.#take(step.readTag(), step.readMessage());
      }
    }
  }

  #takePut(put: FieldReader): void {
    let key = '';
    let value: Uint8Array | undefined;
    let keepsValue = false;
    for (let field = put.readTag(); field !== 0; field = put.readTag()) {
      if (field === 1) key = keyIn(put);
      else if (field === 2) value = put.readBytes();
      // The value stays as it was, and only the lease changes.
      else if (field === 5) keepsValue = put.readNumber() !== 0;
      else put.skip();
    }
    this.firstValue ??= value;
    const valueBytes = keepsValue ? undefined : (value?.length ?? 0);
    this.changes.push({ op: 'put', key, group: groupIn(key), valueBytes });
  }

  #takeDelete(range: FieldReader): void {
    let key = '';
    let isRange = false;
    for (let field = range.readTag(); field !== 0; field = range.readTag()) {
      if (field === 1) key = keyIn(range);
      else {
        if (field === 2) isRange = true;
        range.skip();
      }
    }
    this.changes.push(isRange ? { op: 'delete-range', key } : { op: 'delete', key, group: groupIn(key) });
  }
}

function keyIn(reader: FieldReader): string {
  const bytes = reader.readBytes();
  return tryDecodeUtf8(bytes) ?? decodeUtf8(bytes);
}
