// Reads what is left of each member. `openMember` decides which files are sound, and the scanner searches the others.

import { createChangedFileError, throwIfHeapIsFull } from '../../../inspect/log/foreign/bounded-memory.ts';
import type { LogLocation } from '../../../inspect/log/locate.ts';
import { LogFile } from '../../../inspect/log/log-file.ts';
import type { OnProgress } from '../../../inspect/log/progress.ts';
import type { ForeignMember } from '../../../inspect/model/foreign-entry.ts';
import { hasBackupSize } from '../format/database.ts';
import { decodeMetadata } from '../format/metadata.ts';
import { type DatabaseVerdict, openMember } from '../member.ts';
import { locateRevisions } from '../system.ts';
import type { SourceFile } from './evidence.ts';
import type { Witnesses } from './own-history.ts';
import { readBackup } from './read-backup.ts';
import { keepCommitted, readLog, type SurveyedLog, type WrittenLog } from './read-logs.ts';
import { type ScannedDatabase, scanDatabase } from './scan-database.ts';
import type { SavedSettings } from './settings.ts';

/** What is left of one member, or a single file. */
export interface Remains {
  /** The member's own database comes first. */
  readonly databases: readonly SourceFile[];
  readonly log: LogLocation | undefined;
}

export interface MemberRemains {
  /** The member's own database comes first. */
  readonly files: readonly ScannedDatabase[];
  readonly log: (SurveyedLog & WrittenLog) | undefined;
  /** Whether the database is from another cluster than the log, or from before a restore. */
  readonly isMismatched: boolean;
}

export async function readRemains(
  inputs: readonly Remains[],
  onProgress: OnProgress,
): Promise<readonly MemberRemains[]> {
  const members: MemberRemains[] = [];
  for (const { databases, log: location } of inputs) {
    const verdict = location && databases.length > 0 ? await openMember(location).judgeDatabase() : undefined;
    const isMismatched = verdict?.trust === 'other-history';
    const log = location && (await readLog(location, onProgress));
    const run = log?.runs.at(-1);
    const ownLog = log && run && !isMismatched ? { ...log, run } : undefined;
    const files: ScannedDatabase[] = [];
    for (const source of databases) {
      const file = await readDatabase(source, ownLog, source === databases[0] ? verdict : undefined, onProgress);
      if (file !== undefined) files.push(file);
    }
    const roots = isMismatched ? [] : (files[0]?.roots ?? []);
    const applied = { index: roots[0]?.index ?? 0n, members: listMembers(roots) };
    members.push({ files, isMismatched, log: log && { ...log, ...(await keepCommitted(log, applied, onProgress)) } });
  }
  return members;
}

export function listMembers(roots: readonly SavedSettings[]): readonly ForeignMember[] {
  const root = roots.find(({ buckets }) => buckets.has('members'));
  return root === undefined ? [] : decodeMetadata(root.buckets).members;
}

/** Returns undefined for the blank database that a failed start leaves. `verdict` is that beside the member's log. */
async function readDatabase(
  source: SourceFile,
  log: Witnesses['log'],
  verdict: DatabaseVerdict | undefined,
  onProgress: OnProgress,
): Promise<ScannedDatabase | undefined> {
  await using file = await LogFile.open(source.path);
  const before = await file.readSizeAndMtime();
  let doneBytes = 0;
  const onOffset = (offset: number) => {
    doneBytes = Math.max(doneBytes, offset);
    onProgress(doneBytes, before.bytes);
    // Judging the records needs about as much memory again, and has no checks of its own.
    throwIfHeapIsFull(2);
  };
  const alone = openMember(locateRevisions(source.path, source.name));
  const isBackup = hasBackupSize(before.bytes);
  const backup = isBackup ? await alone.database.read((database) => readBackup(database, source, onOffset)) : undefined;
  const { trust, report } = verdict?.report && !isBackup ? verdict : await alone.judgeDatabase();
  if (backup !== undefined && trust === 'sound') return backup;
  const witnesses = { log, isBackup, isSound: trust === 'sound' || trust === 'detached' };
  const steps = scanDatabase({ ...source, hasWrongHash: report?.metadata.hash === 'wrong' }, before.bytes, witnesses);
  let step = steps.next();
  while (step.done !== true) {
    onOffset(step.value.position);
    step = steps.next(await file.read(step.value.position, step.value.length));
  }
  if (await file.hasChangedSince(before)) throw createChangedFileError(source.name);
  return report?.condition === 'blank' && step.value.copies.length === 0 ? undefined : step.value;
}
