import type { SavedStateSource } from '../../../inspect/model/foreign-replay.ts';
import type { ChangePlan, ChangePlanRequest, History, StatePlan } from '../../../inspect/model/history.ts';
import type { ForeignFormat, LogLocation, SegmentItem } from '../../../inspect/model/log-format.ts';
import { type EtcdMember, openMember } from '../member.ts';
import { findKeyAt, readStateAtRevision } from './past-state.ts';
import { describeCompleteness } from './revision-log.ts';
import { weaveSavedRevisions } from './saved-revisions.ts';
import { openStoredRevisions } from './stored-keys.ts';

/** The view of a member that the replay and the tools use. */
export function openEtcdHistory(location: LogLocation, format: ForeignFormat): History<SegmentItem> {
  const member = openMember(location);
  return {
    planState: (index) => planState(member, index),
    // The inspector reads no saved revisions. It needs a fresh view each time, because it follows a growing log.
    planChanges: (request) =>
      planChanges(request.includesSavedRevisions ? member : openMember({ ...location }), format, request),
    readRevision: (revision, request) => readStateAtRevision(member, format, revision, request),
    findKey: (key, moment) => findKeyAt(member, key, moment),
    openStoredRevisions: () => openStoredRevisions(member),
    readAppliedIndex: () => member.readAppliedIndex(),
    isSuspect: () => member.isSuspect(),
    listDoubts: (basis) => member.listDoubts(basis),
  };
}

/** Searching the past reads each file several times, so it is skipped if the log or the database suffices. */
async function planState(member: EtcdMember, index: bigint | undefined): Promise<StatePlan> {
  const { log, database, backups } = member;
  if (log === undefined || backups.length > 0 || (index !== undefined && !(await member.isLogEnough({ upTo: index }))))
    return await (await member.readPast()).planState(index);
  const read: SavedStateSource['read'] = async (needsValue) => {
    const saved = await database.readKeys(needsValue);
    return (await member.shouldUseDatabase()) ? saved : undefined;
  };
  return { starts: [{ read }] };
}

async function planChanges(
  member: EtcdMember,
  format: ForeignFormat,
  request: ChangePlanRequest,
): Promise<ChangePlan<SegmentItem>> {
  if (member.backups.length === 0 && (await member.isLogEnough(request))) return { starts: [] };
  const past = await member.readPast(request);
  const starts = await past.listStarts();
  if (request.includesSavedRevisions !== true) return { starts };
  const [files, revisions] = [await past.placeFiles(), await past.describeKnownRevisions()];
  // A damaged file may lack changes within its revisions.
  const reports = await Promise.all(files.map(({ source }) => source.check()));
  const isComplete =
    revisions !== '' && reports.every((report) => report?.condition !== 'damaged') && !(await member.mayMixHistories());
  return {
    starts,
    note: isComplete ? describeCompleteness(revisions) : undefined,
    addSavedChanges: (log) => weaveSavedRevisions(files, member.log && log, { ...request, format }),
  };
}
