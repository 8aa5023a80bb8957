import type { BoltItem } from '../../../../logfmt/containers/bbolt-pages.ts';
import { FieldReader } from '../../../../logfmt/containers/protobuf.ts';

/** Two numbers of 8 bytes with an underscore between: the revision, and the place among its changes. */
const REVISION_BYTES = 17;

const UNDERSCORE = 0x5f;

/** After the revision of a delete. */
const TOMBSTONE = 0x74;

/** Goes through the bucket `key`: a record for each change that is not compacted away. */
export class Revisions {
  /** The revision of the last change or compaction. */
  last: number;
  /** Keys that exist. */
  liveKeys = 0;
  readonly #compacted: number;

  constructor({ compacted, scheduled }: { readonly compacted: number; readonly scheduled: number }) {
    this.#compacted = compacted;
    this.last = Math.max(1, compacted, scheduled);
  }

  /** Undefined if all is well. */
  take({ key, value, isBucket }: BoltItem): string | undefined {
    if (isBucket || key.length < REVISION_BYTES || key[8] !== UNDERSCORE)
      return 'has a key that is no revision';
    const revision = uint64Of(key);
    this.last = Math.max(this.last, revision);
    const version = versionIn(value);
    if (version === undefined) return `revision ${revision} cannot be decoded`;
    // A compaction leaves one record of each key that then existed. Later, each key begins with version 1.
    const isDelete = isTombstone(key);
    if (revision <= this.#compacted) this.liveKeys += isDelete || version === 0 ? 0 : 1;
    else if (isDelete) this.liveKeys--;
    else if (version === 1) this.liveKeys++;
    return undefined;
  }
}

/** Whether a record says that its key was deleted. */
export function isTombstone(key: Uint8Array): boolean {
  return key[REVISION_BYTES] === TOMBSTONE;
}

/** The version in a record (mvccpb.KeyValue); undefined if it cannot be decoded. */
function versionIn(value: Uint8Array): number | undefined {
  const reader = new FieldReader(value);
  let version = 0;
  for (let field = reader.readTag(); field !== 0; field = reader.readTag()) {
    if (field === 4) version = reader.readNumber();
    else if (field === 1 || field === 5) reader.readBytes();
    else if (field === 2 || field === 3 || field === 6) reader.readNumber();
    else reader.skip();
  }
  return reader.isValid ? version : undefined;
}

/** The number at the start of some bytes, as etcd's database has them: with the highest byte first. 0 if there is none. */
export function uint64Of(bytes: Uint8Array | undefined): number {
  if (bytes === undefined || bytes.length < 8) return 0;
  const view = new DataView(bytes.buffer, bytes.byteOffset, 8);
  return view.getUint32(0) * 2 ** 32 + view.getUint32(4);
}
