import type { Problem } from '../../logfmt/damage.ts';
import { FRAME_HEADER_BYTES, type Position } from '../../logfmt/frame.ts';
import type { LogEntry } from '../model/foreign-entry.ts';
import { type LogLocation, listSegmentsFrom, type SegmentFile } from './locate.ts';
import { LogFile, readFrameHeaderAt, type SegmentItem } from './log-file.ts';
import { type ReadOptions, readSegment } from './read-log.ts';
import { type Continuity, getLogStart, isUnfinishedTail } from './scan-segment.ts';

type ItemEvent = { readonly type: 'item' } & SegmentItem;

/** A new leader truncated the log at this offset. The replacement entries follow. */
type CutEvent = { readonly type: 'cut'; readonly segment: SegmentFile; readonly offset: number };

export type TailEvent = ItemEvent | CutEvent;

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
  readonly #location: LogLocation;
  readonly #isNodeRunning: boolean;
  readonly #firstSegment: SegmentFile;
  #currentSegment: SegmentFile;
  /** The end of the last entry in the current segment. A node may truncate any damage after it, and write there. */
  #nextOffset = 0;
  /** The index that the next entry must have, and the term of the entry before it. */
  #continuity: Continuity = {};
  #recentEntries: YieldedEntry[] = [];
  /** Describes damage at the end of the file. A write may be in progress, so two polls must find the same damage. */
  #tail = { fingerprint: '', isConfirmed: false };
  /** The kind and offset of each problem after `#nextOffset` that has been yielded. */
  readonly #reported = new Set<string>();

  constructor(location: LogLocation, { writerStatus }: ReadOptions = {}) {
    this.#location = location;
    this.#isNodeRunning = writerStatus === 'running';
    const { isPlaceholder: _, ...first } = location.segments[0];
    this.#firstSegment = first;
    this.#currentSegment = first;
    this.#continuity = getLogStart(location, first);
  }

  async *poll(): AsyncGenerator<TailEvent, void> {
    for await (const events of this.pollBatches()) for (const event of [events].flat()) yield event;
  }

  /** Like `poll`, with the items of each chunk in one array. */
  async *pollBatches(): AsyncGenerator<ItemEvent[] | CutEvent, void> {
    const current = await listSegmentsFrom(this.#firstSegment, this.#location);
    // The node is replacing its log with a snapshot.
    if (current[0]?.isPlaceholder) return;
    if (await this.#wasTruncated(current)) yield* this.#rewind();
    for (;;) {
      // Check for a later segment before reading: if one exists, the current segment is already complete.
      const segments = await listSegmentsFrom(this.#currentSegment, this.#location);
      const nextSegment = segments.find(({ name }) => name > this.#currentSegment.name);
      const isFullyRead = yield* this.#pollSegment(nextSegment === undefined ? 'last' : 'earlier');
      if (!isFullyRead || nextSegment === undefined || nextSegment.isPlaceholder) return;
      this.#startSegment(nextSegment);
    }
  }

  /** Yields the new items of the current segment. Returns false if it ends in damage that is not confirmed yet. */
  async *#pollSegment(end: 'last' | 'earlier'): AsyncGenerator<ItemEvent[], boolean> {
    const segment = this.#currentSegment;
    await using file = await LogFile.openSegment(segment);
    const { bytes, modifiedAtMs } = await file.readSizeAndMtime();
    const fingerprint = [segment.path, end, bytes, modifiedAtMs].join();
    const isUnchanged = fingerprint === this.#tail.fingerprint;
    if (isUnchanged && this.#tail.isConfirmed) return true;
    const problems: Problem[] = [];
    let isTorn = false;
    const options = { startOffset: this.#nextOffset, ...this.#continuity };
    for await (const items of readSegment({ ...this.#location, segments: [segment], end }, segment, options)) {
      const events: ItemEvent[] = [];
      for (const { item } of items) {
        if (item.type === 'problem') {
          // A torn write may yet be completed, so it is neither shown nor passed.
          isTorn ||= isUnfinishedTail(item.problem);
          if (item.problem.fatal || (item.problem.isSuspect && !this.#isNodeRunning)) problems.push(item.problem);
        } else if (!isTorn) {
          if (problems.length > 0) events.push(...this.#report(problems.splice(0)));
          events.push(this.#consumeEntry(item.frame));
        }
      }
      yield events;
    }
    this.#tail = { fingerprint: problems.length === 0 ? '' : fingerprint, isConfirmed: isUnchanged };
    if (isUnchanged) yield [...this.#report(problems)];
    return isUnchanged || problems.length === 0;
  }

  #consumeEntry(frame: LogEntry): ItemEvent {
    const { offset, index, term } = frame;
    const endOffset = offset + FRAME_HEADER_BYTES + frame.command.length;
    this.#recentEntries.push({ segment: this.#currentSegment, offset, endOffset, index, term });
    if (this.#recentEntries.length > 2 * RECENT_ENTRIES_MAX)
      this.#recentEntries = this.#recentEntries.slice(-RECENT_ENTRIES_MAX);
    this.#continueAt(endOffset, { index, term });
    return { type: 'item', segment: this.#currentSegment, item: { type: 'entry', frame } };
  }

  *#report(problems: readonly Problem[]): Generator<ItemEvent, void> {
    for (const problem of problems) {
      const key = [this.#currentSegment.name, problem.kind, problem.offset].join();
      if (!this.#reported.has(key))
        yield { type: 'item', segment: this.#currentSegment, item: { type: 'problem', problem } };
      this.#reported.add(key);
    }
  }

  /** Whether the current segment or the last entry is gone. */
  async #wasTruncated(segments: readonly SegmentFile[]): Promise<boolean> {
    const lastEntry = this.#recentEntries.at(-1);
    return (
      !segments.some(({ path }) => path === this.#currentSegment.path) ||
      (lastEntry !== undefined && !(await isStillInLog(lastEntry)))
    );
  }

  /** Rewinds to the last entry that survived a truncation, or to the start of the log. */
  async *#rewind(): AsyncGenerator<CutEvent, void> {
    let lastSurvivingEntry = this.#recentEntries.pop();
    while (lastSurvivingEntry !== undefined && !(await isStillInLog(lastSurvivingEntry)))
      lastSurvivingEntry = this.#recentEntries.pop();
    if (lastSurvivingEntry === undefined) {
      const [first = this.#firstSegment] = await listSegmentsFrom(this.#firstSegment, this.#location);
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
    if (this.#reported.size > 0) this.#reported.clear();
    this.#nextOffset = offset;
    this.#continuity = { firstIndex: previous.index + 1n, previousTerm: previous.term };
  }
}

/** Whether an entry is still in its file. By Log Matching (§5.3), it is enough to compare the index and term. */
async function isStillInLog({ segment, offset, index, term }: YieldedEntry): Promise<boolean> {
  const header = await readFrameHeaderAt(segment, offset);
  return header?.index === index && header.term === term;
}
