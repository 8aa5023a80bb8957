import { SCAN_CHUNK_BYTES, TERM_JUMP_MAX } from '../../../lib/limits.ts';
import { crc32c } from '../../../logfmt/containers/crc32c.ts';
import { FieldReader } from '../../../logfmt/containers/protobuf.ts';
import type { Problem } from '../../../logfmt/damage.ts';
import type { Position } from '../../../logfmt/frame.ts';
import { findDataEnd } from '../../../logfmt/resync.ts';
import { FileWindow, type Reading } from '../../../logfmt/window.ts';
import type { ForeignFact, ForeignFile, ForeignReader, ForeignVisitor } from '../log-format.ts';
import { decodeEntry } from './entry.ts';
import {
  type FoundRecord,
  findNextRecord,
  heldRecord,
  looksUnfinished,
  recordAt,
  type Search,
} from './find-record.ts';
import { RECORD_HEAD_BYTES, type RecordType } from './record.ts';
import { decodeRequest } from './request.ts';
import { memberId } from './words.ts';

/** What a reader knows after a valid record. */
interface Progress {
  /** The checksum that the next record continues; undefined if damage hides it. */
  readonly crc: number | undefined;
  readonly last: Position | undefined;
  /** The index of the last snapshot: entries may continue after it. */
  readonly snapshotIndex: bigint;
  /** Entries may be missing before the next one, because their records are damaged. */
  readonly mayLackEntries: boolean;
  /** The type of the last record; undefined at the start and after damage. */
  readonly before: RecordType | undefined;
}

const START: Progress = {
  crc: undefined,
  last: undefined,
  snapshotIndex: 0n,
  mayLackEntries: true,
  before: undefined,
};

/** SEQ-INDEX.wal */
const FIRST_FILE = /^0{16}-/;

/** Reads the write-ahead log of etcd: files named `SEQ-INDEX.wal`, which continue each other. */
export class WalReader implements ForeignReader {
  readonly #visitor: ForeignVisitor;
  #progress = START;
  /** Where a file continues if it is read again. */
  #resumeAt = { name: '', offset: 0, progress: START };
  #state = { term: 0n, vote: 0n, commit: 0n };
  #hasRequests = false;
  /** The log of a restored member begins with its members and a snapshot, and not with the first request. */
  hasEarlierState = false;
  #member: { readonly id: bigint; readonly cluster: bigint } | undefined;

  constructor(visitor: ForeignVisitor) {
    this.#visitor = visitor;
  }

  get isStartKnown(): boolean {
    return this.#hasRequests;
  }

  get committedThrough(): bigint {
    return this.#state.commit;
  }

