// Chooses the data from which to recover a cluster that has lost a majority: a server's log, or a "saved state" (a
// snapshot or database next to a log).

import { dirname, join } from 'node:path';
import { requirePresent } from '../../lib/assert.ts';
import { RaftError } from '../../lib/errors.ts';
import { compareBigInts, maxBigInt } from '../../lib/math.ts';
import { quoteShellArg } from '../../lib/text/quote.ts';
import type { Position } from '../../logfmt/frame.ts';
import { createLogSource } from '../source/create-source.ts';
import { findMissingLogCase } from '../source/foreign/detect-log.ts';
import { createServerFiles } from '../source/foreign/server-files.ts';
import { getDataDirectory } from '../source/locate.ts';
import type { NamedLog } from '../source/log-cursor.ts';
import type { VerifyOutcome } from '../source/log-source.ts';
import type { OnProgress } from '../source/progress.ts';
import { readSurvivor, suggestPeersRecovery } from '../systems/hashicorp/startup/peers-recovery.ts';
import type { RescueDiagnosis } from '../systems/log-format.ts';
import type { DiffSummary, ServerLog } from './diff.ts';
import { isNewerPosition, type LogStanding } from './log-standing.ts';

export interface RecoverySource {
  /** The name of the log that contains the most acknowledged entries. */
  readonly log: string;
  /** The shell commands that recover the cluster, one per line. Empty if the files lack a value that they need. */
  readonly command: string;
  /** What is lost and, if there is no command, what to do instead. */
  readonly notes: readonly string[];
  /** Lines of advice to follow before the command. */
  readonly firstSteps?: readonly string[];
  /** Set if the command restores a saved state, because no intact server is as up to date. */
  readonly isRestore?: true;
}

export interface RecoveryChoice {
  /** Undefined if the logs do not show which is best, or if no server would start and no saved state is intact. */
  readonly best: RecoverySource | undefined;
  /** The names of the servers whose log is missing, or whose log, snapshot or database is damaged. */
  readonly damagedServers: readonly string[];
  /** The damaged servers with entries that `best` lacks and that may have been acknowledged. */
  readonly newerServers: readonly string[];
  /** Set if a repair or a salvage may keep more than `best`: the damaged server, and the steps. */
  readonly rescue?:
    | { readonly log: string; readonly steps: readonly string[]; readonly isKnownNewest: boolean }
    | undefined;
  /** What to know before following any of the advice. */
  readonly warnings?: readonly string[];
  /** Each of raft's own logs that is damaged, with the log most likely to have its missing entries. */
  readonly repairs?: readonly { readonly log: string; readonly donor: string }[];
}

export interface ExaminedLog extends ServerLog {
  /** The result of `raft log verify` for a foreign log. */
  readonly outcome?: VerifyOutcome;
}

/** What one server has, with or without a log. */
interface ServerData extends RescueDiagnosis {
  readonly name: string;
  /** The higher of its commit index and etcd's consistent index. */
  readonly commitIndex: bigint;
  /** Whether the log is readable up to its end, ends in damage or a torn write, or has no entries. */
  readonly logExtent: 'complete' | 'partial' | 'none';
}

interface Candidate {
  readonly log: ExaminedLog;
  readonly data: ServerData;
  /** The last entry in its log or saved state. */
  readonly lastPosition: Position | undefined;
  readonly standing: LogStanding['standing'];
  readonly isLogDamaged: boolean;
  readonly isUsable: boolean;
}

