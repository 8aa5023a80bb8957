import { decodeUtf8 } from '../../../lib/bytes.ts';
import type { BoltItem } from '../../../logfmt/containers/bbolt-pages.ts';
import { readPageUsage } from '../../../logfmt/containers/bbolt-usage.ts';
import { FieldReader } from '../../../logfmt/containers/protobuf.ts';
import type { ReadSteps } from '../../../logfmt/window.ts';
import type { ForeignMember } from '../foreign-entry.ts';
import type { DatabaseDiskUsage } from '../log-format.ts';
import { suggestCompaction } from './advice/context.ts';
import { parseMemberAttributes } from './describe-entry.ts';
import { decodeUint64BE, isTombstone } from './replay/revisions.ts';
import { type BinaryKey, toBinaryKey } from './request.ts';

/** Breaks down the space that an etcd database or backup uses; undefined if both bbolt meta pages are damaged. */
export function* readEtcdDiskUsage(fileBytes: number, tlsFlags = ''): ReadSteps<DatabaseDiskUsage | undefined> {
  const counter = new KeyBytesCounter();
  const members: ForeignMember[] = [];
  const pageUsage = yield* readPageUsage(fileBytes, (bucket, items) => {
    if (bucket === 'key') for (const item of items) counter.addRecord(item);
    if (bucket === 'members')
      for (const { key, value } of items)
        members.push({ id: decodeUtf8(key), ...parseMemberAttributes(decodeUtf8(value)) });
  });
  if (pageUsage === undefined) return undefined;
  const { currentBytes, oldBytes, lastRevision } = counter;
  const { backup, compact, defrag } = suggestCompaction(members, String(lastRevision), tlsFlags);
  return {
    isExact: pageUsage.isExact,
    parts: [
      { name: 'currentKeys', bytes: currentBytes },
      { name: 'oldRevisions', bytes: oldBytes, freedBy: `${backup} && ${compact}` },
      { name: 'pageOverhead', bytes: Math.max(0, pageUsage.usedBytes - currentBytes - oldBytes) },
      { name: 'freePages', bytes: pageUsage.freeBytes, freedBy: defrag },
      { name: 'unusedEnd', bytes: pageUsage.preallocatedBytes },
    ],
  };
}

/** Sums the sizes of current and old records in the `key` bucket. It has one record per change, in revision order. */
class KeyBytesCounter {
  currentBytes = 0;
  /** The size of tombstones and superseded records. */
  oldBytes = 0;
  lastRevision = 0;
  readonly #currentBytesByKey = new Map<BinaryKey, number>();

  addRecord({ key: recordKey, value }: BoltItem): void {
    const record = new FieldReader(value);
    // Field 1 of mvccpb.KeyValue is the client's key.
    if (record.readFieldNumber() !== 1) return;
    const key = toBinaryKey(record.readBytes());
    const bytes = recordKey.length + value.length;
    this.lastRevision = decodeUint64BE(recordKey);
    const previousBytes = this.#currentBytesByKey.get(key) ?? 0;
    this.currentBytes -= previousBytes;
    this.oldBytes += previousBytes;
    if (isTombstone(recordKey)) {
      this.oldBytes += bytes;
      this.#currentBytesByKey.delete(key);
    } else {
      this.currentBytes += bytes;
      this.#currentBytesByKey.set(key, bytes);
    }
  }
}
