// The one place in which the log tools judge a native segment. It adds what a node checks at its start to the scanner's
// findings: where the segment must begin, and that the log reaches the commit hint.

import { EMPTY_BYTES } from '../../lib/bytes.ts';
import type { Problem } from '../../logfmt/damage.ts';
import { FRAME_HEADER_BYTES } from '../../logfmt/frame.ts';
import { type ScanOptions, type ScanResult, type ScanVisitor, scanLog } from '../../logfmt/scan.ts';
import { escalateTornTail, findMissingCommittedEntries, readCommitHint } from './commit-hint.ts';
import { recordsCommitIndex } from './known-commit.ts';
import { hasSnapshotBeforeLog, type LogLocation, type SegmentFile } from './locate.ts';
import { LogFile, readFrameHeaderAt } from './log-file.ts';

/** The index that the next entry must have (`firstIndex`), and the term of the entry before it. */
export type Continuity = Pick<ScanOptions, 'firstIndex' | 'previousTerm'>;

export interface SegmentScan
  extends Continuity,
    ScanVisitor,
    Pick<ScanOptions, 'startOffset' | 'chunkBytes' | 'batchChecker'> {
  /** Whether a node is writing to the log. If one is `running`, an unfinished tail is normal and is not reported. */
  readonly writerStatus?: 'none' | 'running' | 'unknown';
  /** The index that the segment must reach. Default: the commit hint, if it is readable. */
  readonly requiredIndex?: bigint;
  readonly onScanned?: (result: ScanResult) => void;
}

/** Calls the visitor for each frame and problem, and yields the number of bytes done after each chunk. */
export async function* scanSegment(
  location: LogLocation,
  segment: SegmentFile,
  options: SegmentScan,
): AsyncGenerator<number, void> {
  const isLast = segment === location.segments.at(-1);
  // The hint of a growing copy may already cover a file that was not listed.
  const requiredIndex =
    isLast && !location.isStaged ? (options.requiredIndex ?? (await readCommitHint(location).catch(() => 0n))) : 0n;
  const start = { ...getLogStart(location, segment), ...options };
  await using file = await LogFile.openSegment(segment);
  const { bytes: fileBytes } = await file.readSizeAndMtime();
  const judge = (found: Problem): readonly Problem[] => {
    const problem = recordsCommitIndex(location)
      ? escalateTornTail(found, requiredIndex)
      : escalateSuspectTail(found, fileBytes);
    return options.writerStatus === 'running' && isUnfinishedTail(problem) ? [] : [problem];
  };
  const report = (found: Problem | undefined) => {
    for (const problem of found ? judge(found) : []) options.problem?.(problem);
  };
  const wrongName = location.isStaged || start.startOffset ? undefined : await checkName(segment, start);
  report(wrongName);
  const segmentPosition = isLast ? location.end : 'earlier';
  const scan = scanLog({ ...start, segmentPosition, fileBytes, mayBeGrowing: true }, { ...options, problem: report });
  let buffer = EMPTY_BYTES;
  let step = scan.next();
  while (!step.done) {
    const { position, length } = step.value;
    // A visitor may keep views of a chunk, so buffers are reused only without one.
    const shared = options.frame ? undefined : options.batchChecker?.getReadBuffer(length);
    if (!shared && (options.frame || buffer.length < length)) buffer = Buffer.allocUnsafeSlow(length);
    step = scan.next(await file.read(position, length, shared ?? buffer));
    if (!step.done) yield position + length;
  }
  const missing = findMissingCommittedEntries(step.value, start.firstIndex, requiredIndex);
  report(missing);
  const problems = [wrongName ?? [], step.value.problems, missing ?? []].flat().flatMap(judge);
  options.onScanned?.({ ...step.value, problems, fatal: step.value.fatal || problems.some(({ fatal }) => fatal) });
  yield fileBytes;
}

/**
 * Outside a data directory, nothing shows that a node could do without a suspect tail. So it is fatal, unless a torn
 * write is as likely: a frame that is followed by preallocated zeros may just lack its last bytes.
 */
function escalateSuspectTail(problem: Problem, fileBytes: number): Problem {
  const { isSuspect, offset, frame } = problem;
  const isComplete = frame && (frame.flippedBit || offset + FRAME_HEADER_BYTES + frame.size === fileBytes);
  return isSuspect && isComplete ? { ...problem, fatal: true } : problem;
}

/** The log of a directory must start at index 1, unless a snapshot covers the entries before it. */
export function getLogStart(location: LogLocation, { firstIndex }: SegmentFile): Continuity {
  const isComplete = location.kind === 'directory' && !location.omitsEarlierSegments && !location.isStaged;
  if (isComplete && !hasSnapshotBeforeLog(location)) return { firstIndex: 1n };
  return firstIndex === undefined ? {} : { firstIndex };
}

/** Reports a file name with the wrong index, unless the scan will report a wrong first entry. */
async function checkName(segment: SegmentFile, { firstIndex: index }: Continuity): Promise<Problem | undefined> {
  if (index === undefined || segment.firstIndex === index) return undefined;
  if (((await readFrameHeaderAt(segment, 0))?.index || index) !== index) return undefined;
  const detail = `${segment.name} should begin with index ${index}, which does not match its name`;
  return { kind: 'index-gap', offset: 0, length: 0, index, detail, fatal: true };
}

/** Returns what the next segment must start with, given the scan result of the current one. */
export function advanceContinuity(continuity: Continuity, { last }: ScanResult): Continuity {
  return last === undefined ? continuity : { firstIndex: last.index + 1n, previousTerm: last.term };
}

export function isUnfinishedTail(problem: Problem): boolean {
  return !problem.fatal && (problem.kind === 'torn-tail' || problem.kind === 'zero-tail');
}
