import { areBytesEqual, EMPTY_BYTES, getUint32 } from '../../../lib/bytes.ts';
import { SCAN_CHUNK_BYTES } from '../../../lib/limits.ts';
import { crc32c } from '../../../logfmt/containers/crc32c.ts';
import { FieldReader, ProtoMessage } from '../../../logfmt/containers/protobuf.ts';
import { findDataEnd } from '../../../logfmt/resync.ts';
import { FileWindow, type Reading } from '../../../logfmt/window.ts';
import type { ForeignFile } from '../log-format.ts';
import { looksUnfinished } from './find-record.ts';
import { ENTRY_CONF_CHANGE, REMOVE_MEMBER } from './words.ts';

/** LENGTH and PADDING of a record. */
const LENGTH_BYTES = 8;

/** Types of records. */
const METADATA = 1;
const ENTRY = 2;
const STATE = 3;
const CRC = 4;
const SNAPSHOT = 5;

interface StartRecord {
  readonly type: number;
  readonly crc: number;
  readonly data: Uint8Array;
  readonly end: number;
}

/** Entries that follow each other. Later ones replace those with the same index. */
interface Run {
  readonly file: string;
  readonly first: number;
  last: number;
}

/** The place where etcd reads no further. */
export interface Stop {
  readonly file: string;
  readonly offset: number;
  /** With this, etcd ends. Without, it removes all from here on and starts. */
  readonly error?: string;
  /** There is something to remove. */
  readonly hasMore?: boolean;
}

/**
 * Reads a log as etcd does when it starts (wal/decoder.go and wal.go of version 3.5): up to the first record that it does
 * not accept. The reader in `log.ts` goes on after damage instead.
 */
export class StartReader {
  readonly runs: Run[] = [];
  readonly snapshots: { readonly index: number; readonly term: number }[] = [];
  commit = 0;
  stop: Stop | undefined;
  /** The entry that removes this member from its cluster; 0 if there is none. */
  removedAt = 0;
  #metadata = EMPTY_BYTES;
  #crc = 0;

  get hasMetadata(): boolean {
    return this.#metadata.length > 0;
  }

  /** The files must come in order. */
  *read({ name, fileBytes, isLast }: ForeignFile): Reading<void> {
    const window = new FileWindow(fileBytes, SCAN_CHUNK_BYTES);
    let offset = 0;
    while (this.stop === undefined) {
      const record = yield* this.#decode(window, offset, isLast);
      if (record === 'end' && !isLast) return;
      const error = typeof record === 'string' ? record : this.#take(record, name);
      if (typeof record !== 'string' && error === undefined) offset = record.end;
      else if (isLast && (error === 'end' || error === 'unexpected EOF'))
        this.stop = { file: name, offset, hasMore: (yield* findDataEnd(window, offset)) > offset };
      else this.stop = { file: name, offset, error: error ?? '' };
    }
  }

  /** The next record, `end`, or the error of etcd's decoder. After `unexpected EOF` in the last file, etcd repairs it. */
  *#decode(window: FileWindow, offset: number, isLast: boolean): Reading<StartRecord | string> {
    if (offset === window.fileBytes) return 'end';
    if (!(yield* window.load(offset, LENGTH_BYTES))) return 'unexpected EOF';
    const low = getUint32(window.bytes, offset - window.base);
    const high = getUint32(window.bytes, offset - window.base + 4);
    if (low === 0 && high === 0) return 'end';
    const length = (high & 0xff_ffff) * 2 ** 32 + low;
    const padding = high >= 2 ** 31 ? (high >>> 24) & 7 : 0;
    const end = offset + LENGTH_BYTES + length + padding;
    if (end > window.fileBytes || !(yield* window.load(offset, end - offset))) return 'unexpected EOF';
    const start = offset - window.base + LENGTH_BYTES;
    const reader = new FieldReader(window.bytes, start, start + length);
    let type = 0;
    let crc = 0;
    let data = EMPTY_BYTES;
    for (let field = reader.readTag(); field !== 0; field = reader.readTag()) {
      if (field === 1) type = reader.readNumber();
      else if (field === 2) crc = reader.readNumber();
      else if (field === 3) data = reader.readBytes();
      else reader.skip();
    }
    const isGood = reader.isValid && (type === CRC || crc32c(data, this.#crc) === crc);
    if (isGood) return { type, crc, data, end };
    if (reader.isTruncated || (isLast && (yield* looksUnfinished(window, offset)))) return 'unexpected EOF';
    return reader.isValid ? 'walpb: crc mismatch' : 'proto: cannot parse';
  }

  /** The error with which etcd refuses a record whose checksum is right. */
  #take({ type, crc, data }: StartRecord, file: string): string | undefined {
    if (type === CRC && this.#crc !== 0 && crc !== this.#crc) return 'wal: crc mismatch';
    this.#crc = crc;
    if (type === CRC) return undefined;
    if (type === ENTRY) return this.#takeEntry(data, file);
    const message = ProtoMessage.decode(data);
    if (message === undefined) return 'proto: cannot parse';
    if (type === STATE) this.commit = Number(message.getUint64(3));
    else if (type === SNAPSHOT)
      this.snapshots.push({ index: Number(message.getUint64(1)), term: Number(message.getUint64(2)) });
    else if (type !== METADATA) return `unexpected block type ${type}`;
    else if (this.#metadata.length > 0 && !areBytesEqual(this.#metadata, data))
      return 'wal: conflicting metadata found';
    else this.#metadata = data.slice();
    return undefined;
  }

  #takeEntry(data: Uint8Array, file: string): string | undefined {
    const reader = new FieldReader(data);
    let type = 0;
    let index = 0;
    let content = EMPTY_BYTES;
    for (let field = reader.readTag(); field !== 0; field = reader.readTag()) {
      if (field === 1) type = reader.readNumber();
      else if (field === 3) index = reader.readNumber();
      else if (field === 4) content = reader.readBytes();
      else reader.skip();
    }
    if (!reader.isValid) return 'proto: cannot parse';
    const run = this.runs.at(-1);
    if (run?.file === file && run.last + 1 === index) run.last = index;
    else this.runs.push({ file, first: index, last: index });
    if (index <= this.removedAt) this.removedAt = 0;
    if (type === ENTRY_CONF_CHANGE && this.#removesThis(content)) this.removedAt = index;
    return undefined;
  }

  #removesThis(content: Uint8Array): boolean {
    const change = ProtoMessage.decode(content);
    const member = ProtoMessage.decode(this.#metadata)?.getUint64(1);
    return change?.getUint64(2) === REMOVE_MEMBER && change.getUint64(3) === member;
  }
}

/**
 * The last entry that etcd has if it begins with the state after a snapshot, which is in the file `from` or a later one.
 * Undefined if entries are missing between.
 */
export function lastEntry(runs: readonly Run[], snapshotIndex: number, from: string): number | undefined {
  let last = snapshotIndex;
  for (const run of runs) {
    const first = Math.max(run.first, snapshotIndex + 1);
    if (run.file < from || run.last < first) continue;
    if (first > last + 1) return undefined;
    last = run.last;
  }
  return last;
}
