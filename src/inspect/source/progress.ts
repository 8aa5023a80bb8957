import { sum } from '../../lib/sum.ts';
import type { LogLocation } from './locate.ts';
import type { SegmentItem } from './log-file.ts';
import { LogFile } from './log-file.ts';

/** Called with the number of bytes that are done, and of all bytes. */
export type OnProgress = (doneBytes: number, totalBytes: number) => void;

/** Called with each item that was read. */
export type LogProgress = (found: SegmentItem) => void;

/** Progress is reported once per MiB: often enough for a bar, and too seldom to cost time. */
const BYTES_BETWEEN = 1024 * 1024;

/** Reports how much of a log has been read. */
export async function logProgress(location: LogLocation, onProgress: OnProgress): Promise<LogProgress> {
  const starts = new Map<string, number>();
  let totalBytes = 0;
  for (const { path } of location.segments) {
    starts.set(path, totalBytes);
    totalBytes += await fileBytes(path);
  }
  let reportedBytes = 0;
  return ({ segment, item }) => {
    const { offset } = item.type === 'entry' ? item.frame : item.problem;
    const doneBytes = (starts.get(segment.path) ?? 0) + offset;
    if (doneBytes < reportedBytes + BYTES_BETWEEN) return;
    reportedBytes = doneBytes;
    onProgress(doneBytes, totalBytes);
  };
}

/** Reports the progress of several logs as one. */
export async function jointProgress(
  locations: readonly LogLocation[],
  onProgress: OnProgress,
): Promise<readonly LogProgress[]> {
  const doneBytes = locations.map(() => 0);
  const totalBytes = sum(await Promise.all(locations.map(logBytes)));
  return await Promise.all(
    locations.map((location, at) =>
      logProgress(location, (done) => {
        doneBytes[at] = done;
        onProgress(sum(doneBytes), totalBytes);
      }),
    ),
  );
}

/** The total length of a log's files. */
export async function logBytes(location: LogLocation): Promise<number> {
  let bytes = 0;
  for (const { path } of location.segments) bytes += await fileBytes(path);
  return bytes;
}

export async function fileBytes(path: string): Promise<number> {
  await using file = await LogFile.open(path);
  return (await file.version()).bytes;
}
