import type { LogLocation, SegmentFile } from '../locate.ts';
import { locateAnyLog } from '../locate-any.ts';
import { LogFile, type LogItem, type SegmentItem } from '../log-file.ts';
import { ForeignScan } from './scan.ts';

export interface TailItem extends SegmentItem {
  /** Damage at the end of the log. It is read again the next time, because it can be a write in progress. */
  readonly isOpen: boolean;
}

/** Reads the log of another system while its program writes, and tells what is new each time. */
export class ForeignTail {
  #location: LogLocation;
  readonly #scan: ForeignScan;
  #found: LogItem[] = [];
  #current: SegmentFile;
  /** The length and time of the file that was read last: if they are the same, so is the file. */
  #version = '';

  constructor(location: LogLocation) {
    this.#location = location;
    this.#current = location.segments[0];
    this.#scan = new ForeignScan(location, {
      entry: (frame) => this.#found.push({ type: 'entry', frame }),
      problem: (problem) => this.#found.push({ type: 'problem', problem }),
    });
  }

  /** Yields what is new, in pieces; nothing if the files have not changed. */
  async *look(): AsyncGenerator<readonly TailItem[], void> {
    if (this.#location.kind === 'directory') this.#location = await locateAnyLog(this.#location.path);
    // Its program deletes old files, and raft-wal also the newest one, if a new leader replaces all of it.
    const { segments } = this.#location;
    const from = segments.findIndex(({ name }) => name >= this.#current.name);
    const later = segments.slice(from);
    for (const segment of later) {
      await using file = await LogFile.open(segment.path);
      const { bytes, modifiedMs } = await file.version();
      const version = `${segment.path} ${bytes} ${modifiedMs}`;
      if (version === this.#version) continue;
      for await (const _ of this.#scan.read(segment, this.#location)) {
        yield this.#take(segment, segment === later.at(-1) ? bytes : Number.POSITIVE_INFINITY);
      }
      this.#current = segment;
      this.#version = version;
    }
  }

  #take(segment: SegmentFile, endBytes: number): readonly TailItem[] {
    const items = this.#found.map((item) => {
      const isAtEnd = item.type === 'problem' && item.problem.offset + item.problem.length >= endBytes;
      const isOpen = isAtEnd && segment.format?.isAppendOnly === true;
      return { segment, item, isOpen };
    });
    this.#found = [];
    return items;
  }
}
