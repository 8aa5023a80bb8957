import type { Problem } from '../../logfmt/damage.ts';
import type { ScanResult } from '../../logfmt/scan.ts';
import { judgedByHint, missingCommitted, readCommitHint } from './commit-hint.ts';
import type { LogLocation, SegmentFile } from './locate.ts';
import { type FileScanOptions, LogFile, type LogItem, type SegmentItem } from './log-file.ts';

/** What the next segment has to continue. */
export type Continuity = Pick<FileScanOptions, 'firstIndex' | 'previousTerm'>;

/**
 * Whether a node is writing to the log. If it is `running`, an unfinished tail is not a problem. If that is `unknown`,
 * it is reported as one.
 */
export type Writer = 'none' | 'running' | 'unknown';

export interface ReadOptions {
  /** The default is `none`. */
  readonly writer?: Writer;
  /** Whether it matters which entries later ones have replaced: logs of other systems are then read twice. Default: true. */
  readonly marksOverwritten?: boolean;
}

/**
 * The entries and the damage of a log of this program, in order and in bounded memory. It checks the order of entries across segments,
 * and compares the end of the log with the commit hint.
 */
export async function* readLog(
  location: LogLocation,
  options: ReadOptions & { readonly onScanned?: (result: ScanResult) => void } = {},
): AsyncGenerator<SegmentItem, void> {
  let continuity: Continuity = {};
  for (const segment of location.segments) {
    // An unreadable hint does not matter here: only `raft log verify` gives a verdict.
    const hint = await hintFor(location, segment).catch(() => 0n);
    await using file = await LogFile.open(segment.path);
    const scanOptions = segmentOptions(location, segment, continuity);
    const chunks = file.items(scanOptions);
    let step = await chunks.next();
    while (!step.done) {
      for (const found of step.value) {
        const item = itemByHint(found, hint);
        if (options.writer !== 'running' || !isUnfinished(item)) yield { segment, item };
      }
      step = await chunks.next();
    }
    const missing = missingCommitted(step.value, scanOptions.firstIndex, hint);
    if (missing !== undefined) yield { segment, item: { type: 'problem', problem: missing } };
    options.onScanned?.(step.value);
    continuity = continuityAfter(continuity, step.value);
  }
}

/** The index that a segment has to reach: the commit hint for the last one, else 0. Call it before a scan. */
export async function hintFor(location: LogLocation, segment: SegmentFile): Promise<bigint> {
  return segment === location.segments.at(-1) ? await readCommitHint(location) : 0n;
}

/**
 * The options to scan a segment. The previous segments count more than its name. The first one has to begin with index
 * 1, unless a snapshot has the entries before it.
 */
export function segmentOptions(
  location: LogLocation,
  segment: SegmentFile,
  before: Continuity,
): FileScanOptions {
  const isLast = segment === location.segments.at(-1);
  const isComplete =
    location.kind === 'directory' && location.isPart !== true && !hasSnapshotBefore(location);
  const firstIndex = isComplete ? 1n : segment.firstIndex;
  return {
    segment: isLast ? location.end : 'earlier',
    ...(firstIndex === undefined ? {} : { firstIndex }),
    ...before,
  };
}

/** Whether a snapshot has the entries before the first segment. */
export function hasSnapshotBefore({
  segments: [{ firstIndex = 1n }],
  snapshotIndex = 0n,
}: LogLocation): boolean {
  return firstIndex > 1n && firstIndex <= snapshotIndex + 1n;
}

export function continuityAfter(before: Continuity, result: ScanResult): Continuity {
  if (result.last === undefined) return before;
  return { firstIndex: result.last.index + 1n, previousTerm: result.last.term };
}

/** Whether a problem looks like an unfinished write. */
export function isUnfinishedTail(problem: Problem): boolean {
  return !problem.fatal && (problem.kind === 'torn-tail' || problem.kind === 'zero-tail');
}

function itemByHint(item: LogItem, hint: bigint): LogItem {
  return item.type === 'problem' ? { ...item, problem: judgedByHint(item.problem, hint) } : item;
}

function isUnfinished(item: LogItem): boolean {
  return item.type === 'problem' && isUnfinishedTail(item.problem);
}
