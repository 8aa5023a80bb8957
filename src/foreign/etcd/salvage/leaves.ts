// Collects the records in the leaves of a damaged database, and tells intact ones from those that were overwritten.

import type { BinaryKey } from '../../../inspect/model/binary-key.ts';
import { EMPTY_BYTES, startsWith } from '../../../lib/bytes.ts';
import { crc32 } from '../../../logfmt/crc.ts';
import { type BoltItem, PAGE_HEADER_BYTES } from '../../containers/bbolt-pages.ts';
import type { FoundPage } from '../../containers/bbolt-scan.ts';
import { isDamagedObject } from '../../kubernetes/check-object.ts';
import { PROTOBUF_PREFIX } from '../../kubernetes/decode-object.ts';
import { RootFinder } from '../../kubernetes/key-roots.ts';
import { EMPTY_KEY } from '../format/request.ts';
import { decodeKeyVersion, REVISION_KEY_BYTES } from '../format/revisions.ts';
import { decodeRecord, type KeyRecord } from '../history/records.ts';
import type { RecordCopy, SourceFile, Stretch } from './evidence.ts';
import { decodePosition, getRevision, isAdjacent, type Position, type Span } from './positions.ts';

const SECTOR_BYTES = 512;

/** So many zeros after a value show that more than the value has been zeroed. */
const FOLLOWING_ZEROS_MIN = 16;

export interface KeyLeaf {
  /** The positions of the first and the last record; undefined if that record is damaged, or there is none. */
  readonly first: Position | undefined;
  readonly last: Position | undefined;
  readonly stretches: Stretch[];
  readonly copies: readonly RecordCopy[];
  readonly isEmpty: boolean;
  /** The last revision that is missing between two of its records. Only a compaction leaves such a gap. */
  readonly compactedThrough: number;
  /** The revisions that a restore has skipped, as far as this leaf shows them. */
  readonly bump: Span | undefined;
}

export class LeafDecoder {
  /** Other programs use keys below `/registry/` too, and their values are no objects. */
  isKubernetes = false;
  readonly #finder = new RootFinder();
  readonly #file: SourceFile;
  /** One string for all records of a key. */
  readonly #keys = new Map<BinaryKey, BinaryKey>();

  constructor(file: SourceFile) {
    this.#file = file;
  }

  /** `pageOffset` is where `page.bytes` begin in the file. Returns undefined for a leaf of another bucket. */
  decode(items: readonly BoltItem[], page: PageBytes, pageOffset: number): KeyLeaf | undefined {
    const stretches: Stretch[] = [];
    const copies: RecordCopy[] = [];
    let compactedThrough = 0;
    let bump: Span | undefined;
    let first: Position | undefined;
    let last: Position | undefined;
    for (const [i, item] of items.entries()) {
      const position = decodePosition(item.key);
      const record = position === undefined ? undefined : decodeValidRecord(item);
      const place = { end: item.valueOffset + item.value.length - pageOffset, next: items[i + 1] };
      const isLost = record === undefined || (record.stored === undefined && this.#mayHaveWrongKey(item, page, place));
      if (position === undefined || isLost || position < (stretches.at(-1)?.end ?? 0n)) {
        last = undefined;
        continue;
      }
      if (last !== undefined && !isAdjacent(last, position)) compactedThrough = getRevision(position - 1n);
      if (record.key === EMPTY_KEY) bump = { start: last === undefined ? position : last + 1n, end: position };
      if (last === undefined) stretches.push({ start: position, end: position, uniqueThrough: 0, liveThrough: 0 });
      const stretch = stretches.at(-1) as Stretch;
      stretch.end = position + 1n;
      last = position;
      if (i === 0) first = position;
      if (record.key === EMPTY_KEY) continue;
      const { value = EMPTY_BYTES, createRevision = 0, version = 0, lease = 0n } = record.stored ?? {};
      copies.push({
        position,
        key: this.#intern(record.key),
        isDelete: record.stored === undefined,
        createRevision,
        version,
        lease,
        valueCrc: crc32(value) | 0,
        quality: this.#rateValue(record.key, value, page, place),
        file: this.#file,
        offset: value.length === 0 ? 0 : item.valueOffset + value.byteOffset - item.value.byteOffset,
        bytes: value.length,
        stretch,
      });
    }
    const isEmpty = items.length === 0;
    return stretches.length > 0 || isEmpty
      ? { first, last, stretches: [...stretches], copies: [...copies], isEmpty, compactedThrough, bump }
      : undefined;
  }

  #intern(key: BinaryKey): BinaryKey {
    if (!this.#keys.has(key)) this.#keys.set(key, key);
    return this.#keys.get(key) ?? key;
  }

  /** A deletion ends with its key, so damage to its end would make it the deletion of another key. */
  #mayHaveWrongKey({ value }: BoltItem, { bytes }: PageBytes, place: RecordPlace): boolean {
    return isFollowedByForeignBytes(bytes, place) || mayBeZeroed(value, bytes, place);
  }

