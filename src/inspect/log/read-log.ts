import type { Problem } from '../../logfmt/damage.ts';
import type { ScanResult } from '../../logfmt/scan.ts';
import { escalateTornTail, findMissingCommittedEntries, readCommitHint } from './commit-hint.ts';
import type { LogLocation, SegmentFile } from './locate.ts';
import { type FileScanOptions, LogFile, type SegmentItem } from './log-file.ts';

/** The index that the next entry must have (`firstIndex`), and the term of the entry before it. */
export type Continuity = Pick<FileScanOptions, 'firstIndex' | 'previousTerm'>;

/** Whether a node is writing to the log. If one is `running`, an unfinished tail is normal and is not reported. */
export type WriterStatus = 'none' | 'running' | 'unknown';

export interface ReadOptions {
  /** Default: `none`. */
  readonly writerStatus?: WriterStatus;
  /**
   * Whether to mark entries that later ones have replaced, which only logs of other systems (such as etcd) contain.
   * This can take a second pass over the log. Default: true.
   */
  readonly marksOverwritten?: boolean;
}

/**
 * Yields the entries and the damage of one of this project's own logs, in bounded memory. Also checks the order
 * across segments, and that the log reaches the commit hint (the commit index that the node has stored).
 */
export async function* readLog(
  location: LogLocation,
  options: ReadOptions & { readonly onScanned?: (result: ScanResult) => void } = {},
): AsyncGenerator<SegmentItem, void> {
  let continuity: Continuity = {};
  for (const segment of location.segments) {
    // Ignore an unreadable commit hint: only `raft log verify` has to report it.
    const requiredLastIndex = await readRequiredLastIndex(location, segment).catch(() => 0n);
    await using file = await LogFile.open(segment.path);
    const scanOptions = buildScanOptions(location, segment, continuity);
    const batches = file.readItems(scanOptions);
    let step = await batches.next();
    while (!step.done) {
      for (const item of step.value) {
        if (item.type === 'entry') yield { segment, item };
        else {
          const problem = escalateTornTail(item.problem, requiredLastIndex);
          if (options.writerStatus !== 'running' || !isUnfinishedTail(problem))
            yield { segment, item: { ...item, problem } };
        }
      }
      step = await batches.next();
    }
    const missingEntriesProblem = findMissingCommittedEntries(step.value, scanOptions.firstIndex, requiredLastIndex);
    if (missingEntriesProblem !== undefined)
      yield { segment, item: { type: 'problem', problem: missingEntriesProblem } };
    options.onScanned?.(step.value);
    // A gap between staged segments is one in a backup, and is not damage.
    continuity = location.isStaged ? {} : advanceContinuity(continuity, step.value);
  }
}

/**
 * Returns the index that a segment must reach: the commit hint for the last one, else 0. Call it before the scan,
 * because a running node may raise the hint.
 */
export async function readRequiredLastIndex(location: LogLocation, segment: SegmentFile): Promise<bigint> {
  return segment === location.segments.at(-1) ? await readCommitHint(location) : 0n;
}

/** The first segment of a directory must start at index 1, unless a snapshot covers the entries before it. */
export function buildScanOptions(location: LogLocation, segment: SegmentFile, continuity: Continuity): FileScanOptions {
  const isLastSegment = segment === location.segments.at(-1);
  const mustStartAtOne =
    location.kind === 'directory' && location.omitsEarlierSegments !== true && !hasSnapshotBeforeLog(location);
  const firstIndex = mustStartAtOne && !location.isStaged ? 1n : segment.firstIndex;
  return {
    // Only the log's `last` segment may have a torn tail. `location.end` is `earlier` if that segment is left out.
    segmentPosition: isLastSegment ? location.end : 'earlier',
    ...(firstIndex === undefined ? {} : { firstIndex }),
    ...continuity,
  };
}

export function hasSnapshotBeforeLog({ segments, snapshotIndex = 0n, isStaged }: LogLocation): boolean {
  const [{ firstIndex = 1n }] = segments;
  return firstIndex > 1n && (isStaged ?? firstIndex <= snapshotIndex + 1n);
}

/** Returns what the next segment must start with, given the scan result of the current one. */
export function advanceContinuity(continuity: Continuity, result: ScanResult): Continuity {
  if (result.last === undefined) return continuity;
  return { firstIndex: result.last.index + 1n, previousTerm: result.last.term };
}

export function isUnfinishedTail(problem: Problem): boolean {
  return !problem.fatal && (problem.kind === 'torn-tail' || problem.kind === 'zero-tail');
}
