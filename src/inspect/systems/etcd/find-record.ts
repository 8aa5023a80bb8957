import { getUint32 } from '../../../lib/bytes.ts';
import { crc32c } from '../../../logfmt/containers/crc32c.ts';
import type { FileWindow, Reading } from '../../../logfmt/window.ts';
import { RECORD_HEAD_BYTES, type RecordHead, recordHeadAt } from './record.ts';

const SECTOR_BYTES = 512;

/** The fields LENGTH and PADDING of a record. */
const LENGTH_BYTES = 8;

/** A record that is whole, in the window at `at`. */
export interface FoundRecord {
  readonly offset: number;
  readonly head: RecordHead;
  readonly data: Uint8Array;
}

/** The whole record at an offset. It may have a wrong checksum. */
export function* recordAt(window: FileWindow, offset: number): Reading<FoundRecord | undefined> {
  yield* window.load(offset, Math.min(RECORD_HEAD_BYTES, window.fileBytes - offset));
  const head = recordHeadAt(window.bytes, offset - window.base);
  return head?.isSound === true && (yield* window.load(offset, head.bytes))
    ? heldRecord(window, offset)
    : undefined;
}

/** As `recordAt`, if the window has the record. Nearly always it does, and a generator takes longer than all the rest. */
export function heldRecord(window: FileWindow, offset: number): FoundRecord | undefined {
  if (!window.contains(offset, RECORD_HEAD_BYTES) && !window.contains(offset, window.fileBytes - offset))
    return undefined;
  const head = recordHeadAt(window.bytes, offset - window.base);
  if (head?.isSound !== true || !window.contains(offset, head.bytes)) return undefined;
  const start = offset - window.base + head.dataAt;
  return { offset, head, data: window.bytes.subarray(start, start + head.dataBytes) };
}

export interface Search {
  readonly from: number;
  readonly dataEnd: number;
  /** Checksums that the next record can continue. */
  readonly continuations: readonly number[];
}

/**
 * The next record after damage, and the checksum that it continues. Values can contain anything, so either it continues
 * the damaged record, or the record after it continues it.
 */
export function* findNextRecord(
  window: FileWindow,
  { from, dataEnd, continuations }: Search,
  budget: { bytesLeft: number },
): Reading<{ readonly offset: number; readonly before: number | undefined } | undefined> {
  for (let offset = from; offset < dataEnd && budget.bytesLeft > 0; offset += 8) {
    const candidate = yield* recordAt(window, offset);
    if (candidate === undefined) continue;
    const { head, data } = candidate;
    budget.bytesLeft -= (continuations.length + 1) * head.bytes;
    const { crc, type } = head;
    const before = type === 'crc' ? crc : continuations.find((continued) => crc32c(data, continued) === crc);
    if (before !== undefined) return { offset, before };
    const end = offset + head.bytes;
    const follower = end < dataEnd ? yield* recordAt(window, end) : undefined;
    budget.bytesLeft -= follower?.head.bytes ?? 0;
    const isFollowed =
      follower === undefined
        ? end >= dataEnd
        : follower.head.crc === (follower.head.type === 'crc' ? crc : crc32c(follower.data, crc));
    if (isFollowed) return { offset, before: undefined };
  }
  return undefined;
}

/**
 * Whether the last write of a file did not finish, as etcd decides it (isTornEntry): the record goes beyond the end of
 * the file, or one of its sectors is still zero.
 */
export function* looksUnfinished(window: FileWindow, offset: number): Reading<boolean> {
  if (!(yield* window.load(offset, LENGTH_BYTES))) return true;
  const at = offset - window.base;
  // Without the highest byte, which is PADDING.
  const length = getUint32(window.bytes, at) + (getUint32(window.bytes, at + 4) & 0xffffff) * 2 ** 32;
  // Zeros are the space for later records.
  if (length === 0) return true;
  const end = offset + LENGTH_BYTES + length;
  if (end > window.fileBytes) return true;
  for (let from = offset + LENGTH_BYTES; from < end; ) {
    const to = Math.min(end, (Math.floor(from / SECTOR_BYTES) + 1) * SECTOR_BYTES);
    if (yield* isZero(window, from, to)) return true;
    from = to;
  }
  return false;
}

function* isZero(window: FileWindow, from: number, to: number): Reading<boolean> {
  if (!(yield* window.load(from, to - from))) return false;
  return window.bytes.subarray(from - window.base, to - window.base).every((byte) => byte === 0);
}