  get facts(): readonly ForeignFact[] {
    const { term, vote, commit } = this.#state;
    const fact = (name: string, value: bigint | string) => ({ name, value: String(value) });
    return [
      ...(this.#member === undefined
        ? []
        : [fact('member', memberId(this.#member.id)), fact('cluster', memberId(this.#member.cluster))]),
      fact('term', term),
      ...(vote === 0n ? [] : [fact('votedFor', memberId(vote))]),
      fact('committedThrough', commit),
    ];
  }

  *read(file: ForeignFile): Reading<void> {
    // The checksums of a log begin with 0.
    if (this.#progress === START && FIRST_FILE.test(file.name)) this.#progress = { ...START, crc: 0 };
    if (this.#resumeAt.name === file.name) this.#progress = this.#resumeAt.progress;
    else this.#resumeAt = { name: file.name, offset: 0, progress: this.#progress };
    yield* this.#readRecords(file, this.#resumeAt.offset);
    const { offset } = this.#resumeAt;
    if (offset === 0) {
      const detail = 'it has no valid record, and etcd refuses to start';
      this.#report({ kind: 'not-a-log', offset, end: file.fileBytes, detail, fatal: true });
    } else if (file.isLast) this.#checkCommitted(offset);
  }

  *#readRecords(file: ForeignFile, startOffset: number): Reading<void> {
    let window = new FileWindow(file.fileBytes, SCAN_CHUNK_BYTES);
    // Limits the work for files that were made to look like many long records.
    const budget = { bytesLeft: 16 * file.fileBytes + 64 * SCAN_CHUNK_BYTES };
    let dataEnd = 0;
    let offset = startOffset;
    while (offset < window.fileBytes) {
      const record = heldRecord(window, offset) ?? (yield* recordAt(window, offset));
      if (record !== undefined && this.#isNext(record) && this.#take(record)) {
        offset += record.head.bytes;
        this.#resumeAt = { name: file.name, offset, progress: this.#progress };
        continue;
      }
      if (offset >= dataEnd) dataEnd = yield* findDataEnd(window, offset);
      if (dataEnd === offset) {
        const detail = 'space for later records';
        this.#report({ kind: 'zero-tail', offset, end: window.fileBytes, detail, fatal: false });
        return;
      }
      const next = yield* findNextRecord(window, this.#afterDamage(record, { offset, dataEnd }), budget);
      // etcd may have been writing this record when it was read. If others follow it, it is complete by now.
      const now = yield* recordAt(new FileWindow(file.fileBytes, RECORD_HEAD_BYTES), offset);
      const wasWrong = record === undefined || !this.#isNext(record);
      if (wasWrong && now !== undefined && this.#isNext(now)) {
        window = new FileWindow(file.fileBytes, SCAN_CHUNK_BYTES);
        continue;
      }
      const isUnfinished = file.isLast && (yield* looksUnfinished(window, offset));
      this.#reportDamage(record, {
        offset,
        end: next?.offset ?? window.fileBytes,
        isUnfinished,
        isTail: next === undefined,
      });
      this.#progress = { ...this.#progress, crc: next?.before, mayLackEntries: true, before: undefined };
      if (next === undefined) return;
      offset = next.offset;
    }
  }

  /** etcd refuses to start if entries are missing that it knows to be committed. */
  #checkCommitted(offset: number): void {
    const { last, snapshotIndex, mayLackEntries } = this.#progress;
    const lastIndex = last === undefined || last.index < snapshotIndex ? snapshotIndex : last.index;
    const { commit } = this.#state;
    if (mayLackEntries || commit <= lastIndex) return;
    const detail = `the log ends with entry ${lastIndex}, but entries up to ${commit} are committed`;
    this.#report({ kind: 'index-gap', offset, end: offset, detail, fatal: true });
  }

  /** Whether the checksum continues that of the records before. */
  #isNext({ head: { type, crc }, data }: FoundRecord): boolean {
    const before = this.#progress.crc;
    return before === undefined || (type === 'crc' ? before : crc32c(data, before)) === crc;
  }

  /** False if the content does not match the type, which no checksum covers. */
  #take(record: FoundRecord): boolean {
    const { head, data } = record;
    const { type, crc } = head;
    const { before } = this.#progress;
    // Each file begins with a checksum and the metadata.
    if (before !== undefined && (before === 'crc') !== (type === 'metadata')) return false;
    if (type === 'entry') return this.#takeEntry(record);
    const numbers = numbersIn(type, data);
    const [first = 0n, second = 0n, third = 0n] = numbers;
    if (type === 'state') {
      if (numbers.length !== 3 || first === 0n) return false;
      this.#state = { term: first, vote: second, commit: third };
    }
    if (type === 'metadata') {
      if (numbers.length !== 2) return false;
      this.#member = { id: first, cluster: second };
    }
    if (type === 'snapshot' && numbers.length !== 2) return false;
    if (type === 'snapshot' && first > 0n && !this.#hasRequests) this.hasEarlierState = true;
    const snapshotIndex = type === 'snapshot' ? first : this.#progress.snapshotIndex;
    this.#progress = { ...this.#progress, crc, snapshotIndex, before: type };
    return true;
  }

  #takeEntry(record: FoundRecord): boolean {
    const entry = decodeEntry(record.data, record.offset, record.head);
    const { last, snapshotIndex, mayLackEntries } = this.#progress;
    // With a wrong type, the vote of a state would be the term of an entry.
    if (entry === undefined || entry.term > (last?.term ?? 0n) + BigInt(TERM_JUMP_MAX)) return false;
    const lastIndex = last === undefined || last.index < snapshotIndex ? snapshotIndex : last.index;
    if (!mayLackEntries && entry.index > lastIndex + 1n) {
      const detail = `index ${entry.index} follows ${lastIndex}`;
      const place = { offset: record.offset, length: 0, index: lastIndex + 1n };
      this.#visitor.problem({ kind: 'index-gap', ...place, detail, fatal: true });
    }
    this.#progress = {
      crc: record.head.crc,
      last: entry,
      snapshotIndex,
      mayLackEntries: false,
      before: 'entry',
    };
    this.#hasRequests ||= decodeRequest(entry.command) !== undefined;
    this.#visitor.entry(entry);
    return true;
  }

