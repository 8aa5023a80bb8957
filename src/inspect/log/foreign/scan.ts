import { dirname, join } from 'node:path';
import type { Problem } from '../../../logfmt/damage.ts';
import type { ForeignFile, ForeignLogVisitor, ForeignReader } from '../../model/log-format.ts';
import type { LogLocation, SegmentFile } from '../locate.ts';
import { LogFile } from '../log-file.ts';
import { runFileParser } from './server-files.ts';

/** How many times a file's tail is read again because of concurrent writes. */
const REREADS_MAX = 10;

/**
 * Reads the files of a foreign log (etcd, Consul, Nomad, Vault). The server may be writing to the log, so damage at
 * the tail counts only if the file did not change during the read.
 */
export class ForeignScan {
  readonly reader: ForeignReader;
  readonly #location: LogLocation;
  readonly #onProblem: ForeignLogVisitor['onProblem'];
  #fileBytes = 0;
  #deferredTailProblem: Problem | undefined;

  constructor(location: LogLocation, { onEntry = () => {}, onProblem = () => {} }: Partial<ForeignLogVisitor> = {}) {
    const [{ path, format }] = location.segments;
    if (format === undefined) throw new Error(`${path} has no format`);
    this.#location = location;
    this.#onProblem = onProblem;
    this.reader = format.createReader({
      onEntry,
      onProblem: (problem) => {
        const isAtEnd = problem.offset + problem.length >= this.#fileBytes;
        // `canIndexesRepeat` marks an append-only format, in which damage at the end may be a write in progress.
        // `readSegment` reports that damage later, unless the file has changed in the meantime.
        if (format.canIndexesRepeat && isAtEnd) this.#deferredTailProblem = problem;
        else onProblem(problem);
      },
    });
  }

  /** Reads one file. Yields after each chunk, so that the caller can process what the visitor received. */
  async *readSegment(
    segment: SegmentFile,
    { segments, end }: LogLocation = this.#location,
  ): AsyncGenerator<void, void> {
    const isLastSegment = end === 'last' && segment === segments.at(-1);
    // Some formats list their segments in a separate file, the catalog, which must be read first.
    const { catalog } = this.reader;
    if (catalog !== undefined) await runFileParser(join(dirname(segment.path), catalog.name), catalog.read);
    await using file = await LogFile.open(segment.path);
    for (let rereads = 0; ; rereads++) {
      const statsBefore = await file.readSizeAndMtime();
      this.#fileBytes = statsBefore.bytes;
      yield* this.#readOnce(file, { name: segment.name, fileBytes: statsBefore.bytes, isLast: isLastSegment });
      const hasChanged = await file.hasChangedSince(statsBefore);
      const tailProblem = this.#deferredTailProblem;
      this.#deferredTailProblem = undefined;
      if (tailProblem?.fatal === true && hasChanged && rereads < REREADS_MAX) continue;
      if (tailProblem === undefined) return;
      this.#onProblem(tailProblem);
      yield;
      return;
    }
  }

  async readAll(signal?: AbortSignal): Promise<void> {
    for (const segment of this.#location.segments)
      for await (const _ of this.readSegment(segment)) signal?.throwIfAborted();
  }

  async *#readOnce(file: LogFile, fileInfo: ForeignFile): AsyncGenerator<void, void> {
    const steps = this.reader.read(fileInfo);
    for (let step = steps.next(); step.done !== true;) {
      // Each chunk gets a new buffer, because the entries are views of it.
      const { buffer, byteOffset, length } = await file.read(step.value.position, step.value.length);
      // Pass a plain `Uint8Array`: slicing a `Buffer` is several times slower.
      step = steps.next(new Uint8Array(buffer, byteOffset, length));
      yield;
    }
  }
}
