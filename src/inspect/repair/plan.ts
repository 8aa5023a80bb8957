import { maxBigInt } from '../../lib/bigint.ts';
import { INDEX_MAX } from '../../lib/limits.ts';
import { quoteShellArg } from '../../lib/text/shell-word.ts';
import { FRAME_BYTES_MIN } from '../../logfmt/frame.ts';
import { dataDirectoryOf, type SegmentFile } from '../source/locate.ts';
import { hasSnapshotBefore } from '../source/read-log.ts';
import type { Donor } from './donor.ts';
import type { EntryMark, Hole, KeptRange, SpareBytes, Survey } from './survey.ts';

/** What to do if the log in a data directory cannot be repaired. */
export function replaceNode(directory: string): string {
  return `raft node rejoin --data-dir ${quoteShellArg(directory)}   # copies everything from the other nodes, which must be running`;
}

/** A step of a repair. */
export type RepairAction =
  /** Copy entries from the other log. */
  | {
      readonly type: 'fill';
      readonly segment: SegmentFile;
      readonly offset: number;
      readonly from: bigint;
      readonly to: bigint;
      readonly why: string;
    }
  /** Remove bytes without losing an entry. */
  | {
      readonly type: 'drop';
      readonly segment: SegmentFile;
      readonly offset: number;
      readonly length: number;
      readonly why: string;
    }
  /** Remove everything from here on. */
  | {
      readonly type: 'cut';
      readonly segment: SegmentFile;
      readonly offset: number;
      /** The first index that is removed, if known. */
      readonly from: bigint | undefined;
      readonly why: string;
    };

/** A part of the repaired log. */
export type Piece =
  | {
      readonly type: 'own';
      readonly segment: SegmentFile;
      readonly offset: number;
      readonly end: number;
      readonly from: bigint;
    }
  | { readonly type: 'donor'; readonly segment: SegmentFile; readonly from: bigint; readonly to: bigint };

export interface RepairPlan {
  readonly survey: Survey;
  /** `whole`: the log needs no repair. `refused`: no repair is safe. */
  readonly verdict: 'whole' | 'repairable' | 'refused';
  readonly refusal: string | undefined;
  /** What to try instead, one line each. */
  readonly suggestions: readonly string[];
  readonly actions: readonly RepairAction[];
  readonly pieces: readonly Piece[];
  /**
   * The highest index of an entry that may be lost, if any. The node must not campaign until a leader has
   * sent it all entries up to this index.
   */
  readonly abstainThrough: bigint | undefined;
}

/**
 * Plans a repair. A hole is filled if the other log has its entries and the same entries on both sides: then the
 * entries in between are the same too (Log Matching, §5.3). A hole at the end of the log is filled with entries that
 * are known to be committed. The log is cut at the first hole that cannot be filled. The caller must check that both
 * logs belong to the same cluster.
 */
export async function planRepair(survey: Survey, donor: Donor | undefined): Promise<RepairPlan> {
  const { location, repeatedIndex } = survey;
  const [{ name, firstIndex }] = location.segments;
  const lacksBeginning = firstIndex !== undefined && firstIndex > 1n && !hasSnapshotBefore(location);
  if (location.kind === 'directory' && lacksBeginning)
    return refused(
      survey,
      `The log begins with ${name}: the files with the entries before ${firstIndex} are gone.`,
    );
  if (!survey.isFatal) return { ...blank(survey), verdict: 'whole' };
  if (survey.hasNoEntries) return refused(survey, 'It has no valid entries.');
  if (survey.isCutShort) return refused(survey, 'There are too many damaged places in it.');
  if (repeatedIndex !== undefined)
    return refused(
      survey,
      `It goes back to index ${repeatedIndex}, and nothing shows which entries are valid from there on.`,
    );
  return await new Planner(survey, donor).plan();
}

class Planner {
  readonly #survey: Survey;
  readonly #donor: Donor | undefined;
  readonly #actions: RepairAction[] = [];
  readonly #pieces: Piece[] = [];
  #lastIndex = 0n;
  #abstainThrough: bigint | undefined;

  constructor(survey: Survey, donor: Donor | undefined) {
    this.#survey = survey;
    this.#donor = donor;
  }

