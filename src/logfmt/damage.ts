// Classifies the damage that a scan finds in a log file. A frame is the checksummed record of one entry. TERM, INDEX
// and SIZE are the fields of its header (see `frame.ts`).

import { assertNever } from '../lib/assert.ts';
import { FRAME_COMMAND_BYTES_MAX } from '../lib/limits.ts';
import type { DamagedFrame } from './damaged-frame.ts';
import { FRAME_BYTES_MIN, FRAME_HEADER_BYTES } from './frame.ts';
import {
  countPlausibleFields,
  type ExpectedEntry,
  isPlausiblePartialHeader,
  isPlausibleSize,
  type RawFrameHeader,
} from './frame-header.ts';
import type { OrderViolation } from './frame-walker.ts';

/** The kinds of damage. docs/internals/format.md explains each kind and how a node handles it. */
export type ProblemKind =
  /** The last write did not finish, so nothing from here on was acknowledged. */
  | 'torn-tail'
  /** Preallocated zeros. Normal after a crash. */
  | 'zero-tail'
  /** Bytes after the last frame that are neither zeros nor part of the log. */
  | 'garbage-tail'
  /** A frame other than the last one has a wrong checksum. */
  | 'checksum-mismatch'
  /** A frame's SIZE exceeds the limit or reaches past the end of the file. */
  | 'oversized'
  /** Entries are missing between two valid frames, or committed entries are missing at the end. */
  | 'index-gap'
  /** A valid frame repeats an earlier index. */
  | 'index-repeat'
  /** A valid frame has a lower term than the previous frame. */
  | 'term-regression'
  /** The file has no valid frame. */
  | 'not-a-log'
  /** A page or an entry of a bbolt file cannot be decoded. */
  | 'damaged-page';

/** A damaged region of a log file. */
export interface Problem {
  readonly kind: ProblemKind;
  /** Bytes from the start of the file. */
  readonly offset: number;
  /**
   * The number of damaged bytes. It is 0 if no bytes are damaged: for a valid frame that is out of order, or for
   * entries missing at the end. Valid frames and problems together cover each byte of a file exactly once.
   */
  readonly length: number;
  /** The log index found or expected at this offset, if known. */
  readonly index?: bigint;
  /** Set if the region is exactly the frame of entry `index`: its SIZE and the next valid frame agree on that. */
  readonly isOneFrame?: true;
  /** Set if a complete native frame could begin here. */
  readonly frame?: DamagedFrame;
  /** Set in a torn tail that may hold an acknowledged entry: see `TornTail.maybeAcknowledged`. */
  readonly isSuspect?: true;
  readonly detail: string;
  /** Whether this problem makes a node refuse to start. */
  readonly fatal: boolean;
}

/** Whether a problem is only preallocated zeros. Every crash leaves them, so they do not count as damage. */
export function isPreallocated({ kind, fatal }: Pick<Problem, 'kind' | 'fatal'>): boolean {
  return kind === 'zero-tail' && !fatal;
}

/** `log` once the scan has found a valid frame. While it is `unknown`, bad bytes may mean the file is not a log. */
export type FileIdentity = 'log' | 'unknown';

/** What a scan knows about a damaged region. Offsets are from the start of the file. */
export interface DamageEvidence {
  readonly offset: number;
  /** The offset of the next valid frame, or the end of the file. */
  readonly endOffset: number;
  /** The log index of the frame at `endOffset`; undefined if no valid frame follows. */
  readonly nextIndex: bigint | undefined;
  /** The offset just past the last nonzero byte of the file. Always greater than `offset`. */
  readonly dataEnd: number;
  readonly fileBytes: number;
  /** Whether the file is the log's last segment, the one that is appended to. */
  readonly segmentPosition: 'last' | 'earlier';
  /** The bytes at `offset`, read as a frame header. */
  readonly header: RawFrameHeader;
  readonly frame: DamagedFrame | undefined;
  readonly expected: ExpectedEntry;
  readonly fileIdentity: FileIdentity;
  /** The frame's true SIZE if one flipped bit explains its bad checksum. Set only for the first damage in a file. */
  readonly sizeWithoutBitFlip: number | undefined;
  /** Whether a sector in this region was written but never reached the disk. */
  readonly hasLostSector: boolean;
  /** Whether the data from `offset` on is small enough to be a single write that was never fsynced. */
  readonly fitsInOneWrite: boolean;
  /** Whether the search for the next valid frame ran out of its work budget. */
  readonly isSearchAbandoned: boolean;
}

export type DamageVerdict = Pick<Problem, 'kind' | 'detail'>;

/** Classifies a damaged region. The checks follow the order of the table in docs/internals/format.md. */
export function classifyDamage(evidence: DamageEvidence): DamageVerdict {
  const frameLabel = describeFrame(evidence);
  if (evidence.isSearchAbandoned) {
    return {
      kind: 'checksum-mismatch',
      detail: 'the search for the next valid entry took too long: the bytes that follow have too many false headers',
    };
  }
  if (evidence.hasLostSector && evidence.fitsInOneWrite && evidence.segmentPosition === 'last' && mayBeLog(evidence)) {
    const detail =
      evidence.sizeWithoutBitFlip === undefined
        ? `${frameLabel} is incomplete: a sector of the last write never reached the disk`
        : `${frameLabel} has a bad checksum, from an interrupted write or from later damage`;
    return { kind: 'torn-tail', detail };
  }
  if (evidence.nextIndex !== undefined) return classifyMidLogDamage(evidence, frameLabel);
  const tailVerdict = classifyTail(evidence, frameLabel);
  if (evidence.fileIdentity === 'log' || (tailVerdict.kind === 'torn-tail' && mayBeLog(evidence))) return tailVerdict;
  return { kind: 'not-a-log', detail: 'it has no valid entries' };
}

