import { dirname, join } from 'node:path';
import type { Problem } from '../../../logfmt/damage.ts';
import type { ForeignFile, ForeignReader, ForeignVisitor } from '../../systems/log-format.ts';
import type { LogLocation, SegmentFile } from '../locate.ts';
import { LogFile } from '../log-file.ts';
import { readFile } from './server-files.ts';

/** The end of a file is read again at most this often because it changed. */
const RACES_MAX = 10;

/**
 * Reads the files of another system's log. Its program may be writing to it, so damage at the end counts only if the file
 * has not changed meanwhile.
 */
export class ForeignScan {
  readonly reader: ForeignReader;
  readonly #visitor: ForeignVisitor;
  readonly #isAppendOnly: boolean;
  #fileBytes = 0;
  #openEnd: Problem | undefined;

  /** The log must be of another system. */
  constructor({ segments: [first] }: LogLocation, visitor: ForeignVisitor) {
    this.#visitor = visitor;
    if (first.format === undefined) throw new Error(`${first.path} has no format`);
    this.#isAppendOnly = first.format.isAppendOnly;
    const problem = (found: Problem) => this.#hold(found);
    this.reader = first.format.reader({ ...visitor, problem });
  }

  /** Reads a file, and yields after each piece, so that the caller can handle what was found. */
  async *read(segment: SegmentFile, { segments, end }: LogLocation): AsyncGenerator<void, void> {
    const isLast = end === 'last' && segment === segments.at(-1);
    const { catalog } = this.reader;
    if (catalog !== undefined) await readFile(join(dirname(segment.path), catalog.name), catalog.read);
    await using file = await LogFile.open(segment.path);
    for (let races = 0; ; races++) {
      const before = await file.version();
      this.#fileBytes = before.bytes;
      yield* this.#readOnce(file, { name: segment.name, fileBytes: before.bytes, isLast });
      const after = await file.version();
      const isSettled = after.bytes === before.bytes && after.modifiedMs === before.modifiedMs;
      const found = this.#takeOpenEnd();
      if (found?.fatal === true && !isSettled && races < RACES_MAX) continue;
      if (found === undefined) return;
      this.#visitor.problem(found);
      yield;
      return;
    }
  }

  /** Reads all files of a log. Throws if the signal comes. */
  async readAll(location: LogLocation, signal?: AbortSignal): Promise<void> {
    for (const segment of location.segments)
      for await (const _ of this.read(segment, location)) signal?.throwIfAborted();
  }

  async *#readOnce(file: LogFile, asked: ForeignFile): AsyncGenerator<void, void> {
    const reading = this.reader.read(asked);
    for (let step = reading.next(); step.done !== true; ) {
      // A new buffer for each piece, because the entries are views of it.
      const { buffer, byteOffset, length } = await file.read(step.value.position, step.value.length);
      // Not a `Buffer`, whose parts take several times as long to make.
      step = reading.next(new Uint8Array(buffer, byteOffset, length));
      yield;
    }
  }

  #takeOpenEnd(): Problem | undefined {
    const found = this.#openEnd;
    this.#openEnd = undefined;
    return found;
  }

  #hold(problem: Problem): void {
    const isAtEnd = problem.offset + problem.length >= this.#fileBytes;
    if (!this.#isAppendOnly || !isAtEnd) this.#visitor.problem(problem);
    else this.#openEnd = problem;
  }
}
