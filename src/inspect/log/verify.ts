import { requirePresent } from '../../lib/assert.ts';
import { maxBigInt } from '../../lib/math.ts';
import { BATCH_CRC_CHUNK_BYTES, BatchCrcChecker } from '../../logfmt/batch-crc.ts';
import type { Problem, ProblemKind } from '../../logfmt/damage.ts';
import type { FlippedBit } from '../../logfmt/damaged-frame.ts';
import type { Position } from '../../logfmt/frame.ts';
import type { ScanResult } from '../../logfmt/scan.ts';
import { readCommitHint } from './commit-hint.ts';
import type { LogLocation, SegmentFile } from './locate.ts';
import { LogFile } from './log-file.ts';
import { isOnlyVoter } from './only-voter.ts';
import { type OnProgress, readLogSize } from './progress.ts';
import type { ReadOptions } from './read-log.ts';
import { advanceContinuity, type Continuity, type SegmentScan, scanSegment } from './scan-segment.ts';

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
  /** Set if the file ends in damage that may hold an acknowledged entry. */
  readonly suspectTail?: true;
  /** Whether a node would start with this file. */
  readonly ok: boolean;
}

export interface PositionJson {
  readonly index: string;
  readonly term: string;
}

export interface VerifyProblem {
  readonly problem: ProblemKind;
  readonly offset: number;
  readonly length: number;
  readonly index: string | null;
  readonly detail: string;
  /** Whether the problem would prevent a node from starting. */
  readonly fatal: boolean;
  /** The one bit that would explain the checksum. */
  readonly flippedBit?: FlippedBit;
}

export interface VerifyOptions extends ReadOptions {
  readonly onProgress?: OnProgress;
}

const RESCANS_MAX = 5;

/** Yields a report for each file of a log, in order. The log must reach `snapshotIndex`, as well as its commit hint. */
export async function* verifyLog(
  location: LogLocation,
  { writerStatus = 'none', onProgress }: VerifyOptions = {},
  snapshotIndex = 0n,
): AsyncGenerator<VerifyReport, void> {
  const totalBytes = await readLogSize(location);
  const batchChecker = BatchCrcChecker.create();
  // A running node may have written a later segment, and then that snapshot, since its files were listed.
  const requiredIndex = maxBigInt(await readCommitHint(location), writerStatus === 'none' ? snapshotIndex : 0n);
  const options = {
    writerStatus,
    requiredIndex,
    ...(batchChecker && { batchChecker, chunkBytes: BATCH_CRC_CHUNK_BYTES }),
  };
  let continuity: Continuity = {};
  let earlierBytes = 0;
  const onBytes = (doneBytes: number) => onProgress?.(earlierBytes + doneBytes, totalBytes);
  for (const segment of location.segments) {
    const result = await scanUntilStable(location, segment, { ...options, ...continuity }, onBytes);
    earlierBytes += result.bytes;
    yield await buildVerifyReport(location, segment, result);
    continuity = advanceContinuity(continuity, result);
  }
}

/** Rescans while the file keeps changing: a running node's unfinished write can look like damage. */
async function scanUntilStable(
  location: LogLocation,
  segment: SegmentFile,
  options: SegmentScan,
  onBytes: (doneBytes: number) => void,
): Promise<ScanResult> {
  await using file = await LogFile.openSegment(segment);
  for (let rescans = 0; ; rescans++) {
    const statsBefore = await file.readSizeAndMtime();
    let scanned: ScanResult | undefined;
    for await (const bytes of scanSegment(location, segment, { ...options, onScanned: (each) => (scanned = each) }))
      onBytes(bytes);
    const result = requirePresent(scanned, 'the result of a finished scan');
    const isAlarming = result.fatal || result.problems.some((problem) => problem.isSuspect);
    if (options.writerStatus === 'none' || !isAlarming || rescans === RESCANS_MAX) return result;
    if (!(await file.hasChangedSince(statsBefore))) return result;
  }
}

async function buildVerifyReport(
  location: LogLocation,
  segment: SegmentFile,
  result: ScanResult,
): Promise<VerifyReport> {
  const isSuspect = result.problems.some((problem) => problem.isSuspect);
  return {
    file: segment.shownAs ?? segment.path,
    bytes: result.bytes,
    entries: result.entries,
    first: toPositionJson(result.first),
    last: toPositionJson(result.last),
    problems: result.problems.map(toProblemJson),
    problemsLeftOut: result.problemsLeftOut,
    ...(isSuspect && { suspectTail: true }),
    ok: !result.fatal && !(isSuspect && (await isOnlyVoter(location))),
  };
}

export function toPositionJson(position: Position | undefined): PositionJson | null {
  return position === undefined ? null : { index: position.index.toString(), term: position.term.toString() };
}

export function toProblemJson(problem: Problem): VerifyProblem {
  const { kind, offset, length, index, detail, fatal } = problem;
  const json = { problem: kind, offset, length, index: index?.toString() ?? null, detail, fatal };
  return problem.frame?.flippedBit ? { ...json, flippedBit: problem.frame.flippedBit } : json;
}
