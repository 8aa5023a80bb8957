import type { Problem } from '../../logfmt/damage.ts';
import { FRAME_HEADER_BYTES, type Position } from '../../logfmt/frame.ts';
import type { LogEntry } from '../systems/foreign-entry.ts';
import { readFrameHeader } from './frame-header.ts';
import { type LogLocation, listSegmentsFrom, type SegmentFile } from './locate.ts';
import { LogFile, type SegmentItem } from './log-file.ts';
import { type Continuity, isUnfinishedTail } from './read-log.ts';

export type FollowEvent =
  | ({ readonly type: 'item' } & SegmentItem)
  /** A new leader truncated the log at this offset. The replacement entries follow. */
  | { readonly type: 'cut'; readonly segment: SegmentFile; readonly offset: number };

/** Polls a log for new entries, like `tail -f`. */
export interface Follower {
  /** Yields everything that has changed since the last poll. Errors: `no-such-file`, `not-permitted`, `disk-failed`. */
  poll(): AsyncGenerator<FollowEvent, void>;
}

/** The number of recent entries that are remembered, to find the last surviving one after a truncation. */
const RECENT_ENTRIES_MAX = 4096;

/** The location of an entry that has been yielded. */
interface SeenEntry extends Position {
  readonly segment: SegmentFile;
  readonly offset: number;
  readonly endOffset: number;
}

/** Follows one of this project's own logs across segments, and rewinds when a new leader truncates it. */
export class NativeFollower implements Follower {
  readonly #firstSegment: SegmentFile;
  #segment: SegmentFile;
  /** The offset in the current segment up to which everything has been yielded. */
  #offset = 0;
  /** The index that the next entry must have, and the term of the entry before it. */
  #continuity: Continuity = {};
  #recentEntries: SeenEntry[] = [];
  /**
   * A fingerprint of the damage that the last poll found at the end of the file. The damage is reported only if the
   * next poll finds it unchanged.
   */
  #unconfirmedDamage = '';

  constructor({ segments: [first] }: LogLocation) {
    this.#firstSegment = first;
    this.#segment = first;
    this.#startSegment(first);
  }

  async *poll(): AsyncGenerator<FollowEvent, void> {
    if (await this.#wasTruncated()) yield* this.#rewind();
    for (;;) {
      // Check for a later segment before reading: if one exists, the current segment is already complete.
      const next = (await listSegmentsFrom(this.#firstSegment)).find(({ name }) => name > this.#segment.name);
      const isDone = yield* this.#pollSegment(next === undefined ? 'last' : 'earlier');
      if (!isDone || next === undefined) return;
      this.#startSegment(next);
    }
  }

  /** Yields the new items of the current segment. Returns false if the segment may end in an unfinished write. */
  async *#pollSegment(role: 'last' | 'earlier'): AsyncGenerator<FollowEvent, boolean> {
    const { path } = this.#segment;
    await using file = await LogFile.open(path);
    const { bytes } = await file.readSizeAndMtime();
    let pendingProblems: Problem[] = [];
    for await (const items of file.readItems({
      segmentPosition: role,
      startOffset: this.#offset,
      ...this.#continuity,
    })) {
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
    const isConfirmed = fingerprint === this.#unconfirmedDamage;
    this.#unconfirmedDamage = fingerprint;
    if (isConfirmed) for (const problem of pendingProblems) yield this.#consumeProblem(problem);
    return isConfirmed;
  }

  #consumeEntry(frame: LogEntry): FollowEvent {
    const { offset, index, term } = frame;
    const endOffset = offset + FRAME_HEADER_BYTES + frame.command.length;
    this.#recentEntries.push({ segment: this.#segment, offset, endOffset, index, term });
    if (this.#recentEntries.length > 2 * RECENT_ENTRIES_MAX)
      this.#recentEntries = this.#recentEntries.slice(-RECENT_ENTRIES_MAX);
    this.#continueAt(endOffset, { index, term });
    return { type: 'item', segment: this.#segment, item: { type: 'entry', frame } };
  }

  #consumeProblem(problem: Problem): FollowEvent {
    this.#offset = problem.offset + problem.length;
    return { type: 'item', segment: this.#segment, item: { type: 'problem', problem } };
  }

  /** Whether the current segment or the last entry is gone. */
  async #wasTruncated(): Promise<boolean> {
    const last = this.#recentEntries.at(-1);
    if (last === undefined) return false;
    const segments = await listSegmentsFrom(this.#firstSegment);
    return !segments.some(({ path }) => path === this.#segment.path) || !(await isStillInLog(last));
  }

  /** Rewinds to the last entry that survived a truncation, or to the start of the log. */
  async *#rewind(): AsyncGenerator<FollowEvent, void> {
    let last = this.#recentEntries.pop();
    while (last !== undefined && !(await isStillInLog(last))) last = this.#recentEntries.pop();
    if (last === undefined) {
      const [first = this.#firstSegment] = await listSegmentsFrom(this.#firstSegment);
      this.#startSegment(first);
    } else {
      this.#recentEntries.push(last);
      this.#segment = last.segment;
      this.#continueAt(last.endOffset, last);
    }
    yield { type: 'cut', segment: this.#segment, offset: this.#offset };
  }

  #startSegment(segment: SegmentFile): void {
    this.#segment = segment;
    const previous = this.#recentEntries.at(-1);
    if (previous !== undefined) return this.#continueAt(0, previous);
    this.#offset = 0;
    this.#continuity = segment.firstIndex === undefined ? {} : { firstIndex: segment.firstIndex };
  }

  #continueAt(offset: number, previous: Position): void {
    this.#offset = offset;
    this.#continuity = { firstIndex: previous.index + 1n, previousTerm: previous.term };
  }
}

/** Whether an entry is still in its file. By Log Matching (§5.3), it is enough to compare the index and term. */
async function isStillInLog({ segment, offset, index, term }: SeenEntry): Promise<boolean> {
  const header = await readFrameHeader(segment, offset);
  return header?.index === index && header.term === term;
}
