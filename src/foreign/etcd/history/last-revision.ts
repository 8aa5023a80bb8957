// A database whose last leaf is from another moment than its root has no gap. Only the log shows that damage.

import { readForeignBatches } from '../../../inspect/log/foreign/read.ts';
import type { LogEntry } from '../../../inspect/model/foreign-entry.ts';
import type { LogLocation } from '../../../inspect/model/log-format.ts';
import { areBytesEqual } from '../../../lib/bytes.ts';
import type { DatabaseFile } from '../database-file.ts';
import type { EtcdDatabaseReport } from '../format/database.ts';
import { RaftRequest } from '../format/messages.ts';
import { changesAlarms, changesUsers, decodeEtcdRequest, isKeyInRange, listSteps } from '../format/request.ts';

/** How many entries before the database's index are compared with it. */
const ENTRIES_MAX = 256;

/** The log from shortly before a database's index. */
export interface LogTail {
  /** Consecutive entries that end at the database's index, or none if the log lacks that entry. */
  readonly applied: readonly LogEntry[];
  readonly lastIndex: bigint;
  /** Where a replay from the database has to stop, although later entries exist. */
  readonly indexBeforeGap: bigint | undefined;
}

/**
 * The entries between the one that made a database's last revision and its consistent index changed no key. So they
 * must change none if they are applied to it again.
 */
export async function isLastRevisionContradicted(
  { applied }: LogTail,
  file: DatabaseFile,
  report: EtcdDatabaseReport,
): Promise<boolean> {
  const suspects = listIneffectiveWrites(applied, report);
  const saved = suspects.length === 0 ? undefined : await file.readKeys(() => false);
  return saved?.index === report.index && suspects.some((entry) => saved.replay.apply(entry).revision !== undefined);
}

export async function readLogTail(log: LogLocation, { index, term }: EtcdDatabaseReport): Promise<LogTail> {
  const firstIndex = index - BigInt(ENTRIES_MAX);
  const start = log.segments.findLastIndex((segment) => (segment.firstIndex ?? 0n) <= firstIndex);
  const [first = log.segments[0], ...rest] = log.segments.slice(Math.max(0, start));
  let entries: LogEntry[] = [];
  let lastIndex = 0n;
  let reach = index;
  for await (const batch of readForeignBatches({ ...log, segments: [first, ...rest] })) {
    for (const { item } of batch) {
      if (item.type !== 'entry' || item.isOverwritten) continue;
      lastIndex = item.frame.index;
      if (lastIndex === reach + 1n) reach++;
      if (item.frame.index <= firstIndex || item.frame.index > index) continue;
      if (entries.at(-1)?.index !== item.frame.index - 1n) entries = [];
      entries.push(item.frame);
    }
  }
  const last = entries.at(-1);
  // A snapshot from the leader supersedes uncommitted entries, but leaves them in the log.
  const isApplied = index !== log.snapshotIndex || last?.term === term;
  const applied = last?.index === index && isApplied ? entries : [];
  return { applied, lastIndex, indexBeforeGap: reach < lastIndex ? reach : undefined };
}

/** Lists the last writes that cannot have made the last revision, and that ran with the database's settings. */
function listIneffectiveWrites(entries: readonly LogEntry[], { lastRecord, lastRevision }: EtcdDatabaseReport) {
  // Only a delete leaves no record of the last revision after a compaction.
  const record = lastRecord?.revision === lastRevision ? lastRecord : undefined;
  const mayBeCause = (step: ReturnType<typeof listSteps>[number]) =>
    record?.stored === undefined
      ? step.type === 'delete' && (record === undefined || isKeyInRange(record.key, step))
      : step.type === 'put' &&
        step.key === record.key &&
        (step.keepsValue || areBytesEqual(step.value, record.stored.value));
  const writes: LogEntry[] = [];
  let mayLeasesDiffer = false;
  for (const entry of entries.toReversed()) {
    const request = decodeEtcdRequest(entry.command)?.operation;
    if (request === undefined) continue;
    const steps = listSteps(request);
    if (steps.some(mayBeCause)) break;
    if (request.type === 'other') {
      if (changesUsers(request) || changesAlarms(request)) break;
      if (request.field === RaftRequest.leaseRevoke && record?.stored === undefined) break;
      mayLeasesDiffer = true;
    }
    if (mayLeasesDiffer && steps.some((step) => step.type === 'put' && step.lease !== 0n)) continue;
    if (steps.some(({ type }) => type === 'put' || type === 'delete')) writes.unshift(entry);
  }
  return writes;
}
