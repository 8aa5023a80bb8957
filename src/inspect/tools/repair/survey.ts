// The first step of a repair: divides a log into valid ranges, junk bytes that can be dropped, and holes where
// entries are missing. A frame is one checksummed record in a log file.

import { REPAIR_STEPS_MAX } from '../../../lib/limits.ts';
import { crc32 } from '../../../logfmt/crc.ts';
import type { Problem, ProblemKind } from '../../../logfmt/damage.ts';
import { FRAME_HEADER_BYTES } from '../../../logfmt/frame.ts';
import { readCommitHint } from '../../log/commit-hint.ts';
import type { LogLocation, SegmentFile } from '../../log/locate.ts';
import type { LogProgress } from '../../log/progress.ts';
import { readLog } from '../../log/read-log.ts';
import type { LogEntry } from '../../model/foreign-entry.ts';

/** Identifies an entry, for comparison with the entry at the same index of another log. */
export interface EntryFingerprint {
  readonly index: bigint;
  readonly term: bigint;
  /** The CRC-32 of the command. */
  readonly checksum: number;
}

/** Consecutive valid entries in one file. */
export interface ValidRange {
  readonly type: 'valid';
  readonly segment: SegmentFile;
  readonly offset: number;
  endOffset: number;
  readonly firstIndex: bigint;
  lastIndex: bigint;
}

/** Bytes that can be removed without losing an entry: a repeated frame, or damage between two consecutive entries. */
export interface JunkBytes {
  readonly type: 'junk';
  readonly segment: SegmentFile;
  readonly offset: number;
  readonly length: number;
  /** The index of the repeated entry; undefined if the bytes are damage. */
  readonly duplicateIndex: bigint | undefined;
}

interface DamagedRegion {
  readonly segment: SegmentFile;
  readonly offset: number;
  readonly kind: ProblemKind;
  readonly detail: string;
  /** The number of damaged bytes, without preallocated zeros. */
  damagedBytes: number;
  /** The highest index of a frame in the region that has a valid checksum but is out of place; 0 if there is none. */
  highestValidFrameIndex: bigint;
}

/** Missing or damaged entries. */
export interface Hole extends Readonly<DamagedRegion> {
  readonly type: 'hole';
  /** The first missing index. Undefined if the log starts with the hole and its first index is unknown. */
  readonly firstIndex: bigint | undefined;
  /** The last missing index. Undefined if no valid entry follows. */
  readonly lastIndex: bigint | undefined;
  readonly entryBefore: EntryFingerprint | undefined;
  readonly entryAfter: EntryFingerprint | undefined;
}

export type SurveyPart = ValidRange | JunkBytes | Hole;

export interface LogSurvey {
  readonly location: LogLocation;
  readonly parts: readonly SurveyPart[];
  /** Whether a node would refuse to start on the log. */
  readonly hasFatalDamage: boolean;
  /** Whether the survey stopped early because of too much damage, so that `parts` is incomplete. */
  readonly hasStoppedEarly: boolean;
  /** The entries up to this index are known to be committed. */
  readonly commitHint: bigint;
  /** The index to which the log first jumps back, if it does. Any entry from this index on may be stale. */
  readonly repeatedIndex: bigint | undefined;
  readonly hasNoEntries: boolean;
}

/** Finds the valid and damaged parts of a log. Memory use grows with the damage, up to a limit. */
export async function surveyLog(location: LogLocation, progress?: LogProgress): Promise<LogSurvey> {
  const surveyor = new Surveyor(location, await readCommitHint(location));
  for await (const segmentItem of readLog(location)) {
    progress?.(segmentItem);
    const { segment, item } = segmentItem;
    if (item.type === 'problem') surveyor.addProblem(segment, item.problem);
    else surveyor.addEntry(segment, item.frame);
    if (surveyor.hasStoppedEarly) break;
  }
  return surveyor.finish();
}

class Surveyor {
  readonly #location: LogLocation;
  readonly #commitHint: bigint;
  readonly #parts: SurveyPart[] = [];
  #lastValidEntry: EntryFingerprint | undefined;
  #highestSeenIndex = 0n;
  #repeatedIndex: bigint | undefined;
  /** The damage since the last valid entry, if any. */
  #pendingDamage: DamagedRegion | undefined;
  #hasFatalDamage = false;
  hasStoppedEarly = false;
  #hasNoEntries = false;

  constructor(location: LogLocation, commitHint: bigint) {
    this.#location = location;
    this.#commitHint = commitHint;
  }

  addProblem(segment: SegmentFile, { kind, offset, length, index, detail, fatal }: Problem): void {
    this.#hasFatalDamage ||= fatal;
    this.#hasNoEntries ||= kind === 'not-a-log';
    // Skip problems of length 0: they concern the order of frames, which `addEntry` checks itself. The exception is
    // a gap directly after the last valid entry, because `addEntry` cannot notice that gap if no entry follows.
    const isMissingAtEnd = kind === 'index-gap' && index === this.#nextExpectedIndex;
    if (length === 0 && !isMissingAtEnd) return;
    // Preallocated zeros are damage only if another segment follows; the scan then marks them `fatal`.
    const isZeros = kind === 'zero-tail';
    if (isZeros && !fatal) return;
    this.#addDamage({ segment, offset, kind, detail, damagedBytes: isZeros ? 0 : length, highestValidFrameIndex: 0n });
  }

