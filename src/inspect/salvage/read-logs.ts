// Reads the committed entries of a member's log for a salvage, split at the damage in it.

import { LogRun } from '../etcd/history/log-run.ts';
import { throwIfHeapIsFull } from '../source/foreign/bounded-memory.ts';
import { readForeignBatches } from '../source/foreign/read.ts';
import { ForeignScan } from '../source/foreign/scan.ts';
import type { LogLocation } from '../source/locate.ts';
import { createLogProgress, type OnProgress } from '../source/progress.ts';
import type { SourceFile } from '../systems/etcd/salvage/evidence.ts';
import type { ForeignMember, LogEntry } from '../systems/foreign-entry.ts';

/** Consecutive entries. */
export interface LogPart {
  readonly location: LogLocation;
  readonly survey: LogRun;
  /** Whether it begins with the first entry of a cluster that had no data. */
  readonly isFromBirth: boolean;
}

export interface SurveyedLog {
  readonly parts: readonly LogPart[];
  readonly clusterId: unknown;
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

export async function surveyLog(location: LogLocation, applied: Applied, onProgress: OnProgress): Promise<SurveyedLog> {
  const members = new Map(applied.members.map((member) => [member.id, member]));
  let knownThrough = members.size === 0 ? 0n : applied.index;
  let lastIndex = 0n;
  const scan = new ForeignScan(location, {
    onEntry: ({ index, command, foreign }) => {
      lastIndex = index;
      if (index !== knownThrough + 1n) return;
      knownThrough = index;
      const member = command.length < MEMBER_ENTRY_BYTES_MAX ? foreign?.payload.member : undefined;
      if (member !== undefined) members.set(member.id, { ...members.get(member.id), ...member });
    },
  });
  await scan.readAll();
  const { committedThrough, metadata, startsFromNonEmptyState } = scan.reader;
  const isSelf = ({ id }: ForeignMember) => id === metadata.member;
  const current = [...members.values()].filter(({ isRemoved }) => !isRemoved).sort((a, b) => +isSelf(b) - +isSelf(a));
  // An only member commits whatever it has written, although it records that later.
  const isAlone = current.length === 1 && knownThrough >= lastIndex;
  const parts: LogPart[] = [];
  let uncommitted: SurveyedLog['uncommitted'];
  await visitEntries(location, onProgress, (entry) => {
    if (!isAlone && entry.index > committedThrough && entry.index > applied.index) {
      uncommitted = { path: location.path, first: uncommitted?.first ?? entry.index, last: entry.index };
      return;
    }
    const isFromBirth = entry.index === 1n && startsFromNonEmptyState !== true;
    if (parts.at(-1)?.survey.last !== entry.index - 1n)
      parts.push({ location, survey: new LogRun(entry.index), isFromBirth });
    parts.at(-1)?.survey.add(entry);
  });
  return { parts, clusterId: metadata.cluster, members: current, uncommitted };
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
