import { dirname, join } from 'node:path';
import type { Problem } from '../../../logfmt/damage.ts';
import type { ForeignFile, ForeignLogVisitor, ForeignReader } from '../../systems/log-format.ts';
import type { LogLocation, SegmentFile } from '../locate.ts';
import { LogFile } from '../log-file.ts';
import { runFileParser } from './server-files.ts';

/** How often a file's tail is read again because of concurrent writes. */
const REREADS_MAX = 10;

/**
 * Reads the files of a foreign log (etcd, Consul, Nomad, Vault). The server may be writing to the log, so damage at
 * the tail counts only if the file did not change during the read.
 */
export class ForeignScan {
  readonly reader: ForeignReader;
  readonly #visitor: ForeignLogVisitor;
  readonly #canIndexesRepeat: boolean;
  #fileBytes = 0;
  #deferredTailProblem: Problem | undefined;

  /** Throws if `location` is not a foreign log. */
  constructor({ segments: [first] }: LogLocation, visitor: ForeignLogVisitor) {
    this.#visitor = visitor;
    if (first.format === undefined) throw new Error(`${first.path} has no format`);
    this.#canIndexesRepeat = first.format.canIndexesRepeat;
    const onProblem = (problem: Problem) => this.#handleProblem(problem);
    this.reader = first.format.createReader({ ...visitor, onProblem });
  }

  /** Reads one file. Yields after each chunk, so that the caller can process what the visitor received. */
  async *readSegment(segment: SegmentFile, { segments, end }: LogLocation): AsyncGenerator<void, void> {
    const isLastSegment = end === 'last' && segment === segments.at(-1);
    // Some formats list their segments in a separate file, the catalog, which must be read first.
    const { catalog } = this.reader;
    if (catalog !== undefined) await runFileParser(join(dirname(segment.path), catalog.name), catalog.read);
    await using file = await LogFile.open(segment.path);
    for (let rereads = 0; ; rereads++) {
      const statsBefore = await file.readSizeAndMtime();
      this.#fileBytes = statsBefore.bytes;
      yield* this.#readOnce(file, { name: segment.name, fileBytes: statsBefore.bytes, isLast: isLastSegment });
      const statsAfter = await file.readSizeAndMtime();
      const isUnchanged =
        statsAfter.bytes === statsBefore.bytes && statsAfter.modifiedAtMs === statsBefore.modifiedAtMs;
      const tailProblem = this.#takeTailProblem();
      if (tailProblem?.fatal === true && !isUnchanged && rereads < REREADS_MAX) continue;
      if (tailProblem === undefined) return;
      this.#visitor.onProblem(tailProblem);
      yield;
      return;
    }
  }

  async readAll(location: LogLocation, signal?: AbortSignal): Promise<void> {
    for (const segment of location.segments)
      for await (const _ of this.readSegment(segment, location)) signal?.throwIfAborted();
  }

  async *#readOnce(file: LogFile, fileInfo: ForeignFile): AsyncGenerator<void, void> {
    const steps = this.reader.read(fileInfo);
    for (let step = steps.next(); step.done !== true; ) {
      // Each chunk gets a new buffer, because the entries are views of it.
      const { buffer, byteOffset, length } = await file.read(step.value.position, step.value.length);
      // Pass a plain `Uint8Array`: slicing a `Buffer` is several times slower.
      step = steps.next(new Uint8Array(buffer, byteOffset, length));
      yield;
    }
  }

  #takeTailProblem(): Problem | undefined {
    const problem = this.#deferredTailProblem;
    this.#deferredTailProblem = undefined;
    return problem;
  }

  #handleProblem(problem: Problem): void {
    const isAtEnd = problem.offset + problem.length >= this.#fileBytes;
    if (!this.#canIndexesRepeat || !isAtEnd) this.#visitor.onProblem(problem);
    else this.#deferredTailProblem = problem;
  }
}