/** Checks all files of a foreign server, because an intact log can lie next to a damaged or a newer saved state. */
export async function examineLog(log: NamedLog, onProgress: OnProgress = () => {}): Promise<ExaminedLog> {
  const { location, writerStatus } = log;
  const [{ format, path, name }] = location.segments;
  if (format === undefined) return log;
  const reports = createLogSource(location).verify({ writerStatus, onProgress });
  let step = await reports.next();
  while (step.done !== true) step = await reports.next();
  const outcome = step.value;
  // The files beside a renamed copy of a log, or beside one of its segments, may not match it.
  const isInPlace = location.kind === 'directory' || name === format.fileName;
  if (format.library !== 'hashicorp/raft' || !isInPlace) return { ...log, outcome };
  const files = createServerFiles(join(path, format.system === 'raft-wal' ? '../..' : '..'));
  return { ...log, outcome, survivor: await readSurvivor(files, outcome.summary?.metadata) };
}

/** Chooses the best intact server, or a saved state if that is newer. Errors: `configuration`. */
export async function chooseRecoverySource(
  logs: readonly ExaminedLog[],
  summary: DiffSummary,
  directoriesWithoutLog: readonly string[] = [],
): Promise<RecoveryChoice> {
  if (!canRankServers(logs, summary)) return { best: undefined, damagedServers: [], newerServers: [] };
  const format = logs[0]?.location.segments[0].format;
  const discardsUncommitted = format?.quorumLossRecovery?.discardsUncommitted === true;
  const candidates = logs.map((log, logNumber) => toCandidate(log, summary, logNumber));
  const damaged = format === undefined ? [] : candidates.filter(({ isUsable }) => !isUsable);
  const orphans: ServerData[] = [];
  for (const name of directoriesWithoutLog) orphans.push(...(await examineOrphanedDatabase(name)));
  const servers = [...orphans, ...candidates.map(({ data }) => data)];
  const restorable = findNewestSavedState(servers);
  let bestServer: Candidate | undefined;
  for (const candidate of candidates.filter(({ isUsable }) => isUsable))
    if (bestServer === undefined || isBetterCandidate(candidate, bestServer, discardsUncommitted))
      bestServer = candidate;
  const intactIndex = bestServer?.data.commitIndex ?? 0n;
  const keptIndex = maxBigInt(restorable?.appliedIndex ?? 0n, intactIndex);
  // An intact log wins a tie, because a rebuild keeps the history that a salvage drops.
  const ahead = damaged
    .toSorted((a, b) => Number(a.isLogDamaged) - Number(b.isLogDamaged))
    .map(({ data }) => data)
    .concat(orphans)
    .filter(
      (server) => server.commitIndex > keptIndex || (isProgressUnknown(server) && !hasIntactMajority(candidates)),
    );
  const choice = {
    damagedServers: [...directoriesWithoutLog, ...damaged.map(({ log }) => log.name)],
    rescue: suggestRescue(ahead, servers),
    warnings: [...orphans.map(warnAgainstStart), ...compareMemberLists(servers)],
    repairs: format === undefined ? pairWithDonors(candidates) : [],
  };
  if (restorable !== undefined && keptIndex > intactIndex) {
    const loss = describeLoss(keptIndex, candidates);
    const best: RecoverySource = {
      log: restorable.name,
      command: restorable.commands.join('\n'),
      ...loss,
      isRestore: true,
    };
    return { ...choice, best, newerServers: ahead.map(({ name }) => name) };
  }
  if (bestServer === undefined) return { ...choice, best: undefined, newerServers: [] };
  const { lastPosition } = bestServer;
  const newer = discardsUncommitted
    ? ahead
    : damaged.filter((each) => isNewerPosition(each.lastPosition, lastPosition)).map(({ log }) => log);
  const newerServers = newer.map(({ name }) => name);
  for (const path of format?.library === 'hashicorp/raft' ? directoriesWithoutLog : [])
    if (await hasStateAfter(path, lastPosition)) newerServers.push(path);
  const lacksDatabase = discardsUncommitted && bestServer.data.recorded === undefined;
  const warnings = [...choice.warnings, ...(lacksDatabase ? [warnOfMissingDatabase(bestServer.data)] : [])];
  return { ...choice, best: suggestRecovery(bestServer, candidates), newerServers, warnings };
}

