// Plans the recovery of etcd. It drops the entries after a member's commit index, so the highest commit index wins.

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { createServerFiles } from '../../../inspect/log/foreign/server-files.ts';
import {
  type Candidate,
  isNewerPosition,
  type PlanRecovery,
  type RecoveryDiagnosis,
  type RecoverySource,
  rankUsable,
} from '../../../inspect/model/recovery.ts';
import { RaftError } from '../../../lib/errors.ts';
import { compareBigInts, maxBigInt } from '../../../lib/math.ts';
import { quoteShellArg } from '../../../lib/text/quote.ts';
import { suggest } from '../../../lib/text/suggestion.ts';
import { diagnoseDatabaseWithoutWal } from './diagnose-startup.ts';

/** What one member has, with or without a log. */
type ServerData = RecoveryDiagnosis & Pick<Candidate, 'name' | 'commitIndex' | 'logExtent'>;

/** Chooses the best intact member, or a database if that is newer. */
export const planEtcdRecovery: PlanRecovery = async (candidates, directoriesWithoutLog) => {
  const damaged = candidates.filter(({ isUsable }) => !isUsable);
  const orphans: ServerData[] = [];
  for (const name of directoriesWithoutLog) orphans.push(...(await examineOrphanedDatabase(name)));
  const servers = [...orphans, ...candidates];
  const restorable = findNewestSavedState(servers);
  // A voter can usually continue with its files, while a learner's must always be restored.
  const [intact] = rankUsable(candidates).toSorted(
    (a, b) =>
      compareBigInts(b.commitIndex, a.commitIndex) || Number(a.isLearner === true) - Number(b.isLearner === true),
  );
  const intactIndex = intact?.commitIndex ?? 0n;
  const keptIndex = maxBigInt(restorable?.appliedIndex ?? 0n, intactIndex);
  // An intact log wins a tie, because a rebuild keeps the history that a salvage drops.
  const ahead = [...damaged.toSorted((a, b) => Number(a.isLogDamaged) - Number(b.isLogDamaged)), ...orphans].filter(
    (server) => server.commitIndex > keptIndex || (isProgressUnknown(server) && !hasIntactMajority(candidates)),
  );
  const choice = {
    damagedServers: [...directoriesWithoutLog, ...damaged.map(({ name }) => name)],
    newerServers: ahead.map(({ name }) => name),
    rescue: suggestRescue(ahead, servers),
    warnings: [...orphans.flatMap(warnOfMissingLog), ...compareMemberLists(servers)],
  };
  const loss = describeLoss(keptIndex, candidates);
  if (restorable !== undefined && keptIndex > intactIndex)
    return {
      ...choice,
      best: { log: restorable.name, command: restorable.commands.join('\n'), ...loss, isRestore: true },
    };
  if (intact === undefined) return { ...choice, best: undefined, newerServers: [] };
  if (intact.recorded === undefined) choice.warnings.push(warnOfMissingDatabase(intact));
  return { ...choice, best: { log: intact.name, command: intact.asOnlyMember?.commands.join('\n') ?? '', ...loss } };
};

/** Examines a data directory, or a copy of `member`, without a log. Returns an empty list if it has no database. */
async function examineOrphanedDatabase(name: string): Promise<readonly ServerData[]> {
  const directory = [join(name, 'member/snap'), join(name, 'snap')].find((each) => existsSync(join(each, 'db')));
  if (directory === undefined) return [];
  const state = await diagnoseDatabaseWithoutWal(createServerFiles(directory));
  return [{ ...state, name, commitIndex: state.recorded?.appliedIndex ?? 0n, logExtent: 'none' }];
}

function findNewestSavedState(servers: readonly ServerData[]) {
  return servers
    .flatMap(({ name, restorable }) => (restorable === undefined ? [] : { name, ...restorable }))
    .sort((a, b) => compareBigInts(b.appliedIndex, a.appliedIndex))
    .at(0);
}

/** Whether damage hides how far a server got, both in its log and in its database. It may be the newest. */
function isProgressUnknown({ recorded, logExtent }: ServerData): boolean {
  return logExtent !== 'complete' && recorded !== undefined && recorded.appliedIndex === undefined;
}

