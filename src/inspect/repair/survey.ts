import { REPAIR_STEPS_MAX } from '../../lib/limits.ts';
import { crc32 } from '../../logfmt/crc.ts';
import type { Problem, ProblemKind } from '../../logfmt/damage.ts';
import { FRAME_HEADER_BYTES } from '../../logfmt/frame.ts';
import { readCommitHint } from '../source/commit-hint.ts';
import type { LogLocation, SegmentFile } from '../source/locate.ts';
import type { LogProgress } from '../source/progress.ts';
import { readLog } from '../source/read-log.ts';
import type { LogEntry } from '../systems/foreign-entry.ts';

/** Identifies an entry, to compare it with that of another log. */
export interface EntryMark {
  readonly index: bigint;
  readonly term: bigint;
  /** The CRC-32 of the command. */
  readonly checksum: number;
}

/** Consecutive valid entries in one file. */
export interface KeptRange {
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
  /** The index of a repeated entry. */
  readonly index: bigint | undefined;
}

/** Missing or damaged entries. */
export interface Hole {
  readonly type: 'hole';
  /** The segment with the start of the hole. */
  readonly segment: SegmentFile;
  readonly offset: number;
  readonly kind: ProblemKind;
  readonly detail: string;
  /** Undefined if the log begins with the hole and the first index is unknown. */
  readonly firstIndex: bigint | undefined;
  /** Undefined if no valid entry follows. */
  readonly lastIndex: bigint | undefined;
  /** The valid entries before and after the hole. */
  readonly left: EntryMark | undefined;
  readonly right: EntryMark | undefined;
  /** The number of damaged bytes, without preallocated zeros. */
  readonly damagedBytes: number;
  /** The highest index of a valid frame in the hole; 0 if there is none. */
  readonly highestIndex: bigint;
}

export type Part = KeptRange | SpareBytes | Hole;

/** The valid and damaged parts of a log. */
export interface Survey {
  readonly location: LogLocation;
  readonly parts: readonly Part[];
  /** A node would refuse to start on the log. */
  readonly isFatal: boolean;
  /** There is too much damage, so the list of parts is incomplete. */
  readonly isCutShort: boolean;
  /** The entries up to this index are known to be committed. */
  readonly commitHint: bigint;
  /** An earlier index to which the log goes back. Nothing shows which entries are valid from there on. */
  readonly repeatedIndex: bigint | undefined;
  /** The file has no valid entry. */
  readonly hasNoEntries: boolean;
}

/** Finds the valid and damaged parts of a log. Memory grows with the damage, up to a limit. */
export async function surveyLog(location: LogLocation, progress?: LogProgress): Promise<Survey> {
  const surveyor = new Surveyor(location, await readCommitHint(location));
  for await (const found of readLog(location)) {
    progress?.(found);
    const { segment, item } = found;
    if (item.type === 'problem') surveyor.problem(segment, item.problem);
    else surveyor.entry(segment, item.frame);
    if (surveyor.isCutShort) break;
  }
  return surveyor.survey();
}

interface Damage {
  readonly segment: SegmentFile;
  readonly offset: number;
  readonly kind: ProblemKind;
  readonly detail: string;
  bytes: number;
  /** The highest index of a valid frame in the damage; 0 if there is none. */
  highestIndex: bigint;
}

class Surveyor {
  readonly #location: LogLocation;
  readonly #commitHint: bigint;
  readonly #parts: Part[] = [];
  /** The last valid entry that is kept. */
  #last: EntryMark | undefined;
  #highestIndex = 0n;
  #repeatedIndex: bigint | undefined;
  #damage: Damage | undefined;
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

  problem(segment: SegmentFile, { kind, offset, length, index, detail, fatal }: Problem): void {
    this.#isFatal ||= fatal;
    this.#hasNoEntries ||= kind === 'not-a-log';
    // Frames out of order are found in `entry`. Only missing entries at the end are not.
    const isMissingAtEnd = kind === 'index-gap' && index === this.#expected;
    if (length === 0 && !isMissingAtEnd) return;
    // Preallocated zeros matter only if another segment follows.
    const isZeros = kind === 'zero-tail';
    if (isZeros && !fatal) return;
    this.#addDamage({ segment, offset, kind, detail, bytes: isZeros ? 0 : length, highestIndex: 0n });
  }

  entry(segment: SegmentFile, frame: LogEntry): void {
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

  survey(): Survey {
    const damage = this.#damage;
    if (damage !== undefined) this.#parts.push(this.#hole(damage, undefined));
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

  get #expected(): bigint | undefined {
    return this.#last === undefined ? this.#location.segments[0].firstIndex : this.#last.index + 1n;
  }

  /** Ends the damage before a valid entry. If no index is missing, the damaged bytes are spare. */
  #closeDamage(segment: SegmentFile, { offset, index }: LogEntry, mark: EntryMark): void {
    const expected = this.#expected;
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
    this.#addPart(this.#hole(damage ?? gap, mark));
  }

  #hole(damage: Damage, right: EntryMark | undefined): Hole {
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
      firstIndex: this.#expected,
      lastIndex: right === undefined ? undefined : right.index - 1n,
    };
  }

  #addDamage(damage: Damage): void {
    if (this.#damage === undefined) {
      this.#damage = damage;
      return;
    }
    this.#damage.bytes += damage.bytes;
    if (damage.highestIndex > this.#damage.highestIndex) this.#damage.highestIndex = damage.highestIndex;
  }

  #keep(
    segment: SegmentFile,
    { offset, end, mark }: { readonly offset: number; readonly end: number; readonly mark: EntryMark },
  ): void {
    const open = this.#parts.at(-1);
    if (open?.type === 'keep' && open.segment === segment && open.end === offset) {
      open.end = end;
      open.lastIndex = mark.index;
    } else {
      this.#addPart({ type: 'keep', segment, offset, end, firstIndex: mark.index, lastIndex: mark.index });
    }
    this.#last = mark;
  }

  #addPart(part: Part): void {
    this.#parts.push(part);
    this.#isCutShort ||= this.#parts.length >= REPAIR_STEPS_MAX;
  }
}
