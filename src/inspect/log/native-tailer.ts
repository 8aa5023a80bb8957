import type { Problem } from '../../logfmt/damage.ts';
import { FRAME_HEADER_BYTES, type Position } from '../../logfmt/frame.ts';
import type { LogEntry } from '../model/foreign-entry.ts';
import { type LogLocation, listSegmentsFrom, type SegmentFile } from './locate.ts';
import { LogFile, readFrameHeaderAt, type SegmentItem } from './log-file.ts';
import { type Continuity, isUnfinishedTail } from './read-log.ts';

export type TailEvent =
  | ({ readonly type: 'item' } & SegmentItem)
  /** A new leader truncated the log at this offset. The replacement entries follow. */
  | { readonly type: 'cut'; readonly segment: SegmentFile; readonly offset: number };

/** Polls a log for new entries, like `tail -f`. */
export interface LogTailer {
  /** Yields everything that has changed since the last poll. Errors: `no-such-file`, `not-permitted`, `disk-failed`. */
  poll(): AsyncGenerator<TailEvent, void>;
}

/** How many recent entries the tailer remembers, so that it can find the last one that survived a truncation. */
const RECENT_ENTRIES_MAX = 4096;

interface YieldedEntry extends Position {
  readonly segment: SegmentFile;
  readonly offset: number;
  readonly endOffset: number;
}

/** Tails one of this project's own logs across segments, and rewinds when a new leader truncates it. */
export class NativeTailer implements LogTailer {
  readonly #firstSegment: SegmentFile;
  #currentSegment: SegmentFile;
  /** The offset in the current segment up to which everything has been yielded. */
  #nextOffset = 0;
  /** The index that the next entry must have, and the term of the entry before it. */
  #continuity: Continuity = {};
  #recentEntries: YieldedEntry[] = [];
  /** Describes damage at the end of the file. A write may be in progress, so two polls must find the same damage. */
  #suspectedDamageFingerprint = '';

  constructor({ segments: [first] }: LogLocation) {
    this.#firstSegment = first;
    this.#currentSegment = first;
    this.#startSegment(first);
  }

  async *poll(): AsyncGenerator<TailEvent, void> {
    if (await this.#wasTruncated()) yield* this.#rewind();
    for (;;) {
      // Check for a later segment before reading: if one exists, the current segment is already complete.
      const nextSegment = (await listSegmentsFrom(this.#firstSegment)).find(
        ({ name }) => name > this.#currentSegment.name,
      );
      const isFullyRead = yield* this.#pollSegment(nextSegment === undefined ? 'last' : 'earlier');
      if (!isFullyRead || nextSegment === undefined) return;
      this.#startSegment(nextSegment);
    }
  }

  /** Yields the new items of the current segment. Returns false if the segment may end in an unfinished write. */
  async *#pollSegment(segmentPosition: 'last' | 'earlier'): AsyncGenerator<TailEvent, boolean> {
    const { path } = this.#currentSegment;
    await using file = await LogFile.open(path);
    const { bytes } = await file.readSizeAndMtime();
    let pendingProblems: Problem[] = [];
    const scanOptions = { segmentPosition, startOffset: this.#nextOffset, ...this.#continuity };
    for await (const items of file.readItems(scanOptions)) {
      for (const item of items) {
        if (item.type === 'problem') {
          if (isUnfinishedTail(item.problem)) return false;
          pendingProblems.push(item.problem);
          continue;
        }
        for (const problem of pendingProblems) yield this.#consumeProblem(problem);
        pendingProblems = [];
        yield this.#consumeEntry(item.frame);
      }
    }
    if (pendingProblems.length === 0) return true;
    const fingerprint = `${path} ${bytes} ${pendingProblems.map((problem) => `${problem.kind} ${problem.offset}`).join(' ')}`;
    const isConfirmed = fingerprint === this.#suspectedDamageFingerprint;
    this.#suspectedDamageFingerprint = fingerprint;
    if (isConfirmed) for (const problem of pendingProblems) yield this.#consumeProblem(problem);
    return isConfirmed;
  }

  #consumeEntry(frame: LogEntry): TailEvent {
    const { offset, index, term } = frame;
    const endOffset = offset + FRAME_HEADER_BYTES + frame.command.length;
    this.#recentEntries.push({ segment: this.#currentSegment, offset, endOffset, index, term });
    if (this.#recentEntries.length > 2 * RECENT_ENTRIES_MAX)
      this.#recentEntries = this.#recentEntries.slice(-RECENT_ENTRIES_MAX);
    this.#continueAt(endOffset, { index, term });
    return { type: 'item', segment: this.#currentSegment, item: { type: 'entry', frame } };
  }

  #consumeProblem(problem: Problem): TailEvent {
    this.#nextOffset = problem.offset + problem.length;
    return { type: 'item', segment: this.#currentSegment, item: { type: 'problem', problem } };
  }

  /** Whether the current segment or the last entry is gone. */
  async #wasTruncated(): Promise<boolean> {
    const lastEntry = this.#recentEntries.at(-1);
    if (lastEntry === undefined) return false;
    const segments = await listSegmentsFrom(this.#firstSegment);
    return !segments.some(({ path }) => path === this.#currentSegment.path) || !(await isStillInLog(lastEntry));
  }

  /** Rewinds to the last entry that survived a truncation, or to the start of the log. */
  async *#rewind(): AsyncGenerator<TailEvent, void> {
    let lastSurvivingEntry = this.#recentEntries.pop();
    while (lastSurvivingEntry !== undefined && !(await isStillInLog(lastSurvivingEntry)))
      lastSurvivingEntry = this.#recentEntries.pop();
    if (lastSurvivingEntry === undefined) {
      const [first = this.#firstSegment] = await listSegmentsFrom(this.#firstSegment);
      this.#startSegment(first);
    } else {
      this.#recentEntries.push(lastSurvivingEntry);
      this.#currentSegment = lastSurvivingEntry.segment;
      this.#continueAt(lastSurvivingEntry.endOffset, lastSurvivingEntry);
    }
    yield { type: 'cut', segment: this.#currentSegment, offset: this.#nextOffset };
  }

  #startSegment(segment: SegmentFile): void {
    this.#currentSegment = segment;
    const previous = this.#recentEntries.at(-1);
    if (previous !== undefined) return this.#continueAt(0, previous);
    this.#nextOffset = 0;
    this.#continuity = segment.firstIndex === undefined ? {} : { firstIndex: segment.firstIndex };
  }

  #continueAt(offset: number, previous: Position): void {
    this.#nextOffset = offset;
    this.#continuity = { firstIndex: previous.index + 1n, previousTerm: previous.term };
  }
}

/** Whether an entry is still in its file. By Log Matching (§5.3), it is enough to compare the index and term. */
async function isStillInLog({ segment, offset, index, term }: YieldedEntry): Promise<boolean> {
  const header = await readFrameHeaderAt(segment, offset);
  return header?.index === index && header.term === term;
}
