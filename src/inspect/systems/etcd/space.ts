import type { BoltItem } from '../../../logfmt/containers/bbolt-pages.ts';
import { readPageUsage } from '../../../logfmt/containers/bbolt-usage.ts';
import { FieldReader } from '../../../logfmt/containers/protobuf.ts';
import type { ReadSteps } from '../../../logfmt/window.ts';
import type { StateSpace } from '../log-format.ts';
import { decodeUint64BE, isTombstone } from './replay/revisions.ts';
import { type BinaryKey, toBinaryKey } from './request.ts';

/**
 * Breaks down the space used by an etcd database or a backup. Returns undefined if both meta pages of the bbolt file
 * are damaged.
 */
export function* readEtcdSpace(fileBytes: number): ReadSteps<StateSpace | undefined> {
  const counter = new KeySpaceCounter();
  const usage = yield* readPageUsage(fileBytes, (bucket, items) => {
    if (bucket === 'key') for (const item of items) counter.addRecord(item);
  });
  if (usage === undefined) return undefined;
  const { currentBytes, oldBytes, lastRevision } = counter;
  return {
    isExact: usage.isExact,
    parts: [
      { name: 'currentKeys', bytes: currentBytes },
      { name: 'oldRevisions', bytes: oldBytes, freedBy: `etcdctl compact ${lastRevision}` },
      { name: 'pageOverhead', bytes: Math.max(0, usage.usedBytes - currentBytes - oldBytes) },
      { name: 'freePages', bytes: usage.freeBytes, freedBy: 'etcdctl defrag' },
      { name: 'unusedEnd', bytes: usage.preallocatedBytes },
    ],
  };
}

/**
 * Sums the sizes of current and old records in the `key` bucket, which has one record per change, in revision order.
 */
class KeySpaceCounter {
  currentBytes = 0;
  /** The size of tombstones and superseded records. */
  oldBytes = 0;
  lastRevision = 0;
  readonly #currentBytesByKey = new Map<BinaryKey, number>();

  addRecord({ key: recordKey, value }: BoltItem): void {
    const record = new FieldReader(value);
    if (record.readTag() !== 1) return;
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
