// Presents the revisions in a database or backup of etcd as a log, so that every view of a log works on it. Each
// revision after the last compaction becomes the request that makes its changes. Its index is the revision.

import { basename } from 'node:path';
import { toKeyBytes } from '../../../inspect/model/binary-key.ts';
import { ForeignDetails, type LogEntry } from '../../../inspect/model/foreign-entry.ts';
import type {
  ForeignFormat,
  ForeignLogVisitor,
  ForeignReader,
  LogLocation,
} from '../../../inspect/model/log-format.ts';
import { concatBytes } from '../../../lib/bytes.ts';
import type { ReadSteps } from '../../../logfmt/window.ts';
import { readBoltMeta } from '../../containers/bbolt-pages.ts';
import { FieldReader } from '../../containers/protobuf.ts';
import { readAhead } from '../../containers/read-ahead.ts';
import { encodeProtoField, encodeProtoMessage } from '../../containers/replace-fields.ts';
import { decodeEtcdPayload, ENTRY_NORMAL } from '../format/describe-entry.ts';
import { DeleteRangeRequest, KeyValue, PutRequest, RaftRequest, RequestOp, TxnRequest } from '../format/messages.ts';
import { isTombstone, REVISION_KEY_BYTES } from '../format/revisions.ts';
import { decodeRecord, type KeyRecord, openEtcdDatabase } from './records.ts';

/** Returns the location at which the revisions of a file are read. `walFormat` supplies what they share with a WAL. */
export function toRevisionLog(walFormat: ForeignFormat, path: string, name: string): LogLocation {
  const { layout: _, ...shared } = walFormat;
  const segment = { path, name: basename(name), firstIndex: undefined, format: { ...shared, ...REVISIONS_FORMAT } };
  return { kind: 'file', path: name, segments: [segment], end: 'last' };
}

const REVISIONS_FORMAT: Partial<ForeignFormat> = {
  isNumberedByRevision: true,
  canIndexesRepeat: false,
  recordsClusterId: false,
  createReader: (visitor) => new RevisionReader(visitor),
  measureRecord,
  decodeEntry: (bytes, offset, otherRecords = []) =>
    toRevisionEntry([...otherRecords, bytes].map((each) => decodeRecordAt(each, offset))),
};

export function describeCompleteness(revisions: string): string {
  return `The files contain every change in revisions ${revisions}. Other changes may be missing.`;
}

class RevisionReader implements ForeignReader {
  committedThrough = 0n;
  readonly metadata = {};
  readonly #visitor: ForeignLogVisitor;

  constructor(visitor: ForeignLogVisitor) {
    this.#visitor = visitor;
  }

  *read(): ReadSteps<void> {
    const transactionId = (yield* readBoltMeta())?.transactionId;
    yield* readAhead(this.#readRevisions());
    if ((yield* readBoltMeta())?.transactionId !== transactionId) this.#report('etcd wrote to it during the read');
  }

  *#readRevisions(): ReadSteps<void> {
    let records: KeyRecord[] = [];
    const flush = () => {
      const entry = toRevisionEntry(records);
      records = [];
      if (entry === undefined || entry.index <= this.committedThrough) return;
      this.committedThrough = entry.index;
      this.#visitor.onEntry(entry);
    };
    const database = yield* openEtcdDatabase((page, reason) => this.#report(`page ${page} is damaged: ${reason}`));
    if (database === undefined) return this.#report('both copies of its metadata are damaged');
    yield* database.readRecords((record) => {
      if (record.revision !== records[0]?.revision) flush();
      if (record.revision > database.firstRevision) records.push(record);
    });
    flush();
  }

  #report(detail: string): void {
    this.#visitor.onProblem({ kind: 'damaged-page', offset: 0, length: 0, detail, fatal: true });
  }
}

/** Builds the entry for the records of one revision. Its offset is that of the last record. */
function toRevisionEntry(records: readonly KeyRecord[]): LogEntry | undefined {
  const last = records.at(-1);
  if (last === undefined) return undefined;
  const encodeStep = (record: KeyRecord) =>
    encodeProtoField(
      TxnRequest.success,
      encodeProtoField(record.stored ? RequestOp.put : RequestOp.deleteRange, encodeRequest(record)),
    );
  const command =
    records.length === 1
      ? encodeProtoField(last.stored ? RaftRequest.put : RaftRequest.deleteRange, encodeRequest(last))
      : encodeProtoField(RaftRequest.txn, concatBytes(records.map(encodeStep)));
  const earlierOffsets = records.slice(0, -1).map(({ offset }) => offset);
  const foreign = new ForeignDetails(() => decodeEtcdPayload(ENTRY_NORMAL, command), last.bytes, { earlierOffsets });
  return { offset: last.offset, index: BigInt(last.revision), term: 0n, command, foreign };
}

function encodeRequest({ key, stored }: KeyRecord): Uint8Array {
  if (stored === undefined) return encodeProtoMessage(DeleteRangeRequest, { key: toKeyBytes(key) });
  return encodeProtoMessage(PutRequest, {
    key: toKeyBytes(key),
    value: stored.value,
    lease: stored.lease || undefined,
  });
}

export function decodeRecordAt(bytes: Uint8Array, offset: number): KeyRecord {
  const keyBytes = measureRevisionKey(bytes);
  return decodeRecord(bytes.subarray(0, keyBytes), bytes.subarray(keyBytes, measureRecord(bytes)), offset);
}

function measureRevisionKey(bytes: Uint8Array): number {
  return REVISION_KEY_BYTES + (isTombstone(bytes) ? 1 : 0);
}

/** A record has no length of its own. Its fields ascend, and the next record or the padding begins with a zero. */
function measureRecord(bytes: Uint8Array): number {
  const reader = new FieldReader(bytes, measureRevisionKey(bytes));
  for (let previousField = 0; ;) {
    const end = reader.offset;
    if (end >= bytes.length) return end + 1;
    const field = bytes[end] === 0 ? 0 : reader.readFieldNumber();
    if (field <= previousField || field > KeyValue.lease) return end;
    reader.skip();
    // The field is cut off, so ask for more.
    if (!reader.isValid) return 2 * bytes.length;
    previousField = field;
  }
}
