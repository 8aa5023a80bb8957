import type { ForeignFile, ForeignLogVisitor, ForeignReader } from '../../../inspect/model/log-format.ts';
import type { LogMetadata } from '../../../inspect/model/metadata.ts';
import { SCAN_CHUNK_BYTES, TERM_JUMP_MAX } from '../../../lib/limits.ts';
import { maxBigInt } from '../../../lib/math.ts';
import { crc32c } from '../../../logfmt/crc.ts';
import type { Problem } from '../../../logfmt/damage.ts';
import type { Position } from '../../../logfmt/frame.ts';
import { findDataEnd } from '../../../logfmt/resync.ts';
import { FileWindow, type ReadSteps } from '../../../logfmt/window.ts';
import { FieldReader } from '../../containers/protobuf.ts';
import { formatEtcdId } from './describe-entry.ts';
import { decodeWalEntry } from './entry.ts';
import { findNextRecord, getBufferedRecord, isTornRecord, readWalRecord, type WalRecord } from './find-record.ts';
import { decodeEtcdRequest } from './request.ts';
import { RECORD_HEAD_BYTES, type RecordType } from './wal-record.ts';

/** The state of the reader after a valid record. */
interface ReadProgress {
  /** The checksum that the next record's CRC continues from; undefined if damage has made it unknown. */
  readonly runningCrc: number | undefined;
  readonly lastEntry: Position | undefined;
  /** The index of the last snapshot. Entries may resume right after it. */
  readonly snapshotIndex: bigint;
  /** Whether a gap before the next entry is acceptable, as it is at the start and after damaged records. */
  readonly isGapAllowed: boolean;
  /** The type of the last record; undefined at the start and after damage. */
  readonly previousType: RecordType | undefined;
}

const INITIAL_PROGRESS: ReadProgress = {
  runningCrc: undefined,
  lastEntry: undefined,
  snapshotIndex: 0n,
  isGapAllowed: true,
  previousType: undefined,
};

/** Matches the name of the first WAL file: `SEQ-INDEX.wal` with a SEQ of 0. */
const FIRST_FILE_PATTERN = /^0{16}-/;

/** Reads etcd's write-ahead log, a sequence of files named `SEQ-INDEX.wal`. Reports damage and continues after it. */
export class WalReader implements ForeignReader {
  readonly #visitor: ForeignLogVisitor;
  #progress = INITIAL_PROGRESS;
  /** Where to resume if the same file is read again. */
  #resumePoint = { name: '', offset: 0, progress: INITIAL_PROGRESS };
  #hardState = { term: 0n, vote: 0n, commit: 0n };
  #hasSeenClientRequest = false;
  /** Whether the member was restored from a backup. Its log then has a snapshot record before any client request. */
  startsFromNonEmptyState = false;
  #member: { readonly id: bigint; readonly cluster: bigint } | undefined;

  constructor(visitor: ForeignLogVisitor) {
    this.#visitor = visitor;
  }

  /** Whether `startsFromNonEmptyState` can no longer change. */
  get isInitialStateKnown(): boolean {
    return this.#hasSeenClientRequest;
  }

  get committedThrough(): bigint {
    return this.#hardState.commit;
  }

  get metadata(): LogMetadata {
    const { term, vote, commit } = this.#hardState;
    return {
      member: this.#member && formatEtcdId(this.#member.id),
      cluster: this.#member && formatEtcdId(this.#member.cluster),
      term,
      votedFor: vote === 0n ? undefined : formatEtcdId(vote),
      committedThrough: commit,
    };
  }

