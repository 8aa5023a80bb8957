import type { Problem, ProblemKind } from '../../logfmt/damage.ts';
import { BatchCrcChecker } from '../../logfmt/fold.ts';
import type { Position } from '../../logfmt/frame.ts';
import type { ScanResult } from '../../logfmt/scan.ts';
import { judgedByHint, missingCommitted } from './commit-hint.ts';
import type { LogLocation, SegmentFile } from './locate.ts';
import { type FileScanOptions, LogFile, type ScanHelp } from './log-file.ts';
import { logBytes, type OnProgress } from './progress.ts';
import {
  type Continuity,
  continuityAfter,
  hintFor,
  isUnfinishedTail,
  type ReadOptions,
  segmentOptions,
  type Writer,
} from './read-log.ts';

/** The result for one file, as `raft log verify --json` prints it. Every uint64 is a decimal string. */
export interface VerifyReport {
  readonly file: string;
  readonly bytes: number;
  /** The number of valid frames, including those after damage. */
  readonly entries: number;
  readonly first: VerifyPosition | null;
  readonly last: VerifyPosition | null;
  readonly problems: readonly VerifyProblem[];
  /** The number of problems beyond `PROBLEMS_KEPT_MAX`. */
  readonly problemsLeftOut: number;
  /** No problem is fatal, so a node would start on the file. */
  readonly ok: boolean;
}

interface VerifyPosition {
  readonly index: string;
  readonly term: string;
}

export interface VerifyProblem {
  readonly problem: ProblemKind;
  /** The same as `problem`, by its name in the first release (f11d6a8). */
  readonly kind: ProblemKind;
  readonly offset: number;
  readonly length: number;
  readonly index: string | null;
  readonly detail: string;
  readonly fatal: boolean;
}

export interface VerifyOptions extends ReadOptions {
  readonly onProgress?: OnProgress;
}

/** The limit for reading a file again because it changed during the scan. */
const RACES_MAX = 5;

/**
 * Checks a log and yields a report for each file, in order. It also checks the order of entries across files, that the
 * log of a data directory begins with index 1, and that no committed entries are missing at the end.
 */
export async function* verifyLog(
  location: LogLocation,
  options: VerifyOptions = {},
): AsyncGenerator<VerifyReport, void> {
  const writer = options.writer ?? 'none';
  const totalBytes = await logBytes(location);
  const fold = BatchCrcChecker.create();
  let continuity: Continuity = {};
  let bytesBefore = 0;
  const onBytes = (doneBytes: number) => options.onProgress?.(bytesBefore + doneBytes, totalBytes);
  for (const segment of location.segments) {
    const hint = await hintFor(location, segment);
    const scanOptions = segmentOptions(location, segment, continuity);
    const result = await scanSettled(segment, { scanOptions, writer, help: { fold, onBytes } });
    bytesBefore += result.bytes;
    const whole = location.kind === 'directory' ? resultByName(result, scanOptions, segment) : result;
    yield report(segment, resultByHint(whole, scanOptions, hint), writer);
    continuity = continuityAfter(continuity, result);
  }
}

/**
 * Scans a file. If a node may be writing to it, a problem may be a half-finished write, so the file is read again as
 * long as it changed during the scan, up to a limit.
 */
async function scanSettled(
  segment: SegmentFile,
  {
    scanOptions,
    writer,
    help,
  }: { readonly scanOptions: FileScanOptions; readonly writer: Writer; readonly help: ScanHelp },
): Promise<ScanResult> {
  await using file = await LogFile.open(segment.path);
  for (let races = 0; ; races++) {
    const before = await file.version();
    const result = await file.scan(scanOptions, help);
    if (writer === 'none' || !result.fatal || races === RACES_MAX) return result;
    const after = await file.version();
    if (after.bytes === before.bytes && after.modifiedMs === before.modifiedMs) return result;
  }
}

/**
 * Adds a problem if the name of a segment does not match its expected first index. If its first entry does not match
 * either, the scan has reported that.
 */
function resultByName(
  result: ScanResult,
  { firstIndex }: FileScanOptions,
  { name, firstIndex: named }: SegmentFile,
): ScanResult {
  const isKnown = firstIndex === undefined || named === firstIndex;
  if (isKnown || (result.first !== undefined && result.first.index !== firstIndex)) return result;
  const problem: Problem = {
    kind: 'index-gap',
    offset: 0,
    length: 0,
    index: firstIndex,
    detail: `${name} should begin with index ${firstIndex}, but its name has another one`,
    fatal: true,
  };
  return { ...result, problems: [problem, ...result.problems], fatal: true };
}

/** Applies the commit hint to the result. */
function resultByHint(result: ScanResult, { firstIndex }: FileScanOptions, hint: bigint): ScanResult {
  const judged = result.problems.map((problem) => judgedByHint(problem, hint));
  const missing = missingCommitted(result, firstIndex, hint);
  const problems = missing === undefined ? judged : [...judged, missing];
  return { ...result, problems, fatal: result.fatal || problems.some((problem) => problem.fatal) };
}

function report(segment: SegmentFile, result: ScanResult, writer: Writer): VerifyReport {
  const problems = result.problems.filter((problem) => writer !== 'running' || !isUnfinishedTail(problem));
  return {
    file: segment.shownAs ?? segment.path,
    bytes: result.bytes,
    entries: result.entries,
    first: positionJson(result.first),
    last: positionJson(result.last),
    problems: problems.map(problemJson),
    problemsLeftOut: result.problemsLeftOut,
    ok: !result.fatal,
  };
}

export function positionJson(position: Position | undefined): VerifyPosition | null {
  return position === undefined ? null : { index: position.index.toString(), term: position.term.toString() };
}

export function problemJson(problem: Problem): VerifyProblem {
  const { kind, offset, length, index, detail, fatal } = problem;
  return { problem: kind, kind, offset, length, index: index?.toString() ?? null, detail, fatal };
}
