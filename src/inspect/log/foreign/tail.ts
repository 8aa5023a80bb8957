import type { LogLocation, SegmentFile } from '../locate.ts';
import { LogFile, type LogItem, type SegmentItem } from '../log-file.ts';
import { type BatchNamer, createBatchNamer } from '../names.ts';
import type { LogTailer, TailEvent } from '../native-tailer.ts';
import { isUnfinishedTail } from '../scan-segment.ts';
import { ForeignScan } from './scan.ts';

export interface TailItem extends SegmentItem {
  /** Whether the item is damage at the tail, which may be a write in progress. The next poll reads it again. */
  readonly isProvisional: boolean;
}

/** Reads the log of etcd, Consul, Nomad or Vault incrementally while its server writes to it. */
export class ForeignTailReader {
  #location: LogLocation;
  readonly #scan: ForeignScan;
  readonly #nameCallers: BatchNamer;
  #pendingItems: LogItem[] = [];
  #currentSegment: SegmentFile;
  /** The path, size and mtime of the file that was read last. A poll skips that file if they are unchanged. */
  #lastFileFingerprint = '';

  constructor(location: LogLocation) {
    this.#location = location;
    this.#currentSegment = location.segments[0];
    this.#scan = new ForeignScan(location, {
      onEntry: (frame) => this.#pendingItems.push({ type: 'entry', frame }),
      onProblem: (problem) => this.#pendingItems.push({ type: 'problem', problem }),
    });
    this.#nameCallers = createBatchNamer(this.#scan.reader, this.#currentSegment);
  }

  get location(): LogLocation {
    return this.#location;
  }

  /** The commit index in the part of the log that was read; 0 if the format records none. */
  get committedThrough(): bigint {
    return this.#scan.reader.committedThrough;
  }

  /** Yields the new items in batches, or nothing if the files have not changed. */
  async *poll(location?: LogLocation): AsyncGenerator<readonly TailItem[], void> {
    this.#location = location ?? (await this.#location.relocate?.()) ?? this.#location;
    // The current file may be gone. If the server deleted it as old, continue with the next file. If a truncation in
    // raft-wal deleted it, there may be no next file: `findIndex` then returns -1, which selects the last one.
    const { segments } = this.#location;
    const currentSegmentNumber = segments.findIndex(({ name }) => name >= this.#currentSegment.name);
    const remainingSegments = segments.slice(currentSegmentNumber);
    for (const segment of remainingSegments) {
      await using file = await LogFile.open(segment.path);
      const { bytes, modifiedAtMs } = await file.readSizeAndMtime();
      const fingerprint = `${segment.path} ${bytes} ${modifiedAtMs}`;
      if (fingerprint === this.#lastFileFingerprint) continue;
      for await (const _ of this.#scan.readSegment(segment, this.#location)) {
        yield await this.#takeItems(segment, segment === remainingSegments.at(-1) ? bytes : Number.POSITIVE_INFINITY);
      }
      this.#currentSegment = segment;
      this.#lastFileFingerprint = fingerprint;
    }
  }

  async #takeItems(segment: SegmentFile, logEndOffset: number): Promise<readonly TailItem[]> {
    const items = (await this.#nameCallers(this.#pendingItems)).map((item) => {
      const isAtEnd = item.type === 'problem' && item.problem.offset + item.problem.length >= logEndOffset;
      // Damage at the end may be a write in progress only in an append-only format, which `canIndexesRepeat` marks.
      const isProvisional = isAtEnd && segment.format?.canIndexesRepeat === true;
      return { segment, item, isProvisional };
    });
    this.#pendingItems = [];
    return items;
  }
}

/** Reads what is appended to a foreign log, like `tail -f`. */
export class ForeignTailer implements LogTailer {
  readonly #tailReader: ForeignTailReader;
  /** Damage that the previous poll found at the tail. It may be a write in progress. */
  #suspectedDamage: TailItem | undefined;

  constructor(location: LogLocation) {
    this.#tailReader = new ForeignTailReader(location);
  }

  async *poll(): AsyncGenerator<TailEvent, void> {
    // The suspected damage is real if the files have not changed since the previous poll: the loop then does not run.
    let confirmedDamage = this.#suspectedDamage;
    for await (const items of this.#tailReader.poll()) {
      confirmedDamage = undefined;
      this.#suspectedDamage = undefined;
      for (const tailItem of items) {
        if (!tailItem.isProvisional) yield { type: 'item', ...tailItem };
        else if (tailItem.item.type === 'problem' && !isUnfinishedTail(tailItem.item.problem))
          this.#suspectedDamage = tailItem;
      }
    }
    if (confirmedDamage === undefined) return;
    this.#suspectedDamage = undefined;
    yield { type: 'item', ...confirmedDamage };
  }
}
