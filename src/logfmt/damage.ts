import { assertNever } from '../lib/assert.ts';
import { FRAME_COMMAND_BYTES_MAX } from '../lib/limits.ts';
import { FRAME_BYTES_MIN, FRAME_HEADER_BYTES } from './frame.ts';
import {
  type Expectation,
  type Header,
  isPlausiblePrefix,
  isPlausibleSize,
  plausibleFields,
} from './header.ts';
import type { Disorder } from './run.ts';

/** The kinds of damage. docs/FORMAT.md explains them, and what a node does about each. */
export type ProblemKind =
  /** The last write did not finish, so nothing from here on was acknowledged. */
  | 'torn-tail'
  /** Preallocated zeros. Normal after a crash. */
  | 'zero-tail'
  /** Bytes after the last frame that are neither zeros nor a part of the log. */
  | 'garbage-tail'
  /** A frame with a wrong checksum that is not the last one. */
  | 'checksum-mismatch'
  /** SIZE is beyond the end of the file or the limit. */
  | 'oversized'
  /** Entries are missing between two valid frames, or at the end although they are known to be committed. */
  | 'index-gap'
  /** A valid frame repeats an earlier index. */
  | 'index-repeat'
  /** A valid frame has a lower term than the one before. */
  | 'term-regression'
  /** The file has no valid frame. */
  | 'not-a-log'
  /** Only in a file of bbolt: a page or an entry cannot be decoded. */
  | 'damaged-page';

/** A damaged place. */
export interface Problem {
  readonly kind: ProblemKind;
  /** Bytes from the start of the file. */
  readonly offset: number;
  /**
   * The number of damaged bytes. It is 0 if the frame that follows is valid but out of order, or if entries are missing
   * at the end. Valid frames and problems together cover each byte of a file exactly once.
   */
  readonly length: number;
  /** The index that is or should be here, if known. */
  readonly index?: bigint;
  /** A description for people. */
  readonly detail: string;
  /** A node would refuse to start. */
  readonly fatal: boolean;
}

/**
 * Whether these are preallocated zeros at the end of a log. Every crash leaves them, so they do not count as damage.
 */
export function isPreallocated({ kind, fatal }: Pick<Problem, 'kind' | 'fatal'>): boolean {
  return kind === 'zero-tail' && !fatal;
}

/** `log` if the file has valid frames. Only then can a header with a wrong checksum count as a damaged frame. */
export type Trust = 'log' | 'unknown';

/** What a scan knows about a damaged place. Offsets are from the start of the file. */
export interface Evidence {
  readonly offset: number;
  /** The offset of the next valid frame, or the end of the file. */
  readonly end: number;
  /** The index of the frame at `end`, if there is one. */
  readonly nextIndex: bigint | undefined;
  /** The end of the last byte that is not zero. It is after `offset`. */
  readonly dataEnd: number;
  readonly fileBytes: number;
  readonly segment: 'last' | 'earlier';
  readonly header: Header;
  readonly expected: Expectation;
  /** `log` if there are valid frames before. */
  readonly trust: Trust;
  /** The correct SIZE if the frame here is intact except for one bit. Only the first damage of a file is checked. */
  readonly sizeIfFlipped: number | undefined;
  /** A sector in this range was written but never reached the disk. */
  readonly lostSector: boolean;
  /** The data from here on fits into one unsynced batch. */
  readonly withinBatch: boolean;
  /** The search for the next frame took too long. */
  readonly gaveUp: boolean;
}

export interface Verdict {
  readonly kind: ProblemKind;
  readonly detail: string;
}

/** Classifies damage. The order of the checks is that of the table in docs/FORMAT.md. */
export function classify(evidence: Evidence): Verdict {
  const frame = describeFrame(evidence);
  if (evidence.gaveUp) {
    return {
      kind: 'checksum-mismatch',
      detail:
        'the search for the next valid frame took too long: too many bytes after this look like frames but are not',
    };
  }
  if (evidence.lostSector && evidence.withinBatch && evidence.segment === 'last' && isLog(evidence)) {
    const detail =
      evidence.sizeIfFlipped === undefined
        ? `a sector of the last batch never reached the disk, so ${frame} is incomplete`
        : `${frame} has one wrong bit, from an interrupted write or from later damage`;
    return { kind: 'torn-tail', detail };
  }
  if (evidence.nextIndex !== undefined) return classifyFollowed(evidence, frame);
  const tail = classifyTail(evidence, frame);
  if (evidence.trust === 'log' || (tail.kind === 'torn-tail' && isLog(evidence))) return tail;
  return { kind: 'not-a-log', detail: 'it has no valid entries' };
}