  /** Where to search for the next record. */
  #afterDamage(
    record: FoundRecord | undefined,
    { offset, dataEnd }: { readonly offset: number; readonly dataEnd: number },
  ): Search {
    const { crc } = this.#progress;
    // The damage is in the checksum or in the data. One of them still says where the checksums continue.
    const continuations =
      record === undefined ? [] : [record.head.crc, ...(crc === undefined ? [] : [crc32c(record.data, crc)])];
    return { from: offset + 8, dataEnd, continuations };
  }

  /** Names a damaged record for people. */
  #nameOf(record: FoundRecord | undefined): string {
    const last = this.#progress.last?.index;
    if (last === undefined) return 'a record before the first entry';
    const isEntry = record?.head.type === 'entry';
    const entry = isEntry ? decodeEntry(record.data, record.offset, record.head) : undefined;
    return entry?.index === last + 1n
      ? `the record of entry ${entry.index}`
      : `the record after entry ${last}`;
  }

  /**
   * etcd takes a damaged record for the end of the log if it looks like a write that did not finish, wherever it is: then
   * it deletes everything from there on.
   */
  #reportDamage(record: FoundRecord | undefined, { offset, end, isUnfinished, isTail }: Damage): void {
    const name = this.#nameOf(record);
    if (isTail && isUnfinished) {
      const detail = `${name} was not written to its end. etcd removes it when it starts`;
      this.#report({ kind: 'torn-tail', offset, end, detail, fatal: false });
      return;
    }
    const after = isTail ? ', and no valid record follows' : '';
    const warning = isUnfinished ? '. When etcd starts, it deletes this record and all after it' : '';
    const detail = `${name} is damaged${after}${warning}`;
    this.#report({ kind: 'checksum-mismatch', offset, end, detail, fatal: true });
  }

  #report({ offset, end, ...rest }: Omit<Problem, 'length' | 'index'> & { readonly end: number }): void {
    const last = this.#progress.last?.index;
    const index = last === undefined ? {} : { index: last + 1n };
    this.#visitor.problem({ ...rest, ...index, offset, length: end - offset });
  }
}

interface Damage {
  readonly offset: number;
  readonly end: number;
  /** See `looksUnfinished`. */
  readonly isUnfinished: boolean;
  /** No valid record follows. */
  readonly isTail: boolean;
}

/** The fields of a message of numbers. Empty if it has others, except after the numbers of a snapshot. */
function numbersIn(type: RecordType, data: Uint8Array): readonly bigint[] {
  const values: bigint[] = [];
  const reader = new FieldReader(data);
  for (let field = reader.readTag(); field !== 0; field = reader.readTag()) {
    if (reader.isNumber) values.push(reader.readUint64());
    else if (type === 'snapshot') reader.skip();
    else return [];
  }
  return reader.isValid ? values : [];
}
