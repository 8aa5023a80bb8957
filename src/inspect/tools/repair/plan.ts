// Plans the repair of a damaged log without changing any file. Holes (missing or damaged entries) are filled from a
// donor, which is the log of another node. The log is truncated at the first hole that cannot be filled.

import { INDEX_MAX } from '../../../lib/limits.ts';
import { maxBigInt } from '../../../lib/math.ts';
import { suggest } from '../../../lib/text/suggestion.ts';
import { FRAME_BYTES_MIN } from '../../../logfmt/frame.ts';
import { describeBlankFile } from '../../log/blank-file.ts';
import { getDataDirectory, hasSnapshotBeforeLog, type LogLocation, type SegmentFile } from '../../log/locate.ts';
import { verifySnapshots } from '../../log/snapshot-file.ts';
import type { Donor } from './donor.ts';
import type { EntryFingerprint, Hole, JunkBytes, LogSurvey, ValidRange } from './survey.ts';

/** Returns the command to run if the log in a data directory cannot be repaired. */
export function suggestNodeRejoin(directory: string): string {
  return suggest(
    'node rejoin',
    [{ 'data-dir': directory }],
    'copies everything from the other nodes, which must have a leader',
  );
}

export type RepairAction = { readonly segment: SegmentFile; readonly offset: number; readonly why: string } & (
  | FillAction
  | DropAction
  | CutAction
);

/** Copies the entries `from` to `to` from the donor. */
type FillAction = { readonly type: 'fill'; readonly from: bigint; readonly to: bigint };

/** Removes bytes without losing an entry. */
type DropAction = { readonly type: 'drop'; readonly length: number };

/** Truncates the log. `from` is the first index that is removed, if known. */
type CutAction = { readonly type: 'cut'; readonly from: bigint | undefined };

/** `own`: bytes kept from the damaged log, whose first entry is `from`. `donor`: entries `from` to `to`, inclusive. */
export type LogPiece =
  | {
      readonly type: 'own';
      readonly segment: SegmentFile;
      readonly offset: number;
      readonly end: number;
      readonly from: bigint;
    }
  | { readonly type: 'donor'; readonly segment: SegmentFile; readonly from: bigint; readonly to: bigint };

export interface RepairPlan {
  /** The result of scanning the log: its valid ranges, junk and holes. */
  readonly survey: LogSurvey;
  /** `whole`: the log needs no repair. `refused`: no repair is safe. */
  readonly verdict: 'whole' | 'repairable' | 'refused';
  readonly refusal: string | undefined;
  /** What to try instead, one line each. */
  readonly suggestions: readonly string[];
  readonly actions: readonly RepairAction[];
  /** The contents of the repaired log, in order. */
  readonly pieces: readonly LogPiece[];
  /** The last index in `pieces`, or 0. */
  readonly lastIndex: bigint;
  /** The highest index that may be lost, if any. The node must not campaign until it has that entry again. */
  readonly abstainThrough: bigint | undefined;
}

/**
 * Plans a repair. The caller must check that both logs belong to the same cluster.
 *
 * A hole is filled if the donor has the missing indexes, and both logs agree on the entries just before and after the
 * hole: the entries in between then match too (Log Matching, §5.3). A hole at the end of the log is filled with
 * entries that are known to be committed. The log is truncated at the first hole that cannot be filled.
 */
export async function planRepair(survey: LogSurvey, donor: Donor | undefined): Promise<RepairPlan> {
  const { location, repeatedIndex } = survey;
  const refuse = (reason: string) => createRefusedPlan(survey, reason);
  const [{ name, path, firstIndex }] = location.segments;
  const isStartMissing = firstIndex !== undefined && firstIndex > 1n && !hasSnapshotBeforeLog(location);
  if (location.kind === 'directory' && isStartMissing)
    return refuse(`The log begins with ${name}: the files with the entries before ${firstIndex} are gone.`);
  if (!survey.hasFatalDamage && (await isStartSnapshotDamaged(location)))
    return refuse(`The log begins with ${name}, and the snapshot of the entries before ${firstIndex} is damaged.`);
  const blank = await describeBlankFile(path);
  if (blank !== undefined)
    return createRefusedPlan(survey, `The file is damaged: ${blank}.`, ['If it is a backup, use another one.']);
  if (!survey.hasFatalDamage) return { ...createEmptyPlan(survey), verdict: 'whole' };
  if (survey.hasNoEntries) return refuse('It has no valid entries.');
  if (survey.hasStoppedEarly) return refuse('It is damaged in too many places.');
  if (repeatedIndex !== undefined)
    return refuse(`It jumps back to index ${repeatedIndex}, so it is unclear which entries are valid after that.`);
  return await new RepairPlanner(survey, donor).plan();
}

