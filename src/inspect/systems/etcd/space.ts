import type { BoltItem } from '../../../logfmt/containers/bbolt-pages.ts';
import { readPageUsage } from '../../../logfmt/containers/bbolt-usage.ts';
import { FieldReader } from '../../../logfmt/containers/protobuf.ts';
import type { Reading } from '../../../logfmt/window.ts';
import type { StateSpace } from '../log-format.ts';
import { isTombstone, uint64Of } from './replay/revisions.ts';
import { type BinaryKey, binaryKey } from './request.ts';

/** What takes the space in the database of a member, or in a backup. */
export function* readSpace(fileBytes: number): Reading<StateSpace | undefined> {
  const records = new Records();
  const usage = yield* readPageUsage(fileBytes, (bucket, items) => {
    if (bucket === 'key') for (const item of items) records.take(item);
  });
  if (usage === undefined) return undefined;
  const { currentBytes, oldBytes, revision } = records;
  return {
    isExact: usage.isExact,
    parts: [
      { name: 'currentKeys', bytes: currentBytes },
      { name: 'oldRevisions', bytes: oldBytes, freedBy: `etcdctl compact ${revision}` },
      { name: 'pageOverhead', bytes: Math.max(0, usage.used - currentBytes - oldBytes) },
      { name: 'freePages', bytes: usage.free, freedBy: 'etcdctl defrag' },
      { name: 'unusedEnd', bytes: usage.unusedEnd },
    ],
  };
}

/** Goes through the bucket `key`, which has a record for each change, in their order. */
class Records {
  currentBytes = 0;
  /** Of deletes, and of records that later ones replace. */
  oldBytes = 0;
  revision = 0;
  readonly #current = new Map<BinaryKey, number>();

  take({ key: revision, value }: BoltItem): void {
    const record = new FieldReader(value);
    if (record.readTag() !== 1) return;
    const key = binaryKey(record.readBytes());
    const bytes = revision.length + value.length;
    this.revision = uint64Of(revision);
    const before = this.#current.get(key) ?? 0;
    this.currentBytes -= before;
    this.oldBytes += before;
    if (isTombstone(revision)) {
      this.oldBytes += bytes;
      this.#current.delete(key);
    } else {
      this.currentBytes += bytes;
      this.#current.set(key, bytes);
    }
  }
}
