import { isPreallocated } from '../../logfmt/damage.ts';
import type { Position } from '../../logfmt/frame.ts';
import type { LogEntry } from '../model/foreign-entry.ts';
import { createLogSource } from './create-source.ts';
import { decodeEntryPayload, getPayloadKind } from './entry/payload.ts';
import type { LogLocation } from './locate.ts';
import type { SegmentItem } from './log-file.ts';
import type { LogProgress } from './progress.ts';
import type { WriterStatus } from './read-log.ts';

/** Consecutive entries of one term, from index `from` to `to`, inclusive. */
export interface TermRun {
  readonly term: bigint;
  readonly from: bigint;
  to: bigint;
}

/** One of several logs that are read side by side. */
export interface NamedLog {
  /** The name that the user gave. */
  readonly name: string;
  readonly location: LogLocation;
  /** Whether a process may be writing to the log. */
  readonly writerStatus: WriterStatus;
  readonly progress?: LogProgress | undefined;
}

/** Steps through the entries of a log in index order. Out-of-order entries are damage, and are skipped. */
export class LogCursor {
  readonly log: NamedLog;
  readonly #commitHint: bigint;
  readonly #items: AsyncGenerator<SegmentItem, void>;
  /** The current entry; undefined after the last one. */
  current: LogEntry | undefined;
  first: Position | undefined;
  last: Position | undefined;
  entryCount = 0;
  problemCount = 0;
  /** Whether the part read so far has damage that would prevent its server from starting. */
  isDamaged = false;
  /** The lowest index that has appeared twice so far. It is unknown which of the two entries is valid. */
  repeatedIndex: bigint | undefined;
  readonly termRuns: TermRun[] = [];
  #endsInDamage = false;

  private constructor(log: NamedLog, items: AsyncGenerator<SegmentItem, void>, commitHint: bigint) {
    this.log = log;
    this.#commitHint = commitHint;
    this.#items = items;
  }

  static async open(log: NamedLog): Promise<LogCursor> {
    const source = createLogSource(log.location);
    return await LogCursor.openItems(
      log,
      source.read({ writerStatus: log.writerStatus }),
      await source.readCommitIndex(),
    );
  }

  static async openItems(
    log: NamedLog,
    items: AsyncGenerator<SegmentItem, void>,
    commitHint: bigint,
  ): Promise<LogCursor> {
    const cursor = new LogCursor(log, items, commitHint);
    await cursor.advance();
    return cursor;
  }

  /** Whether the current entry is an initial configuration that each server writes itself, without a leader. */
  get isAtBootstrapEntry(): boolean {
    if (this.current?.index !== 1n || !this.log.location.segments[0].format?.hasPerServerFirstEntry) return false;
    return getPayloadKind(decodeEntryPayload(this.current)) === 'configuration';
  }

  /** The known commit index, or 0. It is capped below `repeatedIndex`, so it can decrease while the log is read. */
  get committedThrough(): bigint {
    return capCommitIndex(this.#commitHint, this.repeatedIndex);
  }

  /** Whether the cursor is past the log's true last entry: no later segment or trailing damage can hold another. */
  get hasReachedCleanEnd(): boolean {
    return this.current === undefined && this.log.location.end === 'last' && !this.#endsInDamage;
  }

  async advance(): Promise<void> {
    this.current = undefined;
    while (this.current === undefined) {
      const { done, value } = await this.#items.next();
      if (done === true) return;
      this.log.progress?.(value);
      const { item } = value;
      if (item.type === 'entry') {
        if (item.isOverwritten !== true) this.#acceptIfInOrder(item.frame);
      } else if (!isPreallocated(item.problem)) {
        // A harmless gap is not damage: hashicorp/raft skips an index when it restores a snapshot.
        if (item.problem.kind === 'index-gap' && !item.problem.fatal) continue;
        this.problemCount++;
        this.#endsInDamage ||= item.problem.fatal;
        this.isDamaged ||= item.problem.fatal;
      }
    }
  }

  async close(): Promise<void> {
    await this.#items.return();
  }

  #acceptIfInOrder(frame: LogEntry): void {
    const { index, term } = frame;
    if (this.last !== undefined && index <= this.last.index) {
      if (this.repeatedIndex === undefined || index < this.repeatedIndex) this.repeatedIndex = index;
      return;
    }
    if (this.last !== undefined && term < this.last.term) return;
    this.#endsInDamage = false;
    this.current = frame;
    this.first ??= { index, term };
    this.last = { index, term };
    this.entryCount++;
    const lastTermRun = this.termRuns.at(-1);
    if (lastTermRun?.term === term) lastTermRun.to = index;
    else this.termRuns.push({ term, from: index, to: index });
  }
}

export function capCommitIndex(commitHint: bigint, repeatedIndex: bigint | undefined): bigint {
  return repeatedIndex === undefined || repeatedIndex > commitHint ? commitHint : repeatedIndex - 1n;
}