  *read(file: ForeignFile): ReadSteps<void> {
    // The checksum chain of a log starts at 0.
    if (this.#progress === INITIAL_PROGRESS && FIRST_FILE_PATTERN.test(file.name))
      this.#progress = { ...INITIAL_PROGRESS, runningCrc: 0 };
    if (this.#resumePoint.name === file.name) this.#progress = this.#resumePoint.progress;
    else this.#resumePoint = { name: file.name, offset: 0, progress: this.#progress };
    yield* this.#readRecords(file, this.#resumePoint.offset);
    const { offset } = this.#resumePoint;
    // The resume point advances with each valid record, so 0 means that the file has none. etcd accepts that of a
    // last file that follows others.
    if (offset === 0 && !(file.isLast && this.#member !== undefined)) {
      const detail = 'it has no valid record, and etcd refuses to start';
      this.#report({ kind: 'not-a-log', offset, end: file.fileBytes, detail, fatal: true });
    } else if (file.isLast) this.#checkCommitIndex(offset);
  }

  *#readRecords(file: ForeignFile, startOffset: number): ReadSteps<void> {
    let window = new FileWindow(file.fileBytes, SCAN_CHUNK_BYTES);
    // Limit the search for the next valid record after damage. A crafted file can look like many long records.
    const searchBudget = { bytesLeft: 16 * file.fileBytes + 64 * SCAN_CHUNK_BYTES };
    // The offset at which the file's trailing zeros begin. It is computed at the first invalid record.
    let dataEnd = 0;
    let offset = startOffset;
    while (offset < window.fileBytes) {
      const record = getBufferedRecord(window, offset) ?? (yield* readWalRecord(window, offset));
      if (record !== undefined && this.#hasValidCrc(record) && this.#acceptRecord(record)) {
        offset += record.head.recordBytes;
        this.#resumePoint = { name: file.name, offset, progress: this.#progress };
        continue;
      }
      if (offset >= dataEnd) dataEnd = yield* findDataEnd(window, offset);
      if (dataEnd === offset) {
        const detail = 'space for later records';
        this.#report({ kind: 'zero-tail', offset, end: window.fileBytes, detail, fatal: false });
        return;
      }
      const search = { fromOffset: offset + 8, dataEndOffset: dataEnd, previousCrcs: this.#listPossibleCrcs(record) };
      const nextRecord = yield* findNextRecord(window, search, searchBudget);
      // etcd may have been writing this record during the first read, so read it again.
      const reread = yield* readWalRecord(new FileWindow(file.fileBytes, RECORD_HEAD_BYTES), offset);
      const wasInvalid = record === undefined || !this.#hasValidCrc(record);
      if (wasInvalid && reread !== undefined && this.#hasValidCrc(reread)) {
        window = new FileWindow(file.fileBytes, SCAN_CHUNK_BYTES);
        continue;
      }
      const isTorn = file.isLast && (yield* isTornRecord(window, offset));
      this.#reportDamage(record, {
        offset,
        endOffset: nextRecord?.offset ?? window.fileBytes,
        isTorn,
        isTail: nextRecord === undefined,
      });
      this.#progress = {
        ...this.#progress,
        runningCrc: nextRecord?.previousCrc,
        isGapAllowed: true,
        previousType: undefined,
      };
      if (nextRecord === undefined) return;
      offset = nextRecord.offset;
    }
  }

