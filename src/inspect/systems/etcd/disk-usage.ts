import { sum } from '../../../lib/math.ts';
import { readPageUsage } from '../../../logfmt/containers/bbolt-usage.ts';
import type { ReadSteps } from '../../../logfmt/window.ts';
import { decodeStoredMember } from '../../etcd/format/metadata.ts';
import type { PrefixOptions } from '../../report/tally.ts';
import type { ForeignMember } from '../foreign-entry.ts';
import type { DatabaseDiskUsage } from '../log-format.ts';
import { suggestCompaction } from './advice/context.ts';
import { decodeRecord } from './history/records.ts';
import { KeyUsageCounter } from './key-usage.ts';

/** Breaks down the space that an etcd database or backup uses; undefined if both bbolt meta pages are damaged. */
export function* readEtcdDiskUsage(
  fileBytes: number,
  tlsFlags = '',
  options: PrefixOptions = {},
): ReadSteps<DatabaseDiskUsage | undefined> {
  const counter = new KeyUsageCounter(options);
  let lastRevision = 0;
  const members: ForeignMember[] = [];
  const pageUsage = yield* readPageUsage(fileBytes, (bucket, items) => {
    if (bucket === 'key')
      for (const { key, value } of items) {
        const record = decodeRecord(key, value, 0);
        if (record.key === '') continue;
        lastRevision = record.revision;
        counter.add(record);
      }
    if (bucket === 'members') for (const { key, value } of items) members.push(decodeStoredMember(key, value));
  });
  if (pageUsage === undefined) return undefined;
  const contents = counter.buildUsage();
  const currentBytes = sum(contents.prefixes.map((group) => group.currentBytes));
  const oldBytes = sum(contents.prefixes.map((group) => group.oldBytes));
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
    contents,
  };
}
