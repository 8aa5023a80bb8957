// Reads the committed entries of a member's log for a salvage, split at the damage in it.

import { throwIfHeapIsFull } from '../../../inspect/log/foreign/bounded-memory.ts';
import { readForeignBatches } from '../../../inspect/log/foreign/read.ts';
import { ForeignScan } from '../../../inspect/log/foreign/scan.ts';
import { createLogFiles } from '../../../inspect/log/foreign/server-files.ts';
import type { LogLocation } from '../../../inspect/log/locate.ts';
import { createLogProgress, type OnProgress } from '../../../inspect/log/progress.ts';
import type { ForeignMember, LogEntry } from '../../../inspect/model/foreign-entry.ts';
import type { ForeignReader } from '../../../inspect/model/log-format.ts';
import { maxBigInt } from '../../../lib/math.ts';
import { ProtoMessage } from '../../containers/protobuf.ts';
import { V2Request } from '../format/messages.ts';
import { decodeNonV3RequestId } from '../format/request.ts';
import { addToRuns, type LogRun } from '../history/log-run.ts';
import { findCurrentMembers } from '../startup/current-members.ts';
import { hasV2Keys } from '../startup/upgrade-warnings.ts';
import type { SourceFile } from './evidence.ts';

/** Consecutive entries. */
export interface LogPart {
  readonly location: LogLocation;
  readonly survey: LogRun;
  /** Whether it begins with the first entry of a cluster that had no data. */
  readonly isFromBirth: boolean;
}

export interface SurveyedLog {
  readonly parts: readonly LogPart[];
  readonly clusterId: string | undefined;
  /** Empty if neither the database nor the log shows all of them. The member that has this log comes first. */
  readonly members: readonly ForeignMember[];
  /** The entries at the end that are left out, because the cluster may never have committed them. */
  readonly uncommitted: { readonly path: string; readonly first: bigint; readonly last: bigint } | undefined;
}

/** What the database beside a log knows. */
interface Applied {
  readonly index: bigint;
  readonly members: readonly ForeignMember[];
}

/** All entries of a log, committed or not. */
export interface WrittenLog {
  readonly location: LogLocation;
  readonly reader: ForeignReader;
  readonly runs: readonly LogRun[];
  readonly memberChanges: readonly { readonly index: bigint; readonly member: ForeignMember }[];
  /** Whether no damage follows its last entry. */
  readonly hasEnd: boolean;
  readonly isRestored: boolean;
  /** Whether the log or a snapshot beside it has keys of the v2 API, which no database holds. */
  readonly hasV2Keys: boolean;
}

export async function readLog(location: LogLocation, onProgress: OnProgress): Promise<WrittenLog> {
  let hasEnd = false;
  const scan = new ForeignScan(location, {
    onEntry: () => {
      hasEnd = location.kind === 'directory';
    },
    onProblem: ({ fatal }) => {
      hasEnd &&= !fatal;
    },
  });
  await scan.readAll();
  let usesV2 = await hasV2Keys(createLogFiles(location));
  const runs: LogRun[] = [];
  const memberChanges: WrittenLog['memberChanges'][number][] = [];
  await visitEntries(location, onProgress, (entry) => {
    addToRuns(runs, entry);
    usesV2 ||= isV2Write(entry);
    const member = entry.command.length < MEMBER_ENTRY_BYTES_MAX ? entry.foreign?.payload.member : undefined;
    if (member !== undefined) memberChanges.push({ index: entry.index, member });
  });
  const isRestored = runs[0]?.first === 1n && scan.reader.startsFromNonEmptyState === true;
  return { location, reader: scan.reader, runs, memberChanges, hasEnd, isRestored, hasV2Keys: usesV2 };
}

/** The keys of clients are below `/1`, and etcd's own below `/0`. */
function isV2Write({ command }: LogEntry): boolean {
  const request = decodeNonV3RequestId(command) === 0n ? undefined : ProtoMessage.decode(command);
  return (
    request !== undefined &&
    ['PUT', 'POST'].includes(request.getString(V2Request.method)) &&
    request.getString(V2Request.path).startsWith('/1/')
  );
}

export async function keepCommitted(log: WrittenLog, applied: Applied, onProgress: OnProgress): Promise<SurveyedLog> {
  const { location, reader } = log;
  const members = new Map(applied.members.map((member) => [member.id, member]));
  const knownFrom = members.size === 0 ? 0n : applied.index;
  const knownThrough = log.runs.find((run) => run.continuesFrom(knownFrom))?.last ?? knownFrom;
  for (const { index, member } of log.memberChanges)
    if (knownFrom < index && index <= knownThrough) members.set(member.id, { ...members.get(member.id), ...member });
  const isSelf = ({ id }: ForeignMember) => id === reader.metadata.member;
  const listed = await findCurrentMembers(
    { index: knownThrough, members: [...members.values()] },
    createLogFiles(location),
    { location, committedThrough: reader.committedThrough },
  );
  // The printed restore says to check a list of several members.
  const current = (listed.length > 0 ? listed : [...members.values()])
    .filter(({ isRemoved }) => !isRemoved)
    .sort((a, b) => +isSelf(b) - +isSelf(a));
  const last = log.runs.at(-1)?.last ?? 0n;
  // An only member commits whatever it has written, although it records that later.
  const isAlone = current.length === 1 && knownThrough >= last;
  const committed = isAlone ? last : maxBigInt(reader.committedThrough, applied.index);
  const runs = committed < last ? [] : [...log.runs];
  let uncommitted: SurveyedLog['uncommitted'];
  if (committed < last)
    await visitEntries(location, onProgress, (entry) => {
      if (entry.index <= committed) addToRuns(runs, entry);
      else uncommitted ??= { path: location.path, first: entry.index, last };
    });
  const parts = runs.map((survey) => ({ location, survey, isFromBirth: survey.first === 1n && !log.isRestored }));
  return { parts, clusterId: reader.metadata.cluster, members: current, uncommitted };
}

/** Decoding an entry is slow, and a change of members is short. */
const MEMBER_ENTRY_BYTES_MAX = 4096;

/** Visits the entries of a part that follow `index`. */
export function visitPart(
  { location, survey }: LogPart,
  index: bigint,
  onProgress: OnProgress,
  onEntry: (entry: LogEntry, file: SourceFile) => void,
): Promise<void> {
  return visitEntries(location, onProgress, (entry, file) => {
    if (entry.index > index && survey.continuesFrom(entry.index - 1n) && entry.index <= survey.last)
      onEntry(entry, file);
  });
}

async function visitEntries(
  location: LogLocation,
  onProgress: OnProgress,
  onEntry: (entry: LogEntry, file: SourceFile) => void,
): Promise<void> {
  const files = new Map(
    location.segments.map((segment) => [segment, { path: segment.path, name: segment.path, isLog: true }]),
  );
  const progress = await createLogProgress(location, onProgress);
  for await (const batch of readForeignBatches(location)) {
    throwIfHeapIsFull();
    for (const { segment, item } of batch) {
      const file = files.get(segment);
      progress({ segment, item });
      if (item.type === 'entry' && item.isOverwritten !== true && file !== undefined) onEntry(item.frame, file);
    }
  }
}