/** False if the logs conflict or may have split, or for raft's own log files outside their data directories. */
function canRankServers(logs: readonly ExaminedLog[], summary: DiffSummary): boolean {
  const format = logs[0]?.location.segments[0].format;
  if (format === undefined && logs.some(({ location }) => getDataDirectory(location) === undefined)) return false;
  if (summary.newest.length > 0 || logs.length === 0) return true;
  return summary.logs.every(({ last }) => last === null) && logs.some(({ outcome }) => outcome?.recorded);
}

/** Whether damage hides how far a server got, both in its log and in its database. It may be the newest. */
function isProgressUnknown({ recorded, logExtent }: ServerData): boolean {
  return logExtent !== 'complete' && recorded !== undefined && recorded.appliedIndex === undefined;
}

/** Whether intact voters of etcd form a majority. Their logs then contain every acknowledged write. */
function hasIntactMajority(candidates: readonly Candidate[]): boolean {
  const voters = candidates.filter(({ isUsable, log }) => isUsable && !log.outcome?.isLearner);
  const voterIds = new Set(voters.map(({ log }) => log.outcome?.summary?.metadata.member));
  const memberIds = [...new Set(candidates.flatMap(({ data }) => data.recorded?.memberIds ?? []))];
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

/** A donor may be damaged too, in another place, so an intact log only wins a tie. */
function pairWithDonors(candidates: readonly Candidate[]) {
  const donors = candidates.toSorted(
    (a, b) => compareBigInts(b.data.commitIndex, a.data.commitIndex) || Number(a.isLogDamaged) - Number(b.isLogDamaged),
  );
  return candidates
    .filter(({ isLogDamaged }) => isLogDamaged)
    .flatMap((damaged) => {
      const donor = donors.find((each) => each !== damaged);
      return donor === undefined ? [] : { log: damaged.log.name, donor: donor.log.name };
    });
}

function warnAgainstStart({ name }: ServerData): string {
  return `Do not start etcd on ${name} as it is: it would create a new log, and could lose its next writes.`;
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

export function hasEtcdDatabase(directory: string): boolean {
  return findMissingLogCase(directory)?.diagnoseState !== undefined;
}

/** A member of etcd learns of a commit after the client does, so its last entries may have been acknowledged. */
function describeLoss(keptIndex: bigint, all: readonly Candidate[]): Pick<RecoverySource, 'notes' | 'firstSteps'> {
  const notes = [`Writes after entry ${keptIndex} are lost.`, 'Stored values were not checked.'];
  const newest = all.find((one) => !all.some((other) => isNewerPosition(other.lastPosition, one.lastPosition)));
  if (newest?.lastPosition === undefined || newest.lastPosition.index <= keptIndex) return { notes };
  const firstSteps = [
    `Entries after ${keptIndex} may have been acknowledged, but the recovery below drops them. List them first, so that you can write them again:`,
    `  raft log inspect ${quoteShellArg(newest.log.name)} --from ${keptIndex + 1n}`,
  ];
  return { notes, firstSteps };
}

function suggestRecovery({ log, data, lastPosition }: Candidate, all: readonly Candidate[]): RecoverySource {
  const { name, location, survivor } = log;
  const [{ format }] = location.segments;
  if (format === undefined) {
    // `raft recover plan` also compares the nodes' votes and snapshots, and reports what is lost.
    const names = all.map((each) => quoteShellArg(each.log.name)).join(' ');
    return { log: name, command: `raft recover plan ${names}`, notes: [] };
  }
  if (format.quorumLossRecovery !== undefined) {
    const command = log.outcome?.asOnlyMember?.commands.join('\n');
    return { log: name, command: command ?? '', ...describeLoss(data.commitIndex, all) };
  }
  const others = all.flatMap((each) => each.log.survivor ?? []);
  const { command, notes } = suggestPeersRecovery(survivor, others, format.system === 'raft-wal');
  const uncompared = all.filter((each) => each.standing === 'unknown' && each.lastPosition !== undefined);
  const losses = [
    `This commits all its entries up to ${lastPosition?.index} and empties its log. Writes that only other servers have are lost.`,
    ...uncompared.map(
      (each) => `If ${name} or ${each.log.name} was ever recovered alone, ${each.log.name} may have such writes.`,
    ),
  ];
  return { log: name, command, notes: [...notes, ...losses] };
}

/** Whether a server of Consul, Nomad or Vault whose log is missing has a snapshot or `vault.db` after `position`. */
async function hasStateAfter(path: string, position: Position | undefined): Promise<boolean> {
  const directories = ['.', 'raft', 'server/raft'].map((directory) => createServerFiles(join(path, directory)));
  const survivors = await Promise.all(directories.map((files) => readSurvivor(files)));
  return survivors.some(({ state }) => isNewerPosition(state, position));
}

function findNewestSavedState(servers: readonly ServerData[]) {
  return servers
    .flatMap(({ name, restorable }) => (restorable === undefined ? [] : { name, ...restorable }))
    .sort((a, b) => compareBigInts(b.appliedIndex, a.appliedIndex))
    .at(0);
}

/** Examines a directory without a log. Returns an empty list unless it has an etcd database. */
async function examineOrphanedDatabase(name: string): Promise<readonly ServerData[]> {
  const missingLogCase = findMissingLogCase(name);
  const state = await missingLogCase?.diagnoseState?.(createServerFiles(join(name, dirname(missingLogCase.file))));
  if (state === undefined) return [];
  return [{ ...state, name, commitIndex: state.recorded?.appliedIndex ?? 0n, logExtent: 'none' }];
}

function toCandidate(log: ExaminedLog, { logs }: DiffSummary, logNumber: number): Candidate {
  const summary = requirePresent(logs[logNumber], 'the summary of a log');
  const { isDamaged, committedThrough, standing, endsInDamage, problems } = summary;
  const { index, term } = summary.newerState ?? { index: summary.last, term: summary.lastTerm };
  const lastPosition = index === null || term === null ? undefined : { index: BigInt(index), term: BigInt(term) };
  // A recovery of etcd also keeps the entries that the database has already applied.
  const commitIndex = maxBigInt(BigInt(committedThrough), log.outcome?.recorded?.appliedIndex ?? 0n);
  const hasTornTail = problems > 0 && !isDamaged;
  const logExtent = endsInDamage || hasTornTail ? 'partial' : 'complete';
  const data: ServerData = {
    ...log.outcome,
    name: log.name,
    commitIndex,
    logExtent: lastPosition ? logExtent : 'none',
  };
  const hasData = lastPosition !== undefined || commitIndex > 0n;
  const canRunAlone = log.outcome?.asOnlyMember !== undefined || log.outcome?.isDataUsable === true;
  const isUsable = !isDamaged && hasData && (log.outcome?.ok !== false || canRunAlone);
  return { log, data, lastPosition, standing, isLogDamaged: isDamaged, isUsable };
}

/** If the recovery discards the entries beyond a server's commit index, the higher commit index wins. */
function isBetterCandidate(one: Candidate, other: Candidate, discardsUncommitted: boolean): boolean {
  const commitLead = one.data.commitIndex - other.data.commitIndex;
  if (discardsUncommitted && commitLead !== 0n) return commitLead > 0n;
  // A voter can usually continue with its files, while a learner's must always be restored.
  const [isLearner, isOtherLearner] = [one.log.outcome?.isLearner === true, other.log.outcome?.isLearner === true];
  if (isLearner !== isOtherLearner) return isOtherLearner;
  const [isNewest, isOtherNewest] = [one.standing === 'newest', other.standing === 'newest'];
  return isNewest === isOtherNewest ? isNewerPosition(one.lastPosition, other.lastPosition) : isNewest;
}
