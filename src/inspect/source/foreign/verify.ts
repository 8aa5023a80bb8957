import { PROBLEMS_KEPT_MAX } from '../../../lib/limits.ts';
import type { Position } from '../../../logfmt/frame.ts';
import type { CheckedLog } from '../../systems/log-format.ts';
import type { LogLocation, SegmentFile } from '../locate.ts';
import { fileBytes, logBytes } from '../progress.ts';
import {
  positionJson,
  problemJson,
  type VerifyOptions,
  type VerifyProblem,
  type VerifyReport,
} from '../verify.ts';
import { ForeignScan } from './scan.ts';

/** Checks the log of another system, and yields a report for each file. */
export async function* verifyForeignLog(
  location: LogLocation,
  { onProgress }: VerifyOptions = {},
): AsyncGenerator<VerifyReport, Omit<CheckedLog, 'members' | 'isWhole'>> {
  const totalBytes = await logBytes(location);
  let count = new Count();
  const scan = new ForeignScan(location, {
    entry: (frame) => count.see(frame),
    problem: (problem) => count.note(problemJson(problem)),
  });
  let bytesBefore = 0;
  let ok = true;
  let first: Position | undefined;
  let last: Position | undefined;
  for (const segment of location.segments) {
    count = new Count();
    const bytes = await fileBytes(segment.path);
    for await (const _ of scan.read(segment, location)) onProgress?.(bytesBefore + count.offset, totalBytes);
    bytesBefore += bytes;
    const report = count.report(segment, bytes);
    yield report;
    ok &&= report.ok;
    first ??= count.first;
    last = count.last ?? last;
  }
  const { facts, committedThrough } = scan.reader;
  return { ok, facts, committedThrough, first, last };
}

class Count {
  offset = 0;
  #entries = 0;
  first: Position | undefined;
  last: Position | undefined;
  #ok = true;
  readonly #problems: VerifyProblem[] = [];
  #problemsLeftOut = 0;

  see({ offset, index, term }: Position & { readonly offset: number }): void {
    this.offset = offset;
    this.#entries++;
    this.last = { index, term };
    this.first ??= this.last;
  }

  note(problem: VerifyProblem): void {
    if (problem.fatal) this.#ok = false;
    if (this.#problems.length < PROBLEMS_KEPT_MAX) this.#problems.push(problem);
    else this.#problemsLeftOut++;
  }

  report({ path, shownAs = path }: SegmentFile, bytes: number): VerifyReport {
    return {
      file: shownAs,
      bytes,
      entries: this.#entries,
      first: positionJson(this.first),
      last: positionJson(this.last),
      problems: this.#problems,
      problemsLeftOut: this.#problemsLeftOut,
      ok: this.#ok,
    };
  }
}