  addEntry(segment: SegmentFile, frame: LogEntry): void {
    const { index, term, offset } = frame;
    const length = FRAME_HEADER_BYTES + frame.command.length;
    const fingerprint = { index, term, checksum: crc32(frame.command) };
    const previousEntry = this.#lastValidEntry;
    if (index <= this.#highestSeenIndex) {
      const isDuplicate =
        previousEntry?.index === index &&
        previousEntry.term === term &&
        previousEntry.checksum === fingerprint.checksum;
      if (isDuplicate) this.#addPart({ type: 'junk', segment, offset, length, duplicateIndex: index });
      else this.#repeatedIndex ??= index;
      return;
    }
    this.#highestSeenIndex = index;
    if (previousEntry !== undefined && term < previousEntry.term) {
      const detail = `index ${index} has term ${term}, lower than term ${previousEntry.term} before it`;
      const kind = 'term-regression';
      this.#addDamage({ segment, offset, kind, detail, damagedBytes: length, highestValidFrameIndex: index });
      return;
    }
    this.#classifyPendingDamage(segment, frame, fingerprint);
    this.#extendValidRange(segment, frame, offset + length);
    this.#lastValidEntry = fingerprint;
  }

  finish(): LogSurvey {
    const damage = this.#pendingDamage;
    if (damage !== undefined) this.#parts.push(this.#createHole(damage, undefined));
    return {
      location: this.#location,
      parts: this.#parts,
      hasFatalDamage: this.#hasFatalDamage,
      hasStoppedEarly: this.hasStoppedEarly,
      commitHint: this.#commitHint,
      repeatedIndex: this.#repeatedIndex,
      hasNoEntries: this.#hasNoEntries,
    };
  }

  get #nextExpectedIndex(): bigint | undefined {
    return this.#lastValidEntry === undefined ? this.#location.segments[0].firstIndex : this.#lastValidEntry.index + 1n;
  }

  /** Records the damage before a valid entry as a hole if indexes are missing, and otherwise as junk. */
  #classifyPendingDamage(segment: SegmentFile, { offset, index }: LogEntry, fingerprint: EntryFingerprint): void {
    const expectedIndex = this.#nextExpectedIndex;
    const damage = this.#pendingDamage;
    this.#pendingDamage = undefined;
    if (expectedIndex === index || (expectedIndex === undefined && damage === undefined)) {
      // No index is missing, so ignore an `index-gap`: the scan reports a false one after repeated frames.
      if (damage === undefined || (damage.kind === 'index-gap' && damage.damagedBytes === 0)) return;
      const { segment, offset, damagedBytes: length } = damage;
      this.#addPart({ type: 'junk', segment, offset, length, duplicateIndex: undefined });
      return;
    }
    const gap = {
      segment,
      offset,
      kind: 'index-gap' as const,
      damagedBytes: 0,
      highestValidFrameIndex: 0n,
      detail: `index ${index} follows ${(expectedIndex ?? 1n) - 1n}`,
    };
    this.#addPart(this.#createHole(damage ?? gap, fingerprint));
  }

  #createHole(damage: DamagedRegion, entryAfter: EntryFingerprint | undefined): Hole {
    return {
      type: 'hole',
      ...damage,
      entryAfter,
      entryBefore: this.#lastValidEntry,
      firstIndex: this.#nextExpectedIndex,
      lastIndex: entryAfter === undefined ? undefined : entryAfter.index - 1n,
    };
  }

  #addDamage(damage: DamagedRegion): void {
    if (this.#pendingDamage === undefined) {
      this.#pendingDamage = damage;
      return;
    }
    this.#pendingDamage.damagedBytes += damage.damagedBytes;
    if (damage.highestValidFrameIndex > this.#pendingDamage.highestValidFrameIndex)
      this.#pendingDamage.highestValidFrameIndex = damage.highestValidFrameIndex;
  }

  #extendValidRange(segment: SegmentFile, { offset, index }: LogEntry, endOffset: number): void {
    const lastPart = this.#parts.at(-1);
    if (lastPart?.type === 'valid' && lastPart.segment === segment && lastPart.endOffset === offset) {
      lastPart.endOffset = endOffset;
      lastPart.lastIndex = index;
    } else this.#addPart({ type: 'valid', segment, offset, endOffset, firstIndex: index, lastIndex: index });
  }

  #addPart(part: SurveyPart): void {
    this.#parts.push(part);
    this.hasStoppedEarly ||= this.#parts.length >= REPAIR_STEPS_MAX;
  }
}
