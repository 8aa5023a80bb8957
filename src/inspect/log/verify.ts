import { BatchCrcChecker } from '../../logfmt/batch-crc.ts';
import type { Problem, ProblemKind } from '../../logfmt/damage.ts';
import type { Position } from '../../logfmt/frame.ts';
import type { ScanResult } from '../../logfmt/scan.ts';
import { escalateTornTail, findMissingCommittedEntries } from './commit-hint.ts';
import type { LogLocation, SegmentFile } from './locate.ts';
import { type FileScanOptions, LogFile, type ScanHooks } from './log-file.ts';
import { type OnProgress, readLogSize } from './progress.ts';
import {
  advanceContinuity,
  buildScanOptions,
  type Continuity,
  isUnfinishedTail,
  type ReadOptions,
  readRequiredLastIndex,
  type WriterStatus,
} from './read-log.ts';

/** The result for one file, as `raft log verify --json` prints it. Every uint64 is a decimal string. */
export interface VerifyReport {
  readonly file: string;
  readonly bytes: number;
  /** The number of valid entries, including those after damage. */
  readonly entries: number;
  readonly first: PositionJson | null;
  readonly last: PositionJson | null;
  readonly problems: readonly VerifyProblem[];
  /** The number of problems omitted because of `PROBLEMS_KEPT_MAX`. */
  readonly problemsLeftOut: number;
  /** Whether a node would start with this file, because no problem is fatal. */
  readonly ok: boolean;
}

export interface PositionJson {
  readonly index: string;
  readonly term: string;
}

export interface VerifyProblem {
  readonly problem: ProblemKind;
  /** A deprecated alias of `problem`, kept for existing scripts. */
  readonly kind: ProblemKind;
  readonly offset: number;
  readonly length: number;
  readonly index: string | null;
  readonly detail: string;
  /** Whether the problem would prevent a node from starting. */
  readonly fatal: boolean;
}

export interface VerifyOptions extends ReadOptions {
  readonly onProgress?: OnProgress;
}

const RESCANS_MAX = 5;

/**
 * Verifies a log and yields a report for each file, in order. Also checks the order of entries across files, that a
 * data directory's log starts at index 1, and that no committed entries are missing at the end.
 */
export async function* verifyLog(
  location: LogLocation,
  options: VerifyOptions = {},
): AsyncGenerator<VerifyReport, void> {
  const writerStatus = options.writerStatus ?? 'none';
  const totalBytes = await readLogSize(location);
  const crcChecker = BatchCrcChecker.create();
  let continuity: Continuity = {};
  let earlierSegmentsBytes = 0;
  const onBytes = (doneBytes: number) => options.onProgress?.(earlierSegmentsBytes + doneBytes, totalBytes);
  for (const segment of location.segments) {
    const commitHint = await readRequiredLastIndex(location, segment);
    const scanOptions = buildScanOptions(location, segment, continuity);
    const result = await scanUntilStable(segment, scanOptions, writerStatus, { crcChecker, onBytes });
    earlierSegmentsBytes += result.bytes;
    const nameChecked = location.kind === 'directory' ? addSegmentNameProblem(result, scanOptions, segment) : result;
    yield buildVerifyReport(segment, applyCommitHint(nameChecked, scanOptions, commitHint), writerStatus);
    continuity = advanceContinuity(continuity, result);
  }
}

/** Rescans while the file keeps changing: a running node's unfinished write can look like a fatal problem. */
async function scanUntilStable(
  segment: SegmentFile,
  scanOptions: FileScanOptions,
  writerStatus: WriterStatus,
  hooks: ScanHooks,
): Promise<ScanResult> {
  await using file = await LogFile.open(segment.path);
  for (let rescans = 0; ; rescans++) {
    const statsBefore = await file.readSizeAndMtime();
    const result = await file.scanForDamage(scanOptions, hooks);
    if (writerStatus === 'none' || !result.fatal || rescans === RESCANS_MAX) return result;
    if (!(await file.hasChangedSince(statsBefore))) return result;
  }
}

/** Reports a file name with the wrong first index, unless the scan has already reported a wrong first entry. */
function addSegmentNameProblem(
  result: ScanResult,
  { firstIndex }: FileScanOptions,
  { name, firstIndex: indexInName }: SegmentFile,
): ScanResult {
  const isNameValid = firstIndex === undefined || indexInName === firstIndex;
  if (isNameValid || (result.first !== undefined && result.first.index !== firstIndex)) return result;
  const problem: Problem = {
    kind: 'index-gap',
    offset: 0,
    length: 0,
    index: firstIndex,
    detail: `${name} should begin with index ${firstIndex}, which does not match its name`,
    fatal: true,
  };
  return { ...result, problems: [problem, ...result.problems], fatal: true };
}

/** Reports a fatal problem if entries up to `commitHint` are torn or missing at the end of the log. */
function applyCommitHint(result: ScanResult, { firstIndex }: FileScanOptions, commitHint: bigint): ScanResult {
  const reclassified = result.problems.map((problem) => escalateTornTail(problem, commitHint));
  const missingEntriesProblem = findMissingCommittedEntries(result, firstIndex, commitHint);
  const problems = missingEntriesProblem === undefined ? reclassified : [...reclassified, missingEntriesProblem];
  return { ...result, problems, fatal: result.fatal || problems.some((problem) => problem.fatal) };
}

function buildVerifyReport(segment: SegmentFile, result: ScanResult, writerStatus: WriterStatus): VerifyReport {
  const problems = result.problems.filter((problem) => writerStatus !== 'running' || !isUnfinishedTail(problem));
  return {
    file: segment.shownAs ?? segment.path,
    bytes: result.bytes,
    entries: result.entries,
    first: toPositionJson(result.first),
    last: toPositionJson(result.last),
    problems: problems.map(toProblemJson),
    problemsLeftOut: result.problemsLeftOut,
    ok: !result.fatal,
  };
}

export function toPositionJson(position: Position | undefined): PositionJson | null {
  return position === undefined ? null : { index: position.index.toString(), term: position.term.toString() };
}

export function toProblemJson(problem: Problem): VerifyProblem {
  const { kind, offset, length, index, detail, fatal } = problem;
  return { problem: kind, kind, offset, length, index: index?.toString() ?? null, detail, fatal };
}
