// The first step of a repair: divides a log into valid ranges, spare bytes that can be dropped, and holes where
// entries are missing.

import { REPAIR_STEPS_MAX } from '../../lib/limits.ts';
import { crc32 } from '../../logfmt/crc.ts';
import type { Problem, ProblemKind } from '../../logfmt/damage.ts';
import { FRAME_HEADER_BYTES } from '../../logfmt/frame.ts';
import { readCommitHint } from '../source/commit-hint.ts';
import type { LogLocation, SegmentFile } from '../source/locate.ts';
import type { LogProgress } from '../source/progress.ts';
import { readLog } from '../source/read-log.ts';
import type { LogEntry } from '../systems/foreign-entry.ts';

/** Identifies an entry, for comparison with the entry at the same index of another log. */
export interface EntryFingerprint {
  readonly index: bigint;
  readonly term: bigint;
  /** The CRC-32 of the command. */
  readonly checksum: number;
}

/** Consecutive valid entries in one file. */
export interface ValidRange {
  readonly type: 'keep';
  readonly segment: SegmentFile;
  readonly offset: number;
  end: number;
  readonly firstIndex: bigint;
  lastIndex: bigint;
}

/** Bytes that can be removed without losing an entry: a repeated frame, or damage between two consecutive entries. */
export interface SpareBytes {
  readonly type: 'spare';
  readonly segment: SegmentFile;
  readonly offset: number;
  readonly length: number;
  /** The index of the repeated entry; undefined if the bytes are damage. */
  readonly index: bigint | undefined;
}

/** Missing or damaged entries. */
export interface Hole {
  readonly type: 'hole';
  /** The segment in which the hole starts. */
  readonly segment: SegmentFile;
  readonly offset: number;
  readonly kind: ProblemKind;
  readonly detail: string;
  /** Undefined if the log starts with the hole and its first index is unknown. */
  readonly firstIndex: bigint | undefined;
  /** Undefined if no valid entry follows. */
  readonly lastIndex: bigint | undefined;
  /** The valid entries before and after the hole. */
  readonly left: EntryFingerprint | undefined;
  readonly right: EntryFingerprint | undefined;
  /** The number of damaged bytes, without preallocated zeros. */
  readonly damagedBytes: number;
  /** The highest index of a valid frame in the hole; 0 if there is none. */
  readonly highestIndex: bigint;
}

export type SurveyPart = ValidRange | SpareBytes | Hole;

/** The valid and damaged parts of a log. */
export interface LogSurvey {
  readonly location: LogLocation;
  readonly parts: readonly SurveyPart[];
  /** Whether a node would refuse to start on the log. */
  readonly isFatal: boolean;
  /** Whether the survey stopped early because of too much damage, so that `parts` is incomplete. */
  readonly isCutShort: boolean;
  /** The entries up to this index are known to be committed. */
  readonly commitHint: bigint;
  /** The first index at which the log jumps backward, if any. Nothing shows which entries are valid from there on. */
  readonly repeatedIndex: bigint | undefined;
  /** Whether the file has no valid entry. */
  readonly hasNoEntries: boolean;
}

/** Finds the valid and damaged parts of a log. Memory use grows with the damage, up to a limit. */
export async function surveyLog(location: LogLocation, progress?: LogProgress): Promise<LogSurvey> {
  const surveyor = new Surveyor(location, await readCommitHint(location));
  for await (const found of readLog(location)) {
    progress?.(found);
    const { segment, item } = found;
    if (item.type === 'problem') surveyor.addProblem(segment, item.problem);
    else surveyor.addEntry(segment, item.frame);
    if (surveyor.isCutShort) break;
  }
  return surveyor.finish();
}

interface DamagedRegion {
  readonly segment: SegmentFile;
  readonly offset: number;
  readonly kind: ProblemKind;
  readonly detail: string;
  bytes: number;
  /** The highest index of a valid frame in the region; 0 if there is none. */
  highestIndex: bigint;
}

class Surveyor {
  readonly #location: LogLocation;
  readonly #commitHint: bigint;
  readonly #parts: SurveyPart[] = [];
  /** The last valid entry that is kept. */
  #last: EntryFingerprint | undefined;
  #highestIndex = 0n;
  #repeatedIndex: bigint | undefined;
  #damage: DamagedRegion | undefined;
  #isFatal = false;
  #isCutShort = false;
  #hasNoEntries = false;

  constructor(location: LogLocation, commitHint: bigint) {
    this.#location = location;
    this.#commitHint = commitHint;
  }

  get isCutShort(): boolean {
    return this.#isCutShort;
  }

