import { BatchCrcChecker } from '../../logfmt/batch-crc.ts';
import { decodeFrameUnchecked } from '../../logfmt/frame.ts';
import type { ScanResult } from '../../logfmt/scan.ts';
import type { LogLocation, SegmentFile } from './locate.ts';
import type { SegmentItem } from './log-file.ts';
import { advanceContinuity, type Continuity, type SegmentScan, scanSegment } from './scan-segment.ts';

export type WriterStatus = NonNullable<SegmentScan['writerStatus']>;

export interface ReadOptions extends Pick<SegmentScan, 'writerStatus' | 'onScanned'> {
  /**
   * Whether to mark entries that later ones have replaced, which only logs of other systems (such as etcd) contain.
   * This can take a second pass over the log. Default: true.
   */
  readonly marksOverwritten?: boolean;
}

/** Small to limit memory use, because each entry in a chunk becomes an object. */
const CHUNK_BYTES = 128 * 1024;

/** Scans can share it, because none of these reads into its memory. */
let batchChecker: BatchCrcChecker | undefined;

/** Yields the entries and the damage of one of this project's own logs, in bounded memory. */
export async function* readLog(location: LogLocation, options?: ReadOptions): AsyncGenerator<SegmentItem, void> {
  for await (const batch of readLogBatches(location, options)) for (const item of batch) yield item;
}

export async function* readLogBatches(
  location: LogLocation,
  options: ReadOptions = {},
): AsyncGenerator<readonly SegmentItem[], void> {
  let continuity: Continuity = {};
  const onScanned = (result: ScanResult) => {
    options.onScanned?.(result);
    // A gap between staged segments is one in a backup, and is not damage.
    if (!location.isStaged) continuity = advanceContinuity(continuity, result);
  };
  for (const segment of location.segments)
    yield* readSegment(location, segment, { ...options, ...continuity, onScanned });
}

export async function* readSegment(
  location: LogLocation,
  segment: SegmentFile,
  options: SegmentScan,
): AsyncGenerator<readonly SegmentItem[], void> {
  const items: SegmentItem[] = [];
  batchChecker ??= BatchCrcChecker.create();
  const scan = scanSegment(location, segment, {
    ...options,
    chunkBytes: CHUNK_BYTES,
    batchChecker,
    frame: (offset, _index, _term, _size, bytes, frameStart) =>
      items.push({ segment, item: { type: 'entry', frame: decodeFrameUnchecked(bytes, frameStart, offset) } }),
    problem: (problem) => items.push({ segment, item: { type: 'problem', problem } }),
  });
  for await (const _ of scan) if (items.length > 0) yield items.splice(0);
}
