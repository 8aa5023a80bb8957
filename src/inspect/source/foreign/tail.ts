import type { LogLocation, SegmentFile } from '../locate.ts';
import { locateAnyLog } from '../locate-any.ts';
import { LogFile, type LogItem, type SegmentItem } from '../log-file.ts';
import { ForeignScan } from './scan.ts';

export interface TailItem extends SegmentItem {
  /**
   * Whether the item is damage at the tail of the log. It may be a write in progress, so the next poll reads it
   * again.
   */
  readonly isProvisional: boolean;
}

/** Reads a foreign log incrementally while its server writes to it. */
export class ForeignTail {
  #location: LogLocation;
  readonly #scan: ForeignScan;
  #pendingItems: LogItem[] = [];
  #current: SegmentFile;
  /** The path, size and modification time of the last file read, to detect whether it has changed. */
  #version = '';

  constructor(location: LogLocation) {
    this.#location = location;
    this.#current = location.segments[0];
    this.#scan = new ForeignScan(location, {
      onEntry: (frame) => this.#pendingItems.push({ type: 'entry', frame }),
      onProblem: (problem) => this.#pendingItems.push({ type: 'problem', problem }),
    });
  }

  /** Yields the new items in batches, or nothing if the files have not changed. */
  async *poll(): AsyncGenerator<readonly TailItem[], void> {
    if (this.#location.kind === 'directory') this.#location = await locateAnyLog(this.#location.path);
    // The current file may be gone: servers delete old files, and raft-wal also deletes the newest one if a new
    // leader overwrites all its entries.
    const { segments } = this.#location;
    const from = segments.findIndex(({ name }) => name >= this.#current.name);
    const later = segments.slice(from);
    for (const segment of later) {
      await using file = await LogFile.open(segment.path);
      const { bytes, modifiedMs } = await file.readVersion();
      const version = `${segment.path} ${bytes} ${modifiedMs}`;
      if (version === this.#version) continue;
      for await (const _ of this.#scan.read(segment, this.#location)) {
        yield this.#takeItems(segment, segment === later.at(-1) ? bytes : Number.POSITIVE_INFINITY);
      }
      this.#current = segment;
      this.#version = version;
    }
  }

  #takeItems(segment: SegmentFile, endBytes: number): readonly TailItem[] {
    const items = this.#pendingItems.map((item) => {
      const isAtEnd = item.type === 'problem' && item.problem.offset + item.problem.length >= endBytes;
      const isOpen = isAtEnd && segment.format?.isAppendOnly === true;
      return { segment, item, isProvisional: isOpen };
    });
    this.#pendingItems = [];
    return items;
  }
}