/** Whether the log needs a snapshot for its compacted start, and none that covers it is intact. */
async function isStartSnapshotDamaged(location: LogLocation): Promise<boolean> {
  const directory = getDataDirectory(location);
  if (directory === undefined || !hasSnapshotBeforeLog(location)) return false;
  let isDamaged = false;
  for await (const { ok, snapshotOf } of verifySnapshots(directory)) {
    if (ok && hasSnapshotBeforeLog({ ...location, snapshotIndex: BigInt(snapshotOf) })) return false;
    isDamaged ||= !ok;
  }
  return isDamaged;
}

class RepairPlanner {
  readonly #survey: LogSurvey;
  readonly #donor: Donor | undefined;
  readonly #actions: RepairAction[] = [];
  readonly #pieces: LogPiece[] = [];
  #repairedLastIndex = 0n;
  #abstainThrough: bigint | undefined;

  constructor(survey: LogSurvey, donor: Donor | undefined) {
    this.#survey = survey;
    this.#donor = donor;
  }

  async plan(): Promise<RepairPlan> {
    const { commitHint: committedIndex } = this.#survey;
    const refuse = (reason: string, suggestions?: readonly string[]) =>
      createRefusedPlan(this.#survey, reason, suggestions);
    await this.#planActions();
    const usesDonor = this.#actions.some(({ type }) => type === 'fill');
    const donorRepeatedIndex = usesDonor ? await this.#donor?.findRepeatedIndex() : undefined;
    if (donorRepeatedIndex !== undefined)
      return refuse(`The other log jumps back to index ${donorRepeatedIndex}, so it is damaged too.`);
    if (this.#repairedLastIndex < committedIndex) {
      const subject = this.#donor === undefined ? "Without another node's log, it" : 'It';
      const why = `${subject} could only be kept up to index ${this.#repairedLastIndex}, but entries up to ${committedIndex} are committed and must not be truncated.`;
      return refuse(why, this.#donor === undefined ? [suggestRepairFromDonor(this.#survey)] : []);
    }
    const lastLostIndex = this.#abstainThrough;
    if (lastLostIndex !== undefined && lastLostIndex > BigInt(INDEX_MAX))
      return refuse(`It may have had entries up to index ${lastLostIndex}, which is over the limit.`);
    const misplaced = this.#findMisplacedPiece();
    if (misplaced !== undefined)
      return refuse(
        `${misplaced.segment.name} would begin with index ${misplaced.from}, which does not match its name.`,
      );
    return {
      ...createEmptyPlan(this.#survey),
      verdict: 'repairable',
      actions: this.#actions,
      pieces: this.#pieces,
      lastIndex: this.#repairedLastIndex,
      abstainThrough: this.#abstainThrough,
    };
  }

  async #planActions(): Promise<void> {
    for (const part of this.#survey.parts) {
      if (part.type === 'valid') this.#keepValidRange(part);
      else if (part.type === 'junk') this.#dropJunk(part);
      else if (!(await this.#tryFillHole(part))) {
        this.#truncateAtHole(part);
        return;
      }
    }
  }

  #keepValidRange({ segment, offset, endOffset, firstIndex, lastIndex }: ValidRange): void {
    this.#pieces.push({ type: 'own', segment, offset, end: endOffset, from: firstIndex });
    this.#repairedLastIndex = lastIndex;
  }

  #dropJunk({ segment, offset, length, duplicateIndex }: JunkBytes): void {
    const why = duplicateIndex === undefined ? 'no entry is missing here' : `index ${duplicateIndex} is repeated`;
    this.#actions.push({ type: 'drop', segment, offset, length, why });
  }

  /** Finds a piece that a node would reject at startup: out of order, or at odds with its segment's file name. */
  #findMisplacedPiece(): LogPiece | undefined {
    const { segments } = this.#survey.location;
    let previousSegmentNumber = -1;
    return this.#pieces.find((piece) => {
      const segmentNumber = segments.indexOf(piece.segment);
      const startsSegment = segmentNumber > previousSegmentNumber;
      const isOutOfOrder = segmentNumber < previousSegmentNumber;
      previousSegmentNumber = segmentNumber;
      const { firstIndex } = piece.segment;
      return isOutOfOrder || (startsSegment && firstIndex !== undefined && firstIndex !== piece.from);
    });
  }

  /** Fills a hole from the donor. Returns false if nothing proves that the donor's entries are the missing ones. */
  async #tryFillHole(hole: Hole): Promise<boolean> {
    const donor = this.#donor;
    if (donor === undefined || !(await donor.hasEntry(hole.entryBefore))) return false;
    const from = hole.firstIndex ?? donor.firstIndex;
    if (from === undefined) return false;
    const { entryAfter } = hole;
    if (entryAfter === undefined) return await this.#tryFillTrailingHole(donor, hole, from);
    const to = entryAfter.index - 1n;
    if (!(await donor.hasAllEntries(from, to)) || !(await donor.hasEntry(entryAfter))) return false;
    this.#copyFromDonor(hole, from, to, `both logs have ${describeNeighbors(hole.entryBefore, entryAfter)}`);
    return true;
  }

  /** Fills a hole at the end of the log. Only committed entries are certain to belong there. */
  async #tryFillTrailingHole(donor: Donor, hole: Hole, from: bigint): Promise<boolean> {
    const to = donor.commitIndex;
    if (to < from || !(await donor.hasAllEntries(from, to))) return false;
    this.#copyFromDonor(hole, from, to, 'the other log shows that they are committed');
    const lastLostIndex = computeLostIndexMax(hole, from);
    if (lastLostIndex > to) this.#abstainThrough = lastLostIndex;
    return true;
  }

  #copyFromDonor({ segment, offset }: Hole, from: bigint, to: bigint, why: string): void {
    this.#actions.push({ type: 'fill', segment, offset, from, to, why });
    // A segment's file name gives its first index, so split the range at the segment boundaries.
    const { segments } = this.#survey.location;
    let nextIndex = from;
    for (const [segmentNumber, targetSegment] of segments.entries()) {
      const nextSegmentFirstIndex = segments[segmentNumber + 1]?.firstIndex;
      const lastIndex =
        nextSegmentFirstIndex === undefined || nextSegmentFirstIndex > to ? to : nextSegmentFirstIndex - 1n;
      if (lastIndex < nextIndex) continue;
      this.#pieces.push({ type: 'donor', segment: targetSegment, from: nextIndex, to: lastIndex });
      nextIndex = lastIndex + 1n;
      if (nextIndex > to) break;
    }
    this.#repairedLastIndex = to;
  }

  #truncateAtHole(hole: Hole): void {
    const { segment, offset, firstIndex, kind, detail } = hole;
    this.#actions.push({ type: 'cut', segment, offset, from: firstIndex, why: `${kind}: ${detail}` });
    const { parts } = this.#survey;
    let lastLostIndex = computeLostIndexMax(hole, this.#repairedLastIndex + 1n);
    for (const part of parts.slice(parts.indexOf(hole) + 1)) {
      if (part.type === 'valid') lastLostIndex = maxBigInt(lastLostIndex, part.lastIndex);
      if (part.type === 'hole') lastLostIndex = maxBigInt(lastLostIndex, computeLostIndexMax(part, lastLostIndex + 1n));
    }
    this.#abstainThrough = lastLostIndex;
  }
}