/** The end of the frame according to its header; undefined if SIZE is invalid. */
export function promisedEnd(evidence: Pick<Evidence, 'offset' | 'header'>): number | undefined {
  if (!isPlausibleSize(evidence.header.size)) return undefined;
  return evidence.offset + FRAME_HEADER_BYTES + evidence.header.size;
}

function classifyFollowed(evidence: Evidence, frame: string): Verdict {
  const end = promisedEnd(evidence);
  if (evidence.header.size > FRAME_COMMAND_BYTES_MAX || (end !== undefined && end > evidence.fileBytes)) {
    return {
      kind: 'oversized',
      detail: `${frame} claims ${evidence.header.size} bytes of command${lost(evidence)}`,
    };
  }
  return {
    kind: 'checksum-mismatch',
    detail: `the checksum of ${frame} does not match its bytes${lost(evidence)}`,
  };
}

/** Names the lost entries, if there are more than one. */
function lost({ expected, nextIndex, offset, end }: Evidence): string {
  if (expected.index === undefined || nextIndex === undefined || nextIndex <= expected.index + 1n) return '';
  return nextIndex <= expected.index + lostMax(offset, end)
    ? `; entries ${expected.index} to ${nextIndex - 1n} are damaged`
    : '';
}

/** The maximum number of entries that fit between two offsets. */
export function lostMax(offset: number, end: number): bigint {
  return BigInt(Math.floor((end - offset) / FRAME_BYTES_MIN));
}

/** Classifies damage without a valid frame after it. */
function classifyTail(evidence: Evidence, frame: string): Verdict {
  const { header, expected, dataEnd, offset, fileBytes } = evidence;
  const writtenBytes = dataEnd - offset;
  if (writtenBytes < FRAME_HEADER_BYTES || header.bytes < FRAME_HEADER_BYTES) {
    if (isPlausiblePrefix(header, Math.min(header.bytes, writtenBytes), expected)) {
      return { kind: 'torn-tail', detail: `${frame} is cut short inside its header` };
    }
    return garbage(evidence);
  }
  if (plausibleFields(header, expected) < 2) return garbage(evidence);
  const end = promisedEnd(evidence);
  if (end === undefined) {
    if (header.size > FRAME_COMMAND_BYTES_MAX) {
      return { kind: 'oversized', detail: `${frame} claims ${header.size} bytes of command, over the limit` };
    }
    return { kind: 'checksum-mismatch', detail: `${frame} claims to have no command` };
  }
  if (end > fileBytes) {
    return { kind: 'torn-tail', detail: `${frame} is cut short: ${end - fileBytes} bytes of it are missing` };
  }
  if (dataEnd <= end) {
    return { kind: 'torn-tail', detail: `${frame} is the last, and its checksum does not match its bytes` };
  }
  return {
    kind: 'checksum-mismatch',
    detail: `the checksum of ${frame} does not match, and no valid frame follows`,
  };
}

function garbage(evidence: Evidence): Verdict {
  const bytes = evidence.dataEnd - evidence.offset;
  return {
    kind: 'garbage-tail',
    detail: `${bytes} bytes after the last frame are neither zeros nor a part of the log`,
  };
}

/**
 * Whether a file without a valid frame can still be a log, because its first write was torn. If it starts with zeros,
 * it counts as a log only if the caller expects one.
 */
function isLog(evidence: Evidence): boolean {
  if (evidence.trust === 'log' || evidence.nextIndex !== undefined) return true;
  if (evidence.dataEnd - evidence.offset < FRAME_HEADER_BYTES) return evidence.expected.index !== undefined;
  const isLostHeader = evidence.header.term === 0n && evidence.header.index === 0n;
  if (isLostHeader) return evidence.expected.index !== undefined;
  return plausibleFields(evidence.header, evidence.expected) === 3;
}

function describeFrame(evidence: Evidence): string {
  return evidence.expected.index === undefined
    ? 'the frame here'
    : `the frame of index ${evidence.expected.index}`;
}

export function describeDisorder(disorder: Disorder): string {
  const { kind, previous, found } = disorder;
  switch (kind) {
    case 'index-gap': {
      const missing = found.index - previous.index - 1n;
      const which =
        missing === 1n ? `${previous.index + 1n} is` : `${previous.index + 1n} to ${found.index - 1n} are`;
      return `index ${found.index} follows ${previous.index}: ${which} missing`;
    }
    case 'index-repeat':
      return `index ${found.index} (term ${found.term}) follows ${previous.index}: it is repeated`;
    case 'term-regression':
      return `index ${found.index} has term ${found.term}, lower than term ${previous.term} before it`;
    default:
      return assertNever(kind, 'disorder');
  }
}
