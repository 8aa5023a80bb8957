import { closeSync, openSync, readSync } from 'node:fs';
import { createChangedFileError } from '../../../inspect/log/foreign/bounded-memory.ts';
import { createUnreadableLogError } from '../../../inspect/log/read-error.ts';
import { EMPTY_BYTES } from '../../../lib/bytes.ts';
import { crc32 } from '../../../logfmt/crc.ts';
import { decodeEtcdRequest, listSteps, type Put } from '../format/request.ts';
import { ETCD_LOG_FORMAT } from '../system.ts';
import type { RecordCopy, SourceFile } from './evidence.ts';

const READ_AHEAD_BYTES = 32 * 1024;

/** Reads the values of records from their files. It blocks, because a million awaited reads would take a minute. */
export class ValueReader {
  readonly #descriptors = new Map<string, number>();
  /** The last bytes that were read. The values of a leaf are needed one after another. */
  #chunk = { path: '', offset: 0, bytes: EMPTY_BYTES };
  /** The last entry that was read. A transaction has the values of several records in a row. */
  #entry: { readonly file: SourceFile; readonly offset: number; readonly puts: readonly Put[] } | undefined;

  /** Errors: `damaged` if the file has changed, and those of reading it. */
  readonly readValue = (record: RecordCopy): Uint8Array => {
    const candidates = record.file.isLog
      ? this.#readPuts(record).flatMap(({ key, value }) => (key === record.key ? [value] : []))
      : [this.#read(record)];
    const value = candidates.find((each) => (crc32(each) | 0) === record.valueCrc);
    if (value === undefined) throw createChangedFileError(record.file.name);
    return value;
  };

  [Symbol.dispose](): void {
    for (const descriptor of this.#descriptors.values()) closeSync(descriptor);
  }

  #read({ file: { path }, offset, bytes }: RecordCopy): Uint8Array {
    const start = offset - this.#chunk.offset;
    if (path === this.#chunk.path && start >= 0 && start + bytes <= this.#chunk.bytes.length)
      return this.#chunk.bytes.subarray(start, start + bytes);
    try {
      const descriptor = this.#descriptors.getOrInsertComputed(path, () => openSync(path, 'r'));
      const buffer = Buffer.allocUnsafe(Math.max(bytes, READ_AHEAD_BYTES));
      const length = readSync(descriptor, buffer, 0, buffer.length, offset);
      this.#chunk = { path, offset, bytes: new Uint8Array(buffer.buffer, buffer.byteOffset, length) };
      return this.#chunk.bytes.subarray(0, bytes);
    } catch (error) {
      throw createUnreadableLogError(path, error);
    }
  }

  #readPuts(record: RecordCopy): readonly Put[] {
    const { file, offset } = record;
    if (this.#entry?.file.path === file.path && this.#entry.offset === offset) return this.#entry.puts;
    const entry = ETCD_LOG_FORMAT.decodeEntry(this.#read(record), offset);
    const request = entry && decodeEtcdRequest(entry.command);
    const puts = (request ? listSteps(request.operation) : []).filter((step) => step.type === 'put');
    this.#entry = { file, offset, puts };
    return puts;
  }
}