/** Returns the offset at which a frame ends according to its header, or undefined if its SIZE is invalid. */
export function getDeclaredFrameEnd(evidence: Pick<DamageEvidence, 'offset' | 'header'>): number | undefined {
  if (!isPlausibleSize(evidence.header.size)) return undefined;
  return evidence.offset + FRAME_HEADER_BYTES + evidence.header.size;
}

/** Classifies damage that is followed by a valid frame. */
function classifyMidLogDamage(evidence: DamageEvidence, frameLabel: string): DamageVerdict {
  const declaredEnd = getDeclaredFrameEnd(evidence);
  if (
    evidence.header.size > FRAME_COMMAND_BYTES_MAX ||
    (declaredEnd !== undefined && declaredEnd > evidence.fileBytes)
  ) {
    return {
      kind: 'oversized',
      detail: `${frameLabel} has an invalid size of ${evidence.header.size} bytes${describeLostEntries(evidence)}`,
    };
  }
  return {
    kind: 'checksum-mismatch',
    detail: `${frameLabel} has a bad checksum${describeLostEntries(evidence)}`,
  };
}

/** Returns a message suffix that names the lost entries; empty unless there are several and they fit the region. */
function describeLostEntries({ expected, nextIndex, offset, endOffset }: DamageEvidence): string {
  if (expected.index === undefined || nextIndex === undefined || nextIndex <= expected.index + 1n) return '';
  return nextIndex <= expected.index + countEntriesThatFit(offset, endOffset)
    ? `; entries ${expected.index} to ${nextIndex - 1n} are damaged`
    : '';
}

export function countEntriesThatFit(offset: number, end: number): bigint {
  return BigInt(Math.floor((end - offset) / FRAME_BYTES_MIN));
}

/** Classifies damage that no valid frame follows. */
function classifyTail(evidence: DamageEvidence, frameLabel: string): DamageVerdict {
  const { header, expected, dataEnd, offset, fileBytes } = evidence;
  const writtenBytes = dataEnd - offset;
  if (writtenBytes < FRAME_HEADER_BYTES || header.availableBytes < FRAME_HEADER_BYTES) {
    if (isPlausiblePartialHeader(header, Math.min(header.availableBytes, writtenBytes), expected)) {
      return { kind: 'torn-tail', detail: `${frameLabel} is truncated inside its header` };
    }
    return createGarbageVerdict(evidence);
  }
  // The bytes count as a damaged frame only if at least two of TERM, INDEX and SIZE are plausible.
  if (countPlausibleFields(header, expected) < 2) return createGarbageVerdict(evidence);
  const declaredEnd = getDeclaredFrameEnd(evidence);
  if (declaredEnd === undefined) {
    if (header.size > FRAME_COMMAND_BYTES_MAX) {
      return { kind: 'oversized', detail: `${frameLabel} has a size of ${header.size} bytes, over the limit` };
    }
    return { kind: 'checksum-mismatch', detail: `${frameLabel} has a size of 0` };
  }
  if (declaredEnd > fileBytes) {
    if (evidence.sizeWithoutBitFlip !== undefined)
      return { kind: 'torn-tail', detail: `${frameLabel} has a size that reaches past the end of the file` };
    return {
      kind: 'torn-tail',
      detail: `${frameLabel} is truncated: ${declaredEnd - fileBytes} bytes are missing`,
    };
  }
  if (dataEnd <= declaredEnd) {
    return { kind: 'torn-tail', detail: `${frameLabel} has a bad checksum, and is the last entry` };
  }
  return {
    kind: 'checksum-mismatch',
    detail: `${frameLabel} has a bad checksum, and no valid entry follows`,
  };
}

function createGarbageVerdict(evidence: DamageEvidence): DamageVerdict {
  const garbageBytes = evidence.dataEnd - evidence.offset;
  return {
    kind: 'garbage-tail',
    detail: `${garbageBytes} bytes of garbage follow the last entry`,
  };
}

/**
 * Whether the file may be a log. A log has no valid frame if its first write was torn, so the first header decides.
 * If that header is zeroed or incomplete, the file counts as a log only if the caller supplied the expected index.
 */
function mayBeLog(evidence: DamageEvidence): boolean {
  if (evidence.fileIdentity === 'log' || evidence.nextIndex !== undefined) return true;
  if (evidence.dataEnd - evidence.offset < FRAME_HEADER_BYTES) return evidence.expected.index !== undefined;
  const isHeaderZeroed = evidence.header.term === 0n && evidence.header.index === 0n;
  if (isHeaderZeroed) return evidence.expected.index !== undefined;
  return countPlausibleFields(evidence.header, evidence.expected) === 3;
}

function describeFrame(evidence: DamageEvidence): string {
  return evidence.expected.index === undefined ? 'this entry' : `entry ${evidence.expected.index}`;
}

export function describeOrderViolation(violation: OrderViolation): string {
  const { kind, previous, current } = violation;
  switch (kind) {
    case 'index-gap': {
      const missingCount = current.index - previous.index - 1n;
      const missingRange =
        missingCount === 1n ? `${previous.index + 1n} is` : `${previous.index + 1n} to ${current.index - 1n} are`;
      return `index ${current.index} follows ${previous.index}: ${missingRange} missing`;
    }
    case 'index-repeat':
      return `index ${current.index} (term ${current.term}) follows ${previous.index}: it is repeated`;
    case 'term-regression':
      return `index ${current.index} has term ${current.term}, but the previous entry has term ${previous.term}`;
    default:
      return assertNever(kind, 'disorder');
  }
}
