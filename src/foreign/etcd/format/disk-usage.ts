import type { DatabaseDiskUsage } from '../../../inspect/model/log-format.ts';
import type { PrefixOptions } from '../../../inspect/model/tally.ts';
import { sum } from '../../../lib/math.ts';
import type { ReadSteps } from '../../../logfmt/window.ts';
import type { KeyRecord } from '../history/records.ts';
import { suggestCompaction } from '../startup/context.ts';
import { describeDatabaseDamage, scanEtcdDatabase } from './database.ts';
import { KeyUsageCounter } from './key-usage.ts';

/** Breaks down the space that an etcd database or backup uses; undefined if both bbolt meta pages are damaged. */
export function* readEtcdDiskUsage(
  fileBytes: number,
  tlsFlags = '',
  options: PrefixOptions = {},
): ReadSteps<DatabaseDiskUsage | undefined> {
  const counter = new KeyUsageCounter(options);
  let lastRevision = 0;
  const count = (record: KeyRecord) => {
    if (record.key === '') return;
    lastRevision = record.revision;
    counter.add(record);
  };
  const { report, pageUsage } = yield* scanEtcdDatabase(fileBytes, {
    mayBeBackup: true,
    readsOnce: true,
    read: ({ readRecords }) => readRecords(count),
  });
  if (pageUsage === undefined) return undefined;
  const contents = counter.buildUsage();
  const currentBytes = sum(contents.prefixes.map((group) => group.currentBytes));
  const oldBytes = sum(contents.prefixes.map((group) => group.oldBytes));
  const { backup, compact, defrag } = suggestCompaction(report.members, String(lastRevision), tlsFlags);
  const doubts = describeDatabaseDamage('The database', report);
  return {
    isExact: pageUsage.isExact,
    ...(doubts.length > 0 && { doubts }),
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
