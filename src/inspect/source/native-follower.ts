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
  readonly end: number;
}

/** Follows a native log across segments, and rewinds when a new leader truncates it. */
export class NativeFollower implements Follower {
  readonly #first: SegmentFile;
  #segment: SegmentFile;
  /** The offset in the current segment up to which everything has been yielded. */
  #offset = 0;
  #continuity: Continuity = {};
  #seen: SeenEntry[] = [];
  /**
   * A fingerprint of the damage that the last poll found at the end of the file. The damage is reported only if the
   * next poll finds it unchanged.
   */
  #unconfirmedDamage = '';

  constructor({ segments: [first] }: LogLocation) {
    this.#first = first;
    this.#segment = first;
    this.#startSegment(first);
  }

  async *poll(): AsyncGenerator<FollowEvent, void> {
    if (await this.#wasTruncated()) yield* this.#rewind();
    for (;;) {
      // Check for a later segment before reading: if one exists, the current segment is already complete.
      const next = (await listSegmentsFrom(this.#first)).find(({ name }) => name > this.#segment.name);
      const isDone = yield* this.#pollSegment(next === undefined ? 'last' : 'earlier');
      if (!isDone || next === undefined) return;
      this.#startSegment(next);
    }
  }

  /** Yields the new items of the current segment. Returns false if the segment may end in an unfinished write. */
  async *#pollSegment(role: 'last' | 'earlier'): AsyncGenerator<FollowEvent, boolean> {
    const { path } = this.#segment;
    await using file = await LogFile.open(path);
    const { bytes } = await file.readVersion();
    let pending: Problem[] = [];
    for await (const items of file.readItems({
      segment: role,
      startOffset: this.#offset,
      ...this.#continuity,
    })) {
      for (const item of items) {
        if (item.type === 'problem') {
          if (isUnfinishedTail(item.problem)) return false;
          pending.push(item.problem);
          continue;
        }
        for (const problem of pending) yield this.#consumeProblem(problem);
        pending = [];
        yield this.#consumeEntry(item.frame);
      }
    }
    if (pending.length === 0) return true;
    const fingerprint = `${path} ${bytes} ${pending.map((problem) => `${problem.kind} ${problem.offset}`).join(' ')}`;
    const isConfirmed = fingerprint === this.#unconfirmedDamage;
    this.#unconfirmedDamage = fingerprint;
    if (isConfirmed) for (const problem of pending) yield this.#consumeProblem(problem);
    return isConfirmed;
  }

  #consumeEntry(frame: LogEntry): FollowEvent {
    const { offset, index, term } = frame;
    const end = offset + FRAME_HEADER_BYTES + frame.command.length;
    this.#seen.push({ segment: this.#segment, offset, end, index, term });
    if (this.#seen.length > 2 * RECENT_ENTRIES_MAX) this.#seen = this.#seen.slice(-RECENT_ENTRIES_MAX);
    this.#continueAt(end, { index, term });
    return { type: 'item', segment: this.#segment, item: { type: 'entry', frame } };
  }

  #consumeProblem(problem: Problem): FollowEvent {
    this.#offset = problem.offset + problem.length;
    return { type: 'item', segment: this.#segment, item: { type: 'problem', problem } };
  }

  /** Whether the current segment or the last entry is gone. */
  async #wasTruncated(): Promise<boolean> {
    const last = this.#seen.at(-1);
    if (last === undefined) return false;
    const segments = await listSegmentsFrom(this.#first);
    return !segments.some(({ path }) => path === this.#segment.path) || !(await isStillInLog(last));
  }

  /** Rewinds to the last entry that survived a truncation, or to the start of the log. */
  async *#rewind(): AsyncGenerator<FollowEvent, void> {
    let last = this.#seen.pop();
    while (last !== undefined && !(await isStillInLog(last))) last = this.#seen.pop();
    if (last === undefined) {
      const [first = this.#first] = await listSegmentsFrom(this.#first);
      this.#startSegment(first);
    } else {
      this.#seen.push(last);
      this.#segment = last.segment;
      this.#continueAt(last.end, last);
    }
    yield { type: 'cut', segment: this.#segment, offset: this.#offset };
  }

  #startSegment(segment: SegmentFile): void {
    this.#segment = segment;
    const previous = this.#seen.at(-1);
    if (previous !== undefined) return this.#continueAt(0, previous);
    this.#offset = 0;
    this.#continuity = segment.firstIndex === undefined ? {} : { firstIndex: segment.firstIndex };
  }

  #continueAt(offset: number, previous: Position): void {
    this.#offset = offset;
    this.#continuity = { firstIndex: previous.index + 1n, previousTerm: previous.term };
  }
}

/** By Log Matching (§5.3), an entry with the same index and term is the same entry. */
async function isStillInLog({ segment, offset, index, term }: SeenEntry): Promise<boolean> {
  const header = await readFrameHeader(segment, offset);
  return header?.index === index && header.term === term;
}