  /** Reports committed entries that are missing at the end of the log. etcd refuses to start without them. */
  #checkCommitIndex(offset: number): void {
    const { lastEntry, snapshotIndex, isGapAllowed } = this.#progress;
    const lastIndex = maxBigInt(lastEntry?.index ?? 0n, snapshotIndex);
    const { commit } = this.#hardState;
    if (isGapAllowed || commit <= lastIndex) return;
    const detail = `the log ends at entry ${lastIndex}, but entries up to ${commit} are committed`;
    this.#report({ kind: 'index-gap', offset, end: offset, detail, fatal: true });
  }

  #hasValidCrc({ head: { type, crc }, data }: WalRecord): boolean {
    const previousCrc = this.#progress.runningCrc;
    return previousCrc === undefined || (type === 'crc' ? previousCrc : crc32c(data, previousCrc)) === crc;
  }

  /** Processes a record. Returns false if its content does not match its type field, which no checksum covers. */
  #acceptRecord(record: WalRecord): boolean {
    const { head, data } = record;
    const { type, crc } = head;
    const { previousType } = this.#progress;
    // Each file starts with a `crc` record, and the `metadata` record always follows it directly.
    if (previousType !== undefined && (previousType === 'crc') !== (type === 'metadata')) return false;
    if (type === 'entry') return this.#acceptEntry(record);
    const integerFields = decodeIntegerFields(type, data);
    // state: term, vote, commit. metadata: member ID, cluster ID. snapshot: index, term.
    const [first = 0n, second = 0n, third = 0n] = integerFields;
    if (type === 'state') {
      if (integerFields.length !== 3 || first === 0n) return false;
      this.#hardState = { term: first, vote: second, commit: third };
    }
    if (type === 'metadata') {
      if (integerFields.length !== 2) return false;
      this.#member = { id: first, cluster: second };
    }
    if (type === 'snapshot' && integerFields.length !== 2) return false;
    if (type === 'snapshot' && first > 0n && !this.#hasSeenClientRequest) this.startsFromNonEmptyState = true;
    const snapshotIndex = type === 'snapshot' ? first : this.#progress.snapshotIndex;
    this.#progress = { ...this.#progress, runningCrc: crc, snapshotIndex, previousType: type };
    return true;
  }

  #acceptEntry(record: WalRecord): boolean {
    const entry = decodeWalEntry(record.data, record.offset, record.head);
    const { lastEntry, snapshotIndex, isGapAllowed } = this.#progress;
    // Reject a huge term: a `state` record with a damaged type decodes as an entry whose term is a member ID.
    if (entry === undefined || entry.term > (lastEntry?.term ?? 0n) + BigInt(TERM_JUMP_MAX)) return false;
    const lastIndex = maxBigInt(lastEntry?.index ?? 0n, snapshotIndex);
    if (!isGapAllowed && entry.index > lastIndex + 1n) {
      const detail = `index ${entry.index} follows ${lastIndex}`;
      const location = { offset: record.offset, length: 0, index: lastIndex + 1n };
      this.#visitor.onProblem({ kind: 'index-gap', ...location, detail, fatal: true });
    }
    this.#progress = {
      runningCrc: record.head.crc,
      lastEntry: entry,
      snapshotIndex,
      isGapAllowed: false,
      previousType: 'entry',
    };
    this.#hasSeenClientRequest ||= decodeEtcdRequest(entry.command) !== undefined;
    this.#visitor.onEntry(entry);
    return true;
  }

  /** Lists the CRCs that the record after a damaged one may continue from: the stored CRC, or the CRC of the data. */
  #listPossibleCrcs(record: WalRecord | undefined): readonly number[] {
    if (record === undefined) return [];
    const { runningCrc } = this.#progress;
    return runningCrc === undefined ? [record.head.crc] : [record.head.crc, crc32c(record.data, runningCrc)];
  }

  /** Identifies a damaged record in a message, by the entry that it holds or follows. */
  #describeRecord(record: WalRecord | undefined): string {
    const lastIndex = this.#progress.lastEntry?.index;
    if (lastIndex === undefined) return 'a record before the first entry';
    const isEntry = record?.head.type === 'entry';
    const entry = isEntry ? decodeWalEntry(record.data, record.offset, record.head) : undefined;
    return entry?.index === lastIndex + 1n
      ? `the record of entry ${entry.index}`
      : `the record after entry ${lastIndex}`;
  }

  /** Reports a damaged record. If it looks torn, etcd truncates the log there, even if valid records follow. */
  #reportDamage(record: WalRecord | undefined, { offset, endOffset, isTorn, isTail }: DamagedRegion): void {
    const recordText = this.#describeRecord(record);
    if (isTail && isTorn) {
      const detail = `${recordText} was only partly written. etcd removes it when it starts`;
      this.#report({ kind: 'torn-tail', offset, end: endOffset, detail, fatal: false });
      return;
    }
    const tailNote = isTail ? ', and no valid record follows' : '';
    const warning = isTorn ? '. When etcd starts, it deletes this record and all after it' : '';
    const detail = `${recordText} is damaged${tailNote}${warning}`;
    this.#report({ kind: 'checksum-mismatch', offset, end: endOffset, detail, fatal: true });
  }

  #report({ offset, end, ...rest }: Omit<Problem, 'length' | 'index'> & { readonly end: number }): void {
    const lastIndex = this.#progress.lastEntry?.index;
    const indexField = lastIndex === undefined ? {} : { index: lastIndex + 1n };
    this.#visitor.onProblem({ ...rest, ...indexField, offset, length: end - offset });
  }
}

interface DamagedRegion {
  readonly offset: number;
  readonly endOffset: number;
  /** Whether etcd would treat the record as a torn write. See `isTornRecord`. */
  readonly isTorn: boolean;
  /** Whether no valid record follows. */
  readonly isTail: boolean;
}

/** Returns the integer fields of a record. Other fields are skipped in a snapshot; elsewhere they give `[]`. */
function decodeIntegerFields(type: RecordType, data: Uint8Array): readonly bigint[] {
  const values: bigint[] = [];
  const reader = new FieldReader(data);
  for (let field = reader.readFieldNumber(); field !== 0; field = reader.readFieldNumber()) {
    if (reader.isVarint) values.push(reader.readUint64());
    else if (type === 'snapshot') reader.skip();
    else return [];
  }
  return reader.isValid ? values : [];
}
