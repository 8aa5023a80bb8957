import type { Problem } from '../../logfmt/damage.ts';
import type { ScanResult } from '../../logfmt/scan.ts';
import { applyCommitHint, findMissingCommitted, readCommitHint } from './commit-hint.ts';
import type { LogLocation, SegmentFile } from './locate.ts';
import { type FileScanOptions, LogFile, type LogItem, type SegmentItem } from './log-file.ts';

/** The index and preceding term with which the next segment must start. */
export type Continuity = Pick<FileScanOptions, 'firstIndex' | 'previousTerm'>;

/** Whether a node is writing to the log. An unfinished tail is reported as a problem unless the status is `running`. */
export type WriterStatus = 'none' | 'running' | 'unknown';

export interface ReadOptions {
  /** Default: `none`. */
  readonly writer?: WriterStatus;
  /** Whether to mark entries that later ones have replaced. This reads a foreign log twice. Default: true. */
  readonly marksOverwritten?: boolean;
}

/**
 * Yields the entries and the damage of a native log in order, in bounded memory. Also checks the order of entries
 * across segments, and compares the end of the log with the commit hint.
 */
export async function* readLog(
  location: LogLocation,
  options: ReadOptions & { readonly onScanned?: (result: ScanResult) => void } = {},
): AsyncGenerator<SegmentItem, void> {
  let continuity: Continuity = {};
  for (const segment of location.segments) {
    // Ignore an unreadable commit hint: only `raft log verify` has to report it.
    const hint = await readSegmentHint(location, segment).catch(() => 0n);
    await using file = await LogFile.open(segment.path);
    const scanOptions = buildScanOptions(location, segment, continuity);
    const chunks = file.readItems(scanOptions);
    let step = await chunks.next();
    while (!step.done) {
      for (const found of step.value) {
        const item = applyHintToItem(found, hint);
        if (options.writer !== 'running' || !isUnfinished(item)) yield { segment, item };
      }
      step = await chunks.next();
    }
    const missing = findMissingCommitted(step.value, scanOptions.firstIndex, hint);
    if (missing !== undefined) yield { segment, item: { type: 'problem', problem: missing } };
    options.onScanned?.(step.value);
    continuity = advanceContinuity(continuity, step.value);
  }
}

/**
 * Returns the index that a segment must reach: the commit hint for the last segment, else 0. Call it before scanning
 * the segment.
 */
export async function readSegmentHint(location: LogLocation, segment: SegmentFile): Promise<bigint> {
  return segment === location.segments.at(-1) ? await readCommitHint(location) : 0n;
}

/**
 * Builds the options for scanning a segment. The expected first index comes from the preceding segments, or else from
 * the file name. The first segment must start at index 1 unless a snapshot covers the entries before it.
 */
export function buildScanOptions(
  location: LogLocation,
  segment: SegmentFile,
  before: Continuity,
): FileScanOptions {
  const isLast = segment === location.segments.at(-1);
  const isComplete =
    location.kind === 'directory' && location.omitsEarlierSegments !== true && !hasSnapshotBefore(location);
  const firstIndex = isComplete ? 1n : segment.firstIndex;
  return {
    segment: isLast ? location.end : 'earlier',
    ...(firstIndex === undefined ? {} : { firstIndex }),
    ...before,
  };
}

/** Whether a snapshot covers the entries before the first segment. */
export function hasSnapshotBefore({
  segments: [{ firstIndex = 1n }],
  snapshotIndex = 0n,
}: LogLocation): boolean {
  return firstIndex > 1n && firstIndex <= snapshotIndex + 1n;
}

export function advanceContinuity(before: Continuity, result: ScanResult): Continuity {
  if (result.last === undefined) return before;
  return { firstIndex: result.last.index + 1n, previousTerm: result.last.term };
}

/** Whether a problem looks like an unfinished write. */
export function isUnfinishedTail(problem: Problem): boolean {
  return !problem.fatal && (problem.kind === 'torn-tail' || problem.kind === 'zero-tail');
}

function applyHintToItem(item: LogItem, hint: bigint): LogItem {
  return item.type === 'problem' ? { ...item, problem: applyCommitHint(item.problem, hint) } : item;
}

function isUnfinished(item: LogItem): boolean {
  return item.type === 'problem' && isUnfinishedTail(item.problem);
}
