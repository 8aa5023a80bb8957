import { crc32 } from '../../logfmt/crc.ts';
import { createChangedFileError, readRange } from '../source/foreign/bounded-memory.ts';
import { ETCD_LOG_FORMAT } from '../systems/etcd/format.ts';
import { decodeEtcdRequest, listSteps, type Put } from '../systems/etcd/request.ts';
import type { RecordCopy, SourceFile } from '../systems/etcd/salvage/evidence.ts';

/** Reads the values of records from their files. It blocks, because a million awaited reads would take a minute. */
export class ValueReader {
  /** The last entry that was read. A transaction has the values of several records in a row. */
  #entry: { readonly file: SourceFile; readonly offset: number; readonly puts: readonly Put[] } | undefined;

  /** Errors: `damaged` if the file has changed, and those of reading it. */
  readonly readValue = (record: RecordCopy): Uint8Array => {
    const candidates = record.file.isLog
      ? this.#readPuts(record).flatMap(({ key, value }) => (key === record.key ? [value] : []))
      : [readRange(record.file.path, record.offset, record.bytes)];
    const value = candidates.find((each) => (crc32(each) | 0) === record.valueCrc);
    if (value === undefined) throw createChangedFileError(record.file.name);
    return value;
  };

  #readPuts({ file, offset, bytes }: RecordCopy): readonly Put[] {
    if (this.#entry?.file.path === file.path && this.#entry.offset === offset) return this.#entry.puts;
    const entry = ETCD_LOG_FORMAT.decodeEntry(readRange(file.path, offset, bytes), offset);
    const request = entry && decodeEtcdRequest(entry.command);
    const puts = (request ? listSteps(request.operation) : []).filter((step) => step.type === 'put');
    this.#entry = { file, offset, puts };
    return puts;
  }
}