/** Returns the highest index that a hole may have held. If its end is unknown, assumes entries of minimal size. */
function computeLostIndexMax(
  { firstIndex, lastIndex, damagedBytes, highestValidFrameIndex }: Hole,
  fallbackFirstIndex: bigint,
): bigint {
  if (lastIndex !== undefined) return maxBigInt(lastIndex, highestValidFrameIndex);
  const entriesThatFit = BigInt(Math.max(1, Math.floor(damagedBytes / FRAME_BYTES_MIN)));
  return maxBigInt((firstIndex ?? fallbackFirstIndex) + entriesThatFit - 1n, highestValidFrameIndex);
}

function describeNeighbors(entryBefore: EntryFingerprint | undefined, entryAfter: EntryFingerprint): string {
  const afterDescription = `entry ${entryAfter.index} from term ${entryAfter.term}`;
  return entryBefore === undefined
    ? afterDescription
    : `entry ${entryBefore.index} from term ${entryBefore.term} and ${afterDescription}`;
}

function createEmptyPlan(survey: LogSurvey): RepairPlan {
  return {
    survey,
    verdict: 'refused',
    refusal: undefined,
    suggestions: [],
    actions: [],
    pieces: [],
    lastIndex: 0n,
    abstainThrough: undefined,
  };
}

function createRefusedPlan(survey: LogSurvey, refusal: string, suggestions: readonly string[] = []): RepairPlan {
  const directory = getDataDirectory(survey.location);
  const rejoinSuggestions = directory === undefined ? [] : [suggestNodeRejoin(directory)];
  return { ...createEmptyPlan(survey), refusal, suggestions: [...suggestions, ...rejoinSuggestions] };
}

export function suggestRepairFromDonor({ location }: LogSurvey, donorPath = 'NODE'): string {
  return suggest('log repair', [location.path, { from: donorPath }], 'shows whether another node has what is missing');
}
