import { PROBLEMS_KEPT_MAX } from '../../../lib/limits.ts';
import type { Position } from '../../../logfmt/frame.ts';
import type { CheckedLog } from '../../systems/log-format.ts';
import type { LogLocation, SegmentFile } from '../locate.ts';
import { readFileSize, readLogSize } from '../progress.ts';
import {
  toPositionJson,
  toProblemJson,
  type VerifyOptions,
  type VerifyProblem,
  type VerifyReport,
} from '../verify.ts';
import { ForeignScan } from './scan.ts';

/** Verifies a foreign log, and yields a report for each file. */
export async function* verifyForeignLog(
  location: LogLocation,
  { onProgress }: VerifyOptions = {},
): AsyncGenerator<VerifyReport, Omit<CheckedLog, 'readMembers' | 'isWhole'>> {
  const totalBytes = await readLogSize(location);
  let tally = new SegmentTally();
  const scan = new ForeignScan(location, {
    onEntry: (frame) => tally.addEntry(frame),
    onProblem: (problem) => tally.addProblem(toProblemJson(problem)),
  });
  let bytesBefore = 0;
  let ok = true;
  let first: Position | undefined;
  let last: Position | undefined;
  for (const segment of location.segments) {
    tally = new SegmentTally();
    const bytes = await readFileSize(segment.path);
    for await (const _ of scan.read(segment, location)) onProgress?.(bytesBefore + tally.offset, totalBytes);
    bytesBefore += bytes;
    const report = tally.toReport(segment, bytes);
    yield report;
    ok &&= report.ok;
    first ??= tally.first;
    last = tally.last ?? last;
  }
  const { facts, committedThrough } = scan.reader;
  return { ok, facts, committedThrough, first, last };
}

class SegmentTally {
  offset = 0;
  #entries = 0;
  first: Position | undefined;
  last: Position | undefined;
  #ok = true;
  readonly #problems: VerifyProblem[] = [];
  #problemsLeftOut = 0;

  addEntry({ offset, index, term }: Position & { readonly offset: number }): void {
    this.offset = offset;
    this.#entries++;
    this.last = { index, term };
    this.first ??= this.last;
  }

  addProblem(problem: VerifyProblem): void {
    if (problem.fatal) this.#ok = false;
    if (this.#problems.length < PROBLEMS_KEPT_MAX) this.#problems.push(problem);
    else this.#problemsLeftOut++;
  }

  toReport({ path, shownAs = path }: SegmentFile, bytes: number): VerifyReport {
    return {
      file: shownAs,
      bytes,
      entries: this.#entries,
      first: toPositionJson(this.first),
      last: toPositionJson(this.last),
      problems: this.#problems,
      problemsLeftOut: this.#problemsLeftOut,
      ok: this.#ok,
    };
  }
}
