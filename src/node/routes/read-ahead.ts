// Applying is paused while some snapshots are read. So they are read ahead of a slow client: into memory, then to disk.

import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { type FileHandle, open, statfs, unlink } from 'node:fs/promises';
import { join } from 'node:path';
import { PassThrough, type Readable } from 'node:stream';
import { setImmediate } from 'node:timers/promises';
import { RaftError } from '../../lib/errors.ts';
import { getCopyBudgetBytes } from '../../lib/sys/copy-budget.ts';
import { countFreeBytes } from '../../lib/sys/free-space.ts';
import { BLOCK_BYTES_MAX } from '../../logfmt/snapshot.ts';

/** The disk space that stays free for the log, besides that for the node's next snapshot. */
const SPARE_BYTES = 64 * 1024 * 1024;

interface ReadAheadOptions {
  readonly directory: string;
  readonly signal: AbortSignal | undefined;
}

/** `read` settles once `blocks` is no longer read. If it rejects, `chunks` fails too. */
export function readAhead(
  blocks: Iterable<Uint8Array>,
  options: ReadAheadOptions,
): { readonly chunks: Readable; readonly read: Promise<void> } {
  const readableHighWaterMark = Math.ceil(getCopyBudgetBytes() / BLOCK_BYTES_MAX);
  const chunks = new PassThrough({ objectMode: true, readableHighWaterMark, writableHighWaterMark: 1 });
  // The reader of `chunks` gets the error.
  chunks.on('error', () => {});
  const spool = new Spool(chunks, options);
  const read = spool.fill(blocks);
  read
    .then(() => spool.flush())
    .finally(() => spool.close())
    .catch((error: Error) => chunks.destroy(options.signal?.aborted ? createGivenUpError() : error));
  return { chunks, read };
}

/** Passes blocks on in order, and keeps those that `output` has no room for in a file without a name. */
class Spool {
  readonly #output: PassThrough;
  readonly #options: ReadAheadOptions;
  #file: FileHandle | undefined;
  #storedBytes = 0;
  #sentBytes = 0;

  constructor(output: PassThrough, options: ReadAheadOptions) {
    this.#output = output;
    this.#options = options;
  }

  async fill(blocks: Iterable<Uint8Array>): Promise<void> {
    let totalBytes = 0;
    for (const block of blocks) {
      totalBytes += block.length;
      if (this.#sentBytes === this.#storedBytes && !this.#output.writableNeedDrain) this.#output.write(block);
      else await this.#store(block, totalBytes);
      await setImmediate();
      if (this.#options.signal?.aborted || this.#output.destroyed) throw createGivenUpError();
      // A client gives up if nothing arrives until the end.
      if (!this.#output.writableNeedDrain) await this.#sendStored();
    }
  }

  async flush(): Promise<void> {
    while (this.#sentBytes < this.#storedBytes) {
      if (this.#output.destroyed) return;
      if (this.#output.writableNeedDrain) await once(this.#output, 'drain', { signal: this.#options.signal });
      await this.#sendStored();
    }
    this.#output.end();
  }

  async close(): Promise<void> {
    await this.#file?.close();
  }

  async #store(block: Uint8Array, totalBytes: number): Promise<void> {
    const { directory } = this.#options;
    if (countFreeBytes(await statfs(directory)) < totalBytes + SPARE_BYTES)
      throw new RaftError('disk-full', `Neither the free memory nor ${directory} has room for the unsent part.`);
    if (this.#file === undefined) {
      const path = join(directory, `download-${randomUUID()}.tmp`);
      this.#file = await open(path, 'ax+', 0o600);
      await unlink(path);
    }
    await this.#file.appendFile(block);
    this.#storedBytes += block.length;
  }

  async #sendStored(): Promise<void> {
    const length = Math.min(BLOCK_BYTES_MAX, this.#storedBytes - this.#sentBytes);
    if (this.#file === undefined || length === 0) return;
    const { buffer, bytesRead } = await this.#file.read(Buffer.allocUnsafe(length), 0, length, this.#sentBytes);
    this.#sentBytes += bytesRead;
    this.#output.write(buffer.subarray(0, bytesRead));
  }
}

function createGivenUpError(): RaftError {
  return new RaftError('stopping', 'The download was given up.');
}
