import type { Problem } from '../../logfmt/damage.ts';
import { FRAME_HEADER_BYTES, type Position } from '../../logfmt/frame.ts';
import type { LogEntry } from '../systems/foreign-entry.ts';
import { readHeaderAt } from './frame-at.ts';
import { type LogLocation, type SegmentFile, segmentsFrom } from './locate.ts';
import { LogFile, type SegmentItem } from './log-file.ts';
import { type Continuity, isUnfinishedTail } from './read-log.ts';

export type FollowEvent =
  | ({ readonly type: 'item' } & SegmentItem)
  /** A new leader replaced the entries from this offset on. The new ones follow. */
  | { readonly type: 'cut'; readonly segment: SegmentFile; readonly offset: number };

/** Looks for what is new in a log. */
export interface Follower {
  /** Errors: `no-such-file`, `not-permitted`, `disk-failed`. */
  look(): AsyncGenerator<FollowEvent, void>;
}

/** After a cut, the last entry that is still there is searched among this many. */
const REMEMBERED_MAX = 4096;

/** An entry that was yielded. */
interface SeenEntry extends Position {
  readonly segment: SegmentFile;
  readonly offset: number;
  readonly end: number;
}

/** Follows the log of a node: into the next segment, and back to where a new leader replaced entries. */
export class OwnFollower implements Follower {
  readonly #first: SegmentFile;
  #segment: SegmentFile;
  /** Everything before this offset of the segment was yielded. */
  #offset = 0;
  #continuity: Continuity = {};
  #seen: SeenEntry[] = [];
  /** Damage at the end that the last look found and did not report. */
  #suspected = '';

  constructor({ segments: [first] }: LogLocation) {
    this.#first = first;
    this.#segment = first;
    this.#startSegment(first);
  }

  /** Yields what is new in all segments. */
  async *look(): AsyncGenerator<FollowEvent, void> {
    if (await this.#wasCut()) yield* this.#rewind();
    for (;;) {
      // Look for a later segment first: if there is one, this segment is complete when it is read.
      const next = (await segmentsFrom(this.#first)).find(({ name }) => name > this.#segment.name);
      const isDone = yield* this.#lookAtSegment(next === undefined ? 'last' : 'earlier');
      if (!isDone || next === undefined) return;
      this.#startSegment(next);
    }
  }

  /** Yields what is new in the segment. Returns false if its end may be an unfinished write. */
  async *#lookAtSegment(role: 'last' | 'earlier'): AsyncGenerator<FollowEvent, boolean> {
    const { path } = this.#segment;
    await using file = await LogFile.open(path);
    const { bytes } = await file.version();
    let held: Problem[] = [];
    for await (const items of file.items({ segment: role, startOffset: this.#offset, ...this.#continuity })) {
      for (const item of items) {
        if (item.type === 'problem') {
          if (isUnfinishedTail(item.problem)) return false;
          held.push(item.problem);
          continue;
        }
        for (const problem of held) yield this.#problemEvent(problem);
        held = [];
        yield this.#entryEvent(item.frame);
      }
    }
    if (held.length === 0) return true;
    const suspected = `${path} ${bytes} ${held.map((problem) => `${problem.kind} ${problem.offset}`).join(' ')}`;
    const isSettled = suspected === this.#suspected;
    this.#suspected = suspected;
    if (isSettled) for (const problem of held) yield this.#problemEvent(problem);
    return isSettled;
  }

  #entryEvent(frame: LogEntry): FollowEvent {
    const { offset, index, term } = frame;
    const end = offset + FRAME_HEADER_BYTES + frame.command.length;
    this.#seen.push({ segment: this.#segment, offset, end, index, term });
    if (this.#seen.length > 2 * REMEMBERED_MAX) this.#seen = this.#seen.slice(-REMEMBERED_MAX);
    this.#continueAt(end, { index, term });
    return { type: 'item', segment: this.#segment, item: { type: 'entry', frame } };
  }

  #problemEvent(problem: Problem): FollowEvent {
    this.#offset = problem.offset + problem.length;
    return { type: 'item', segment: this.#segment, item: { type: 'problem', problem } };
  }

  /** Whether the current segment or the last entry is gone. */
  async #wasCut(): Promise<boolean> {
    const last = this.#seen.at(-1);
    if (last === undefined) return false;
    const segments = await segmentsFrom(this.#first);
    return !segments.some(({ path }) => path === this.#segment.path) || !(await isStillThere(last));
  }

  /** Goes back to the last entry that is still there, or to the start of the log. */
  async *#rewind(): AsyncGenerator<FollowEvent, void> {
    let last = this.#seen.pop();
    while (last !== undefined && !(await isStillThere(last))) last = this.#seen.pop();
    if (last === undefined) {
      const [first = this.#first] = await segmentsFrom(this.#first);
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
async function isStillThere({ segment, offset, index, term }: SeenEntry): Promise<boolean> {
  const header = await readHeaderAt(segment, offset);
  return header?.index === index && header.term === term;
}
