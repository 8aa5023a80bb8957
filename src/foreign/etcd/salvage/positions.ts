// Positions in etcd's history, and sets of spans between them.

import { findFirstPosition } from '../../../lib/binary-search.ts';
import { compareBigInts, maxBigInt } from '../../../lib/math.ts';
import { decodeUint64BE, isTombstone, REVISION_KEY_BYTES } from '../format/revisions.ts';

/** A change's revision and its number within that revision, as one integer that sorts as etcd's records do. */
export type Position = bigint;

/** `end` is exclusive. */
export interface Span {
  readonly start: Position;
  readonly end: Position;
}

const UNDERSCORE = 0x5f;

/** No cluster reaches such a revision, so a key that has one is damaged. */
const REVISION_MAX = 2 ** 48;

export function toPosition(revision: number, number = 0): Position {
  return (BigInt(revision) << 32n) + BigInt(number);
}

export function getRevision(position: Position): number {
  return Number(position >> 32n);
}

/** Whether etcd can have made `next` directly after `previous`. */
export function isAdjacent(previous: Position, next: Position): boolean {
  return next === previous + 1n || next === toPosition(getRevision(previous) + 1);
}

/** Returns undefined if `key` is not the key of a record. */
export function decodePosition(key: Uint8Array): Position | undefined {
  const [revision, number] = [decodeUint64BE(key), decodeUint64BE(key.subarray(9))];
  const hasShape = key[8] === UNDERSCORE && key.length === REVISION_KEY_BYTES + Number(isTombstone(key));
  return hasShape && revision < REVISION_MAX && number < 2 ** 32 ? toPosition(revision, number) : undefined;
}

export function encodePosition(position: Position): Uint8Array {
  const key = Buffer.allocUnsafe(REVISION_KEY_BYTES);
  key[8] = UNDERSCORE;
  key.writeBigUInt64BE(position >> 32n, 0);
  key.writeBigUInt64BE(BigInt.asUintN(32, position), 9);
  return key;
}

/** Returns the parts of the history before `end` that no span covers, in order. */
export function findGaps(spans: readonly Span[], end: Position): readonly Span[] {
  const gaps: Span[] = [];
  // A new cluster has revision 1, so its first change is in revision 2.
  let covered = toPosition(2);
  for (const span of [...spans, { start: end, end }].sort((a, b) => compareBigInts(a.start, b.start))) {
    if (span.start > end) break;
    if (span.start > covered) gaps.push({ start: covered, end: span.start });
    covered = maxBigInt(covered, span.end);
  }
  return gaps;
}

/** Whether one of the ordered `gaps` overlaps the span from `start` to `end`. */
export function hasGap(gaps: readonly Span[], start: Position, end?: Position): boolean {
  const gap = gaps[findFirstPosition(gaps, (each) => each.end > start)];
  return gap !== undefined && (end === undefined || (start < end && gap.start < end));
}