  #rateValue(key: BinaryKey, value: Uint8Array, page: PageBytes, place: RecordPlace): RecordCopy['quality'] {
    this.isKubernetes ||= startsWith(value, PROTOBUF_PREFIX);
    if (place.end > page.intactBytes) return 'unreadable';
    if (isFollowedByForeignBytes(page.bytes, place)) return 'suspect';
    this.#finder.observe(key, value);
    if (value.length === 0 || !mayBeZeroed(value, page.bytes, place)) return 'plain';
    const isDamaged = this.isKubernetes ? isDamagedObject(key, value, this.#finder.roots) : undefined;
    // Each object of Kubernetes in protobuf ends with a zero, so only more than one is a sign of damage.
    if (isDamaged === false && value.at(-2) !== 0 && !hasZeroedSector(value.subarray(0, -1), page.bytes))
      return 'plain';
    return isDamaged ? 'unreadable' : 'suspect';
  }
}

type PageBytes = Pick<FoundPage, 'bytes' | 'intactBytes'>;

/** Where a record ends in its page. */
interface RecordPlace {
  readonly end: number;
  readonly next: BoltItem | undefined;
}

export function decodeValidRecord({ key, value }: BoltItem) {
  if (decodeKeyVersion(value) === undefined) return undefined;
  const record = decodeRecord(key, value, 0);
  return isValidRecord(record) ? record : undefined;
}

export function isValidRecord({ key, stored, revision, bytes }: KeyRecord): boolean {
  // `etcdutl snapshot restore --bump-revision` adds an empty record.
  if (key === EMPTY_KEY) return bytes === REVISION_KEY_BYTES;
  return (
    stored === undefined || (stored.modRevision === revision && stored.createRevision <= revision && stored.version > 0)
  );
}

/** A lost write leaves old bytes in a page. If they follow a value, they may have begun inside it. */
function isFollowedByForeignBytes(page: Uint8Array, { end, next }: RecordPlace): boolean {
  if (next === undefined) return page.subarray(end, -PAGE_HEADER_BYTES).some((byte) => byte !== 0);
  return decodePosition(next.key) === undefined && next.key.some((byte) => byte !== 0);
}

/** Values have no checksum. But a disk that loses data returns zeros, and rarely stops at the end of a value. */
function mayBeZeroed(value: Uint8Array, page: Uint8Array, { end, next }: RecordPlace): boolean {
  // The rest of a page is always zeros, so the next sign of life after its last record is the next page.
  const following = () => page.subarray(end, next && end + FOLLOWING_ZEROS_MIN);
  return hasZeroedSector(value, page) || (value.at(-1) === 0 && following().every((byte) => byte === 0));
}

/** `value` is a view of `page`. */
export function hasZeroedSector(value: Uint8Array, page: Uint8Array): boolean {
  const start = value.byteOffset - page.byteOffset;
  for (let at = Math.ceil(start / SECTOR_BYTES) * SECTOR_BYTES; at < start + value.length; at += SECTOR_BYTES)
    if (page[at] === 0 && page.subarray(at, at + SECTOR_BYTES).every((byte) => byte === 0)) return true;
  return false;
}