/** Whether intact voters of etcd form a majority. Their logs then contain every acknowledged write. */
function hasIntactMajority(candidates: readonly Candidate[]): boolean {
  const voters = candidates.filter(({ isUsable, isLearner }) => isUsable && !isLearner);
  const voterIds = new Set(voters.map(({ memberId }) => memberId));
  const memberIds = [...new Set(candidates.flatMap(({ recorded }) => recorded?.memberIds ?? []))];
  // A single member may be a copy from before the others joined.
  return memberIds.filter((id) => voterIds.has(id)).length > Math.max(1, memberIds.length / 2);
}

function suggestRescue(ahead: readonly ServerData[], all: readonly ServerData[]) {
  // A server of unknown progress comes first: its salvage reads all servers, while a rebuild would ignore it.
  const server = ahead
    .toSorted((a, b) => compareBigInts(b.commitIndex, a.commitIndex))
    .toSorted((a, b) => Number(isProgressUnknown(b)) - Number(isProgressUnknown(a)))
    .find((each) => each.suggestRescue);
  const steps = server?.suggestRescue?.(all.filter((each) => each !== server).map(({ name }) => quoteShellArg(name)));
  return server && steps && { log: server.name, steps, isKnownNewest: !isProgressUnknown(server) };
}

function warnOfMissingLog({ name }: ServerData): readonly string[] {
  return [
    `If ${name} runs with --wal-dir, its log is there, and may have newer writes. Pass --wal-dir DIR with --alone or, to compare copies, put the log in the copy's member/wal.`,
    `Do not start etcd on ${name} as it is: it would create a new log, and could lose its next writes.`,
  ];
}

function warnOfMissingDatabase({ name }: ServerData): string {
  return `!! ${name} has no database. If it is a partial copy, use the complete data directory. From the log alone, etcd cannot rebuild data that came from a restored backup.`;
}

/**
 * Without entries, only the member list ties a database to the history of the other servers. Returns a warning for
 * each such database whose list differs, and throws `configuration` if it shares no member with any other server.
 */
function compareMemberLists(servers: readonly ServerData[]): readonly string[] {
  const lists = servers.flatMap((each) => (each.recorded?.memberIds.length ? { ...each, ...each.recorded } : []));
  return lists
    .filter(({ logExtent }) => logExtent === 'none')
    .flatMap(({ name, memberIds }) => {
      const differing = lists.filter((other) => other.memberIds.join() !== memberIds.join());
      const strangers = differing.filter((other) => !other.memberIds.some((id) => memberIds.includes(id)));
      const [stranger] = strangers;
      if (stranger !== undefined && strangers.length === lists.length - 1)
        throw new RaftError(
          'configuration',
          `The databases of ${name} and ${stranger.name} have no member in common.`,
          {
            suggestions: ['Use data from the same cluster.'],
          },
        );
      return differing
        .slice(0, 1)
        .map(
          (other) =>
            `!! ${name} and ${other.name} list different members. If one was already recovered, each may have writes that the other lacks. Compare their databases with \`raft log diff --keys\` first.`,
        );
    });
}

/** A member of etcd learns of a commit after the client does, so its last entries may have been acknowledged. */
function describeLoss(keptIndex: bigint, all: readonly Candidate[]): Pick<RecoverySource, 'notes' | 'firstSteps'> {
  const notes = [`Writes after entry ${keptIndex} are lost.`, 'Stored values were not checked.'];
  const newest = all.find((one) => !all.some((other) => isNewerPosition(other.lastPosition, one.lastPosition)));
  if (newest?.lastPosition === undefined || newest.lastPosition.index <= keptIndex) return { notes };
  const firstSteps = [
    `Entries after ${keptIndex} may have been acknowledged, but the recovery below drops them. List them first, so that you can write them again:`,
    `  ${suggest('log inspect', [...newest.logArguments, { from: keptIndex + 1n }])}`,
  ];
  return { notes, firstSteps };
}
