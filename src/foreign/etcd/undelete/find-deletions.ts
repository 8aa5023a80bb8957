// Reads the sources of an etcd's history, and selects the deletions that a request asks for.

import { createLogSource } from '../../../inspect/log/create-source.ts';
import type { LogLocation } from '../../../inspect/log/locate.ts';
import type { ReplayReadOptions } from '../../../inspect/log/replay/log-replay.ts';
import type { Decrypt } from '../../../inspect/model/foreign-replay.ts';
import { openMember } from '../member.ts';
import { keepOneCluster } from './one-cluster.ts';
import { openDeletions } from './open-deletions.ts';
import { explainUnusedMembers } from './other-members.ts';
import { readOldVersions } from './overwritten.ts';
import { listExistingKeys, listUnmatchedNames, readSelected, selectRanges, type UndeleteRequest } from './select.ts';

interface FindOptions extends Pick<ReplayReadOptions, 'progress' | 'onLoss'> {
  readonly members: readonly LogLocation[];
  readonly etcdPrefix: string | undefined;
  readonly decrypt: Decrypt | undefined;
}

export type FoundDeletions = Awaited<ReturnType<typeof findDeletions>>;

/** Errors: `damaged`, `too-large`, `usage`. */
export async function findDeletions(location: LogLocation, request: UndeleteRequest, options: FindOptions) {
  const { members, etcdPrefix, decrypt, progress, onLoss } = options;
  const [source, member, otherMembers] = [createLogSource(location), openMember(location), members.map(openMember)];
  const reader = await openDeletions(source, member, request, { progress, onLoss, otherMembers, decrypt });
  const { history, selected, note } = keepOneCluster(await readSelected(reader, request), request, etcdPrefix);
  const notes = [history.note, note, members.length > 0 ? await explainUnusedMembers(member) : undefined];
  if (history.deletions.some((each) => each.isLeaseExpiry && !each.object && each.key.startsWith(request.prefix ?? '')))
    notes.push('Keys that may have expired with their lease are left out, unless you name them.');
  const unmatched = listUnmatchedNames(selected, request.names);
  const keys = unmatched.length === 0 ? [] : listExistingKeys(history, { ...request, names: unmatched });
  const versions = await readOldVersions(source, new Set(keys), decrypt);
  const existing = keys.map((key) => ({ key, version: versions.get(key) }));
  const ranges = selectRanges(history, request, selected);
  return { history, selected, ranges, notes, unmatched, existing, hasLog: member.log !== undefined };
}