  addProblem(segment: SegmentFile, { kind, offset, length, index, detail, fatal }: Problem): void {
    this.#isFatal ||= fatal;
    this.#hasNoEntries ||= kind === 'not-a-log';
    // `addEntry` detects out-of-order frames, but not entries that are missing at the end.
    const isMissingAtEnd = kind === 'index-gap' && index === this.#expectedIndex;
    if (length === 0 && !isMissingAtEnd) return;
    // Preallocated zeros matter only if another segment follows.
    const isZeros = kind === 'zero-tail';
    if (isZeros && !fatal) return;
    this.#addDamage({ segment, offset, kind, detail, bytes: isZeros ? 0 : length, highestIndex: 0n });
  }

  addEntry(segment: SegmentFile, frame: LogEntry): void {
    const { index, term, offset } = frame;
    const length = FRAME_HEADER_BYTES + frame.command.length;
    const mark = { index, term, checksum: crc32(frame.command) };
    const last = this.#last;
    if (index <= this.#highestIndex) {
      const isCopy = last?.index === index && last.term === term && last.checksum === mark.checksum;
      if (isCopy) this.#addPart({ type: 'spare', segment, offset, length, index });
      else this.#repeatedIndex ??= index;
      return;
    }
    this.#highestIndex = index;
    if (last !== undefined && term < last.term) {
      const detail = `index ${index} has term ${term}, lower than term ${last.term} before it`;
      const kind = 'term-regression';
      this.#addDamage({ segment, offset, kind, detail, bytes: length, highestIndex: index });
      return;
    }
    this.#closeDamage(segment, frame, mark);
    this.#keep(segment, { offset, end: offset + length, mark });
  }

  finish(): LogSurvey {
    const damage = this.#damage;
    if (damage !== undefined) this.#parts.push(this.#createHole(damage, undefined));
    return {
      location: this.#location,
      parts: this.#parts,
      isFatal: this.#isFatal,
      isCutShort: this.#isCutShort,
      commitHint: this.#commitHint,
      repeatedIndex: this.#repeatedIndex,
      hasNoEntries: this.#hasNoEntries,
    };
  }

  get #expectedIndex(): bigint | undefined {
    return this.#last === undefined ? this.#location.segments[0].firstIndex : this.#last.index + 1n;
  }

  /** Closes the damaged region that precedes a valid entry. If no index is missing, the damaged bytes are spare. */
  #closeDamage(segment: SegmentFile, { offset, index }: LogEntry, mark: EntryFingerprint): void {
    const expected = this.#expectedIndex;
    const damage = this.#damage;
    this.#damage = undefined;
    if (expected === index || (expected === undefined && damage === undefined)) {
      // After repeated frames the scan reports a gap that does not exist.
      if (damage === undefined || (damage.kind === 'index-gap' && damage.bytes === 0)) return;
      const { bytes: length } = damage;
      this.#addPart({
        type: 'spare',
        segment: damage.segment,
        offset: damage.offset,
        length,
        index: undefined,
      });
      return;
    }
    const gap = {
      segment,
      offset,
      kind: 'index-gap' as const,
      bytes: 0,
      highestIndex: 0n,
      detail: `index ${index} follows ${(expected ?? 1n) - 1n}`,
    };
    this.#addPart(this.#createHole(damage ?? gap, mark));
  }

  #createHole(damage: DamagedRegion, right: EntryFingerprint | undefined): Hole {
    const { segment, offset, kind, detail, bytes: damagedBytes, highestIndex } = damage;
    return {
      type: 'hole',
      segment,
      offset,
      kind,
      detail,
      damagedBytes,
      highestIndex,
      right,
      left: this.#last,
      firstIndex: this.#expectedIndex,
      lastIndex: right === undefined ? undefined : right.index - 1n,
    };
  }

  #addDamage(damage: DamagedRegion): void {
    if (this.#damage === undefined) {
      this.#damage = damage;
      return;
    }
    this.#damage.bytes += damage.bytes;
    if (damage.highestIndex > this.#damage.highestIndex) this.#damage.highestIndex = damage.highestIndex;
  }

  #keep(
    segment: SegmentFile,
    { offset, end, mark }: { readonly offset: number; readonly end: number; readonly mark: EntryFingerprint },
  ): void {
    const lastPart = this.#parts.at(-1);
    if (lastPart?.type === 'keep' && lastPart.segment === segment && lastPart.end === offset) {
      lastPart.end = end;
      lastPart.lastIndex = mark.index;
    } else {
      this.#addPart({ type: 'keep', segment, offset, end, firstIndex: mark.index, lastIndex: mark.index });
    }
    this.#last = mark;
  }

  #addPart(part: SurveyPart): void {
    this.#parts.push(part);
    this.#isCutShort ||= this.#parts.length >= REPAIR_STEPS_MAX;
  }
}