  async plan(): Promise<RepairPlan> {
    const { commitHint } = this.#survey;
    await this.#goThrough();
    const takesEntries = this.#actions.some(({ type }) => type === 'fill');
    const repeated = takesEntries ? await this.#donor?.findRepeatedIndex() : undefined;
    if (repeated !== undefined)
      return refused(this.#survey, `The other log goes back to index ${repeated}, so it is damaged too.`);
    if (this.#lastIndex < commitHint) {
      const why = `It could only be kept up to index ${this.#lastIndex}, but entries up to ${commitHint} are committed and must not be cut.`;
      return refused(this.#survey, why, this.#donor === undefined ? [otherLogAdvice(this.#survey)] : []);
    }
    const lost = this.#abstainThrough;
    if (lost !== undefined && lost > BigInt(INDEX_MAX))
      return refused(this.#survey, `It may have had entries up to index ${lost}, which is over the limit.`);
    const misplaced = this.#misplaced();
    if (misplaced !== undefined) {
      return refused(
        this.#survey,
        `${misplaced.segment.name} would begin with index ${misplaced.from}, which does not match its name.`,
      );
    }
    return {
      ...blank(this.#survey),
      verdict: 'repairable',
      actions: this.#actions,
      pieces: this.#pieces,
      abstainThrough: this.#abstainThrough,
    };
  }

  async #goThrough(): Promise<void> {
    for (const part of this.#survey.parts) {
      if (part.type === 'keep') this.#keep(part);
      else if (part.type === 'spare') this.#drop(part);
      else if (!(await this.#fill(part))) {
        this.#cut(part);
        return;
      }
    }
  }

  #keep({ segment, offset, end, firstIndex, lastIndex }: KeptRange): void {
    this.#pieces.push({ type: 'own', segment, offset, end, from: firstIndex });
    this.#lastIndex = lastIndex;
  }

  #drop({ segment, offset, length, index }: SpareBytes): void {
    const why = index === undefined ? 'no entry is missing here' : `index ${index} is repeated`;
    this.#actions.push({ type: 'drop', segment, offset, length, why });
  }

  /** A part that would begin a segment whose name has another index. A node would not start on it. */
  #misplaced(): Piece | undefined {
    const { segments } = this.#survey.location;
    let last = -1;
    return this.#pieces.find((piece) => {
      const at = segments.indexOf(piece.segment);
      const isFirst = at > last;
      const isBack = at < last;
      last = at;
      const { firstIndex } = piece.segment;
      return isBack || (isFirst && firstIndex !== undefined && firstIndex !== piece.from);
    });
  }

  /** Fills a hole from the other log. Returns false if nothing proves that its entries are the missing ones. */
  async #fill(hole: Hole): Promise<boolean> {
    const donor = this.#donor;
    if (donor === undefined || !(await donor.holds(hole.left))) return false;
    const from = hole.firstIndex ?? donor.firstIndex;
    if (from === undefined) return false;
    const { right } = hole;
    if (right === undefined) return await this.#fillEnd(donor, hole, from);
    const to = right.index - 1n;
    if (!(await donor.hasAll(from, to)) || !(await donor.holds(right))) return false;
    this.#take(hole, { from, to, why: `both logs hold ${sides(hole.left, right)}` });
    return true;
  }

  /** Fills a hole at the end of the log. Only committed entries are certain to belong there. */
  async #fillEnd(donor: Donor, hole: Hole, from: bigint): Promise<boolean> {
    const to = donor.committedThrough;
    if (to < from || !(await donor.hasAll(from, to))) return false;
    this.#take(hole, { from, to, why: 'the other log shows that they are committed' });
    const lastLost = lastLostIndex(hole, from);
    if (lastLost > to) this.#abstainThrough = lastLost;
    return true;
  }

  #take(
    { segment, offset }: Hole,
    { from, to, why }: { readonly from: bigint; readonly to: bigint; readonly why: string },
  ): void {
    this.#actions.push({ type: 'fill', segment, offset, from, to, why });
    // Each entry goes into the segment to which it belongs according to the names.
    const { segments } = this.#survey.location;
    let next = from;
    for (const [at, target] of segments.entries()) {
      const following = segments[at + 1]?.firstIndex;
      const last = following === undefined || following > to ? to : following - 1n;
      if (last < next) continue;
      this.#pieces.push({ type: 'donor', segment: target, from: next, to: last });
      next = last + 1n;
      if (next > to) break;
    }
    this.#lastIndex = to;
  }

  #cut(hole: Hole): void {
    const { segment, offset, firstIndex, kind, detail } = hole;
    this.#actions.push({ type: 'cut', segment, offset, from: firstIndex, why: `${kind}: ${detail}` });
    const { parts } = this.#survey;
    let lastLost = lastLostIndex(hole, this.#lastIndex + 1n);
    for (const part of parts.slice(parts.indexOf(hole) + 1)) {
      if (part.type === 'keep') lastLost = maxBigInt(lastLost, part.lastIndex);
      if (part.type === 'hole') lastLost = maxBigInt(lastLost, lastLostIndex(part, lastLost + 1n));
    }
    this.#abstainThrough = lastLost;
  }
}

/**
 * The highest index that a hole can have had. If it is unknown, assume as many entries as fit into the damaged bytes.
 */
function lastLostIndex({ firstIndex, lastIndex, damagedBytes, highestIndex }: Hole, from: bigint): bigint {
  if (lastIndex !== undefined) return maxBigInt(lastIndex, highestIndex);
  const fitting = BigInt(Math.max(1, Math.floor(damagedBytes / FRAME_BYTES_MIN)));
  return maxBigInt((firstIndex ?? from) + fitting - 1n, highestIndex);
}

function sides(left: EntryMark | undefined, right: EntryMark): string {
  const after = `index ${right.index} of term ${right.term}`;
  return left === undefined ? after : `index ${left.index} of term ${left.term} and ${after}`;
}

function blank(survey: Survey): RepairPlan {
  return {
    survey,
    verdict: 'refused',
    refusal: undefined,
    suggestions: [],
    actions: [],
    pieces: [],
    abstainThrough: undefined,
  };
}

function refused(survey: Survey, refusal: string, suggestions: readonly string[] = []): RepairPlan {
  const directory = dataDirectoryOf(survey.location);
  const last = directory === undefined ? [] : [replaceNode(directory)];
  return { ...blank(survey), refusal, suggestions: [...suggestions, ...last] };
}

function otherLogAdvice({ location }: Survey): string {
  return `raft log repair ${quoteShellArg(location.path)} --from NODE   # shows whether another node has what is missing`;
}
