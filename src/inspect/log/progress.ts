import { sum } from '../../lib/math.ts';
import type { LogLocation, SegmentFile } from './locate.ts';
import { LogFile, type SegmentItem } from './log-file.ts';

export type OnProgress = (doneBytes: number, totalBytes: number) => void;

/** A callback that receives each item read from a log. */
export type LogProgress = (segmentItem: SegmentItem) => void;

/** Progress is reported once per MiB: often enough for a progress bar, and rarely enough to be cheap. */
const REPORT_INTERVAL_BYTES = 1024 * 1024;

/** Creates a per-item callback that reports to `onProgress` how many bytes of the log have been read. */
export async function createLogProgress(location: LogLocation, onProgress: OnProgress): Promise<LogProgress> {
  const segmentStartOffsets = new Map<string, number>();
  let totalBytes = 0;
  for (const segment of location.segments) {
    segmentStartOffsets.set(segment.path, totalBytes);
    totalBytes += await readSegmentSize(segment);
  }
  let reportedBytes = 0;
  return ({ segment, item }) => {
    const { offset } = item.type === 'entry' ? item.frame : item.problem;
    const doneBytes = (segmentStartOffsets.get(segment.path) ?? 0) + offset;
    if (doneBytes < reportedBytes + REPORT_INTERVAL_BYTES) return;
    reportedBytes = doneBytes;
    onProgress(doneBytes, totalBytes);
  };
}

/** Creates one callback per log. Together they report the combined progress to `onProgress`. */
export async function createCombinedProgress(
  locations: readonly LogLocation[],
  onProgress: OnProgress,
): Promise<readonly LogProgress[]> {
  const doneBytesByLog = locations.map(() => 0);
  const totalBytes = sum(await Promise.all(locations.map(readLogSize)));
  return await Promise.all(
    locations.map((location, logNumber) =>
      createLogProgress(location, (doneBytes) => {
        doneBytesByLog[logNumber] = doneBytes;
        onProgress(sum(doneBytesByLog), totalBytes);
      }),
    ),
  );
}

export async function readLogSize(location: LogLocation): Promise<number> {
  let bytes = 0;
  for (const segment of location.segments) bytes += await readSegmentSize(segment);
  return bytes;
}

export async function readSegmentSize({ path, isPlaceholder }: SegmentFile): Promise<number> {
  return isPlaceholder ? 0 : await readFileSize(path);
}

export async function readFileSize(path: string): Promise<number> {
  await using file = await LogFile.open(path);
  return (await file.readSizeAndMtime()).bytes;
}
