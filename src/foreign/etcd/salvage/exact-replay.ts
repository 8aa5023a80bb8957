// Makes the records of lost revisions again: it replays the log from a revision at which all keys are certain, and
// checks each change against the records that have survived.

import type { BinaryKey } from '../../../inspect/model/binary-key.ts';
import type { LogEntry } from '../../../inspect/model/foreign-entry.ts';
import { EMPTY_BYTES } from '../../../lib/bytes.ts';
import { crc32 } from '../../../logfmt/crc.ts';
import { decodeEtcdRequest } from '../format/request.ts';
import type { Anchor, LogRun } from '../history/log-run.ts';
import { KeyStore, type StoreChange } from '../store/key-store.ts';
import type { EtcdReplay } from '../store/replay.ts';
import {
  type Evidence,
  isSameChange,
  isSound,
  listCopiesAt,
  type RecordCopy,
  type SourceFile,
  type Stretch,
  type Verdicts,
} from './evidence.ts';
import { mayHaveMade } from './logged-copies.ts';
import { DIFFERENCES_IN_A_ROW_MAX } from './own-history.ts';
import { findGaps, getRevision, toPosition } from './positions.ts';
import type { ScannedDatabase } from './scan-database.ts';
import { createReplayAt, type SavedSettings } from './settings.ts';

/** Lists the moments from which `log` may be replayed, oldest first. `anchors` are those of `log`. */
export function listStarts(log: LogRun, anchors: readonly Anchor[], files: readonly ScannedDatabase[]): Anchor[] {
  const starts = files.flatMap((file) => {
    const [root] = file.roots;
    if (file.isSoundBackup && root !== undefined && mayHaveMade(log, root.index, file.copies))
      return { index: root.index, revision: file.lastRevision };
    const [hole] = findGaps(
      files.flatMap((each) => (each.compactedThrough > file.compactedThrough ? [] : each.stretches)),
      toPosition(file.lastRevision + 1),
    );
    const end = hole === undefined ? file.lastRevision + 1 : getRevision(hole.start);
    // The first pair may be that of a failed repetition. A later one is not, because the log has all entries since.
    return anchors.slice(1).findLast(({ revision }) => file.compactedThrough <= revision && revision < end) ?? [];
  });
  return starts.sort((a, b) => Number(a.index - b.index));
}

/** Returns the record of each key, if they are all known. A doubtful value matters only if the log tests it. */
export function listCertainRecords({ keys, holes }: Verdicts, log: LogRun): readonly RecordCopy[] | undefined {
  const existing = [...keys.values()].filter(({ exists }) => exists);
  const isCertain = existing.every(
    ({ record, doubts }) =>
      doubts.every((doubt) => doubt === 'unconfirmed') &&
      ((doubts.length === 0 && isSound(record)) || !log.comparesValue(record.key)),
  );
  return isCertain && holes.length === 0 ? existing.map(({ record }) => record) : undefined;
}

/** Holds only the values that conditions test, and notes the checksum of each value that a request puts. */
class ChecksumStore extends KeyStore {
  /** Has no entry for a put that keeps the value. */
  readonly newCrcs = new Map<BinaryKey, number>();
  readonly #log: LogRun;

  constructor(log: LogRun) {
    super();
    this.#log = log;
  }

  override beginRequest(): void {
    this.newCrcs.clear();
  }

  override put(key: BinaryKey, value: Uint8Array, lease: bigint, revision: number): StoreChange {
    if (value === this.get(key)?.value) return super.put(key, value, lease, revision);
    this.newCrcs.set(key, crc32(value) | 0);
    return super.put(key, this.#log.comparesValue(key) ? value : EMPTY_BYTES, lease, revision);
  }
}

export interface ReplayStart extends Anchor {
  readonly records: readonly RecordCopy[];
  readonly readValue: (record: RecordCopy) => Uint8Array;
  readonly settings: readonly SavedSettings[];
}

export class ExactReplay {
  readonly #replay: EtcdReplay;
  readonly #keys: ChecksumStore;
  readonly #survivors: readonly RecordCopy[];
  readonly #lastRecords: Map<BinaryKey, RecordCopy>;
  readonly #copies: RecordCopy[] = [];
  readonly #stretch: Stretch;
  #hasMatch = false;
  #mismatchesInARow = 0;

  private constructor(replay: EtcdReplay, keys: ChecksumStore, start: ReplayStart, survivors: readonly RecordCopy[]) {
    this.#replay = replay;
    this.#keys = keys;
    this.#survivors = survivors;
    this.#lastRecords = new Map(start.records.map((record) => [record.key, record]));
    const position = toPosition(start.revision + 1);
    this.#stretch = { start: position, end: position, uniqueThrough: 0, liveThrough: 0 };
  }

  /** Returns undefined if the users or leases of that time are not known. `survivors` are ordered by position. */
  static create(log: LogRun, start: ReplayStart, survivors: readonly RecordCopy[]): ExactReplay | undefined {
    const keys = new ChecksumStore(log);
    const replay = createReplayAt(start.index, keys, start.settings, log);
    for (const record of start.records) {
      const { key, createRevision, version, lease, position } = record;
      const value = log.comparesValue(key) ? start.readValue(record) : EMPTY_BYTES;
      keys.restore(key, { value, createRevision, modRevision: getRevision(position), version, lease });
    }
    keys.revision = start.revision;
    keys.compact(log.findCompaction(start));
    return replay && new ExactReplay(replay, keys, start, survivors);
  }

  apply(entry: LogEntry, file: SourceFile): void {
    const request = decodeEtcdRequest(entry.command);
    if (request === undefined || this.#mismatchesInARow > DIFFERENCES_IN_A_ROW_MAX) return;
    const { changes } = this.#replay.apply(request);
    for (const [number, { key, after }] of changes.entries()) {
      const valueCrc = after === undefined ? 0 : this.#keys.newCrcs.get(key);
      const location = { file, offset: entry.offset, bytes: entry.foreign?.recordBytes ?? 0 };
      const keptValue = valueCrc === undefined ? this.#lastRecords.get(key) : undefined;
      const copy: RecordCopy = {
        position: toPosition(this.#keys.revision, number),
        key,
        isDelete: after === undefined,
        createRevision: after?.createRevision ?? 0,
        version: after?.version ?? 0,
        lease: after?.lease ?? 0n,
        valueCrc: keptValue?.valueCrc ?? valueCrc ?? 0,
        quality: keptValue?.quality ?? 'checksummed',
        file: (keptValue ?? location).file,
        offset: (keptValue ?? location).offset,
        bytes: (keptValue ?? location).bytes,
        stretch: this.#stretch,
      };
      this.#copies.push(copy);
      this.#lastRecords.set(key, copy);
      this.#compareWithSurvivors(copy);
    }
  }

  /** Returns undefined if the surviving records contradict the replay. */
  finish(): Evidence | undefined {
    if (this.#mismatchesInARow > (this.#hasMatch ? DIFFERENCES_IN_A_ROW_MAX : 0)) return undefined;
    const lastRevision = this.#keys.revision;
    this.#stretch.end = toPosition(lastRevision + 1);
    return { copies: this.#copies, stretches: [this.#stretch], compactedThrough: 0, lastRevision };
  }

  #compareWithSurvivors(copy: RecordCopy): void {
    const survivors = listCopiesAt(this.#survivors, copy.position).filter(isSound);
    const matches = survivors.some((survivor) => isSameChange(survivor, copy));
    this.#hasMatch ||= matches;
    if (survivors.length > 0) this.#mismatchesInARow = matches ? 0 : this.#mismatchesInARow + 1;
  }
}
