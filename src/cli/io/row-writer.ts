import type { Writable } from 'node:stream';

/** Well below the capacity of a pipe, so that a reader that keeps up gets whole rows. */
const CHUNK_CHARACTERS = 16 * 1024;

/**
 * Prints many rows with one system call. They are written before the program waits for anything or handles a signal,
 * so none is delayed. A failed write is left to the stream's `error` listener.
 */
export class RowWriter {
  readonly #stdout: Writable;
  readonly #stderr: Writable;
  #text = '';
  #lastWrite = Promise.resolve();

  constructor({ stdout, stderr }: Readonly<Record<'stdout' | 'stderr', Writable>> = process) {
    this.#stdout = stdout;
    this.#stderr = stderr;
  }

  /** Await the result, so that a slow reader bounds the memory. */
  write(row: string): Promise<void> | undefined {
    if (this.#text === '') process.nextTick(() => this.flush());
    this.#text += row;
    return this.#text.length + this.#stdout.writableLength >= CHUNK_CHARACTERS ? this.flush() : undefined;
  }

  /** Resolves once all rows have left the process. */
  flush(): Promise<void> {
    if (this.#text !== '') this.#lastWrite = writeAndWait(this.#stdout, this.#text);
    this.#text = '';
    return this.#lastWrite;
  }

  /** Puts what `printNote` writes to standard error between the rows, even if both streams share a full pipe. */
  async insertNote(printNote: () => void): Promise<void> {
    await this.flush();
    printNote();
    if (this.#stderr.writableLength > 0) await writeAndWait(this.#stderr, '');
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.flush();
  }
}

function writeAndWait(stream: Writable, text: string): Promise<void> {
  return new Promise((resolve) => stream.write(text, () => resolve()));
}
