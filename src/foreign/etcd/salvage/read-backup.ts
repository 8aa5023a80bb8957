// Reads a sound backup through its tree. Its hash covers the free pages too, but those can hold later writes.

import { EMPTY_BYTES, startsWith } from '../../../lib/bytes.ts';
import { crc32 } from '../../../logfmt/crc.ts';
import type { ReadSteps } from '../../../logfmt/window.ts';
import { PROTOBUF_PREFIX } from '../../kubernetes/decode-object.ts';
import { EMPTY_KEY } from '../format/request.ts';
import type { EtcdDatabase } from '../history/records.ts';
import { readSmallBuckets } from '../store/saved-settings.ts';
import type { RecordCopy, SourceFile } from './evidence.ts';
import { isValidRecord } from './leaves.ts';
import { toPosition } from './positions.ts';
import { BUCKET_NAMES } from './roots.ts';
import type { ScannedDatabase } from './scan-database.ts';

const RECORDS_PER_REPORT = 1024;

/** Returns undefined if a record is invalid. The result counts only if the file turns out to be sound. */
export function* readBackup(
  database: EtcdDatabase,
  file: SourceFile,
  onOffset: (offset: number) => void,
): ReadSteps<ScannedDatabase | undefined> {
  const { index, scheduledCompaction, finishedCompaction } = database;
  const buckets = yield* readSmallBuckets(database, BUCKET_NAMES);
  const stretch = { start: 0n, end: 0n, uniqueThrough: finishedCompaction, liveThrough: scheduledCompaction };
  const copies: RecordCopy[] = [];
  let [isValid, isKubernetes] = [true, false];
  const lastRevision = yield* database.readRecords((record) => {
    const { key, stored, valueOffset } = record;
    const value = stored?.value ?? EMPTY_BYTES;
    isValid &&= isValidRecord(record);
    isKubernetes ||= startsWith(value, PROTOBUF_PREFIX);
    if (copies.length % RECORDS_PER_REPORT === 0) onOffset(record.offset);
    if (key === EMPTY_KEY) return;
    copies.push({
      position: toPosition(record.revision, record.subRevision),
      key,
      isDelete: stored === undefined,
      createRevision: stored?.createRevision ?? 0,
      version: stored?.version ?? 0,
      lease: stored?.lease ?? 0n,
      valueCrc: crc32(value) | 0,
      quality: 'checksummed',
      file,
      offset: value.length === 0 ? 0 : valueOffset,
      bytes: value.length,
      stretch,
    });
  });
  if (!isValid) return undefined;
  stretch.end = toPosition(lastRevision + 1);
  const evidence = { copies, stretches: [stretch], compactedThrough: scheduledCompaction, lastRevision };
  const roots = [{ index, scheduledCompaction, buckets, revision: lastRevision }];
  return { ...evidence, file, isSoundBackup: true, isKubernetes, roots };
}
