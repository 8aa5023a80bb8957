// Corrects the member list in etcd's database. Up to etcd 3.5, the snapshots and the log have the true list. The database
// can trail them, and a restore with the etcdctl of 3.4 leaves the old cluster's members in it.

import { ForeignScan } from '../../../inspect/log/foreign/scan.ts';
import type { ForeignMember } from '../../../inspect/model/foreign-entry.ts';
import type { CheckedLog, LogLocation, ServerFiles } from '../../../inspect/model/log-format.ts';
import { maxBigInt } from '../../../lib/math.ts';
import { decodeSnapshotMembers, decodeSnapshotPosition, readNewestSnapshot } from '../format/snap-file.ts';

/** The members after the entry at `index`. */
interface MemberList {
  readonly index: bigint;
  readonly members: readonly ForeignMember[];
}

/** Returns no members if damage hides whether one of them is a former member, or joined after the snapshot. */
export async function findCurrentMembers(
  stored: MemberList,
  files: ServerFiles,
  log: Pick<CheckedLog, 'location' | 'committedThrough'> | undefined,
): Promise<readonly ForeignMember[]> {
  // Changes alone do not give a complete list.
  if (stored.members.length === 0) return [];
  const snapshot = (await readSnapshotList(files, stored.members)) ?? stored;
  const newer = snapshot.index > stored.index ? snapshot : stored;
  const members = new Map(newer.members.map((member) => [member.id, member]));
  const unconfirmedIds = new Set(newer.members.flatMap(({ id, isRemoved }) => (isRemoved ? [] : id)));
  for (const { id } of snapshot.members) unconfirmedIds.delete(id);
  const start = unconfirmedIds.size > 0 ? snapshot.index : newer.index;
  const end = maxBigInt(newer.index, log?.committedThrough ?? 0n);
  const later = log !== undefined && start < end ? await readChanges(log.location, start) : undefined;
  for (const [index, member] of later?.changes ?? []) {
    unconfirmedIds.delete(member.id);
    if (newer.index < index && index <= end) members.set(member.id, { ...members.get(member.id), ...member });
  }
  // etcd 3.4 stores a new member without advancing the database's index, so damage after `end` can hide one too.
  const isComplete = later?.hasEnd === true && later.intactThrough >= end;
  if (unconfirmedIds.size > 0 && !isComplete) return [];
  return [...members.values()].filter(({ id }) => !unconfirmedIds.has(id));
}

/** Reads the membership changes after the entry at `start`, by index. */
async function readChanges(location: LogLocation, start: bigint) {
  const result = { changes: new Map<bigint, ForeignMember>(), intactThrough: start, hasEnd: false };
  await new ForeignScan(location, {
    onEntry: ({ index, foreign }) => {
      result.hasEnd = true;
      if (index === result.intactThrough + 1n) result.intactThrough = index;
      const member = index > start ? foreign?.payload.member : undefined;
      // A new leader may have overwritten a change.
      if (member === undefined) result.changes.delete(index);
      else result.changes.set(index, member);
    },
    onProblem: ({ fatal }) => {
      result.hasEnd &&= !fatal;
    },
  }).readAll();
  return result;
}

/** Ignores a snapshot that is damaged or from another cluster. Only `stored` shows which members are learners. */
async function readSnapshotList(files: ServerFiles, stored: readonly ForeignMember[]): Promise<MemberList | undefined> {
  const bytes = await readNewestSnapshot(files);
  const position = decodeSnapshotPosition(bytes);
  const storedById = new Map(stored.map((member) => [member.id, member]));
  const members = decodeSnapshotMembers(bytes).map((member) => ({ ...storedById.get(member.id), ...member }));
  if (position === undefined || !members.some(({ id }) => storedById.has(id))) return undefined;
  return { index: BigInt(position.index), members };
}
