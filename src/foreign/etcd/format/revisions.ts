// Reads the `key` bucket of etcd's database, which has one record per uncompacted change, keyed by revision.

import { decodeUtf8 } from '../../../lib/bytes.ts';
import type { BoltItem } from '../../containers/bbolt-pages.ts';
import { FieldReader } from '../../containers/protobuf.ts';
import { KeyValue } from './messages.ts';

/** The length of a record key: the main revision (8 bytes), an underscore, and the sub-revision (8 bytes). */
export const REVISION_KEY_BYTES = 17;

const UNDERSCORE = 0x5f;

/** The byte `t`, which is appended to the record key of a delete. */
const TOMBSTONE_MARKER = 0x74;

/** Matches the start of a record whose key is one of Kubernetes or OpenShift. */
const KUBERNETES_RECORD_PATTERN = /^.{2,3}\/(registry|kubernetes\.io)\//s;

/** Validates the records of the `key` bucket, and tracks the latest revision and the number of live keys. */
export class RevisionCounter {
  /** The revision of the last change or compaction. */
  lastRevision: number;
  liveKeyCount = 0;
  hasKubernetesKeys = false;
  readonly compactedRevision: number;
  /** Describes the first changes that are missing after the last compaction. */
  gap: string | undefined;
  lastItem: BoltItem | undefined;
  readonly #firstRevision: number;
  #nextSubRevision = 0;

  /** Takes the revisions of the last finished and the last scheduled compaction. */
  constructor({ compacted, scheduled }: { readonly compacted: number; readonly scheduled: number }) {
    this.compactedRevision = compacted;
    this.lastRevision = Math.max(1, compacted, scheduled);
    this.#firstRevision = this.lastRevision;
  }

  /** Counts a record. Returns a description of the problem if it is invalid, otherwise undefined. */
  addRecord(item: BoltItem): string | undefined {
    const { key, value, isBucket } = item;
    if (isBucket || key.length < REVISION_KEY_BYTES || key[8] !== UNDERSCORE) return 'has a key that is not a revision';
    const revision = decodeUint64BE(key);
    if (revision > this.#firstRevision) this.gap ??= this.#findGap(revision, decodeSubRevision(key));
    this.lastItem = item;
    this.lastRevision = Math.max(this.lastRevision, revision);
    const version = decodeKeyVersion(value);
    if (version === undefined) return `revision ${revision} cannot be decoded`;
    this.hasKubernetesKeys ||= KUBERNETES_RECORD_PATTERN.test(decodeUtf8(value.subarray(0, 20)));
    // Up to the compacted revision, each key has one record. After it, a key's `version` is 1 when it is created.
    const isDelete = isTombstone(key);
    if (revision <= this.compactedRevision) this.liveKeyCount += isDelete || version === 0 ? 0 : 1;
    else if (isDelete) this.liveKeyCount--;
    else if (version === 1) this.liveKeyCount++;
    return undefined;
  }

  /** etcd numbers its revisions, and the changes in each, consecutively. Only a compaction removes records. */
  #findGap(revision: number, subRevision: number): string | undefined {
    const next = this.lastRevision + 1;
    if (revision === next + 1) return `revision ${next} is missing`;
    if (revision > next) return `revisions ${next} to ${revision - 1} are missing`;
    const expected = revision === next ? 0 : this.#nextSubRevision;
    this.#nextSubRevision = subRevision + 1;
    return subRevision === expected ? undefined : `part of revision ${revision} is missing`;
  }
}

/** Returns the position of a change in its revision. */
export function decodeSubRevision(recordKey: Uint8Array): number {
  return decodeUint64BE(recordKey, 9);
}

export function isTombstone(recordKey: Uint8Array): boolean {
  return recordKey[REVISION_KEY_BYTES] === TOMBSTONE_MARKER;
}

/** Returns the `version` of an mvccpb.KeyValue, or undefined if any field is malformed. */
export function decodeKeyVersion(value: Uint8Array): number | undefined {
  const reader = new FieldReader(value);
  let version = 0;
  for (let field = reader.readFieldNumber(); field !== 0; field = reader.readFieldNumber()) {
    if (field === KeyValue.version) version = reader.readNumber();
    else if (field === KeyValue.key || field === KeyValue.value) reader.readBytes();
    else if (field === KeyValue.createRevision || field === KeyValue.modRevision || field === KeyValue.lease)
      reader.readNumber();
    else reader.skip();
  }
  return reader.isValid ? version : undefined;
}

/** Decodes the big-endian uint64 at `offset`. Returns 0 if `bytes` is missing or too short. */
export function decodeUint64BE(bytes: Uint8Array | undefined, offset = 0): number {
  if (bytes === undefined || bytes.length < offset + 8) return 0;
  let value = 0;
  for (let i = 0; i < 8; i++) value = value * 256 + (bytes[offset + i] ?? 0);
  return value;
}
