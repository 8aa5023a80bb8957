// Chooses the data from which to recover a cluster that has lost a majority: a server's log, or a "saved state" (a
// snapshot or database next to a log).

import { existsSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { requirePresent } from '../../lib/assert.ts';
import { compareBigInts, maxBigInt } from '../../lib/math.ts';
import { quoteShellArg } from '../../lib/text/quote.ts';
import type { Position } from '../../logfmt/frame.ts';
import { createLogSource } from '../source/create-source.ts';
import { createServerFiles } from '../source/foreign/server-files.ts';
import { getDataDirectory } from '../source/locate.ts';
import type { NamedLog } from '../source/log-cursor.ts';
import type { VerifyOutcome } from '../source/log-source.ts';
import type { OnProgress } from '../source/progress.ts';
import { MISSING_LOG_CASES } from '../systems/formats.ts';
import { readSurvivor, suggestPeersRecovery } from '../systems/hashicorp/startup/peers-recovery.ts';
import { findFact, type Remains, type RestorableState } from '../systems/log-format.ts';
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
  /** Set if a repair or a salvage keeps more than `best`: the damaged server with the newest data, and the steps. */
  readonly rescue?: { readonly log: string; readonly steps: readonly string[] } | undefined;
}

export interface ExaminedLog extends ServerLog {
  /** The result of `raft log verify` for a foreign log. */
  readonly outcome?: VerifyOutcome;
}

interface Candidate {
  readonly log: ExaminedLog;
  /** The last entry in its log or saved state. */
  readonly lastPosition: Position | undefined;
  /** The higher of its commit index and etcd's consistent index. */
  readonly commitIndex: bigint;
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
  return { ...log, outcome, survivor: await readSurvivor(files, outcome.summary?.facts) };
}

/** Chooses the best intact server, or a saved state if that is newer. */
export async function chooseRecoverySource(
  logs: readonly ExaminedLog[],
  summary: DiffSummary,
  directoriesWithoutLog: readonly string[] = [],
): Promise<RecoveryChoice> {
  const format = logs[0]?.location.segments[0].format;
  const canRecover = format !== undefined || logs.every(({ location }) => getDataDirectory(location) !== undefined);
  if (!canRecover || (logs.length > 0 && summary.newest.length === 0))
    return { best: undefined, damagedServers: [], newerServers: [] };
  const discardsUncommitted = format?.quorumLossRecovery?.discardsUncommitted === true;
  const candidates = logs.map((log, logNumber) => toCandidate(log, summary, logNumber));
  const damaged = format === undefined ? [] : candidates.filter(({ isUsable }) => !isUsable);
  const damagedServers = [...directoriesWithoutLog, ...damaged.map(({ log }) => log.name)];
  let newestSavedState: NamedSavedState | undefined;
  // An intact log wins a tie, because a rebuild keeps the history that a salvage drops.
  const remains: (Remains & { name: string })[] = damaged
    .toSorted((a, b) => Number(a.isLogDamaged) - Number(b.isLogDamaged))
    .map(({ log, commitIndex }) => ({ name: log.name, commitIndex, suggestRescue: log.outcome?.suggestRescue }));
  for (const name of directoriesWithoutLog) {
    const state = await diagnoseOrphanedState(name);
    newestSavedState = pickNewerSavedState(newestSavedState, name, state?.restorable);
    if (state !== undefined) remains.push({ name, ...state });
  }
  let bestServer: Candidate | undefined;
  for (const candidate of candidates) {
    newestSavedState = pickNewerSavedState(newestSavedState, candidate.log.name, candidate.log.outcome?.restorable);
    if (
      candidate.isUsable &&
      (bestServer === undefined || isBetterCandidate(candidate, bestServer, discardsUncommitted))
    )
      bestServer = candidate;
  }
  const keptIndex = maxBigInt(newestSavedState?.appliedIndex ?? 0n, bestServer?.commitIndex ?? 0n);
  const ahead = remains.filter(({ commitIndex }) => commitIndex > keptIndex);
  const salvageable = [...logs.map(({ name }) => name), ...directoriesWithoutLog.filter(hasEtcdDatabase)];
  const rescue = suggestRescue(ahead, salvageable);
  if (newestSavedState !== undefined && keptIndex > (bestServer?.commitIndex ?? 0n)) {
    const { logName: log, commands } = newestSavedState;
    const loss = describeLoss(keptIndex, candidates);
    const best: RecoverySource = { log, command: commands.join('\n'), ...loss, isRestore: true };
    return { best, damagedServers, newerServers: ahead.map(({ name }) => name), rescue };
  }
  if (bestServer === undefined) return { best: undefined, damagedServers, newerServers: [], rescue };
  const { lastPosition } = bestServer;
  const newer = discardsUncommitted
    ? ahead
    : damaged.filter((each) => isNewerPosition(each.lastPosition, lastPosition)).map(({ log }) => log);
  const newerServers = newer.map(({ name }) => name);
  for (const path of format?.library === 'hashicorp/raft' ? directoriesWithoutLog : [])
    if (await hasStateAfter(path, lastPosition)) newerServers.push(path);
  return { best: suggestRecovery(bestServer, candidates), damagedServers, newerServers, rescue };
}

function suggestRescue(damaged: readonly (Remains & { name: string })[], allNames: readonly string[]) {
  const newestFirst = damaged.toSorted((a, b) => compareBigInts(b.commitIndex, a.commitIndex));
  const server = newestFirst.find((each) => each.suggestRescue);
  const steps = server?.suggestRescue?.(allNames.filter((name) => name !== server.name).map(quoteShellArg));
  return server && steps && { log: server.name, steps };
}

export function hasEtcdDatabase(dataDirectory: string): boolean {
  return existsSync(join(dataDirectory, 'member/snap/db'));
}

/** A member of etcd learns of a commit after the client does, so its last entries may have been acknowledged. */
function describeLoss(keptIndex: bigint, all: readonly Candidate[]): Pick<RecoverySource, 'notes' | 'firstSteps'> {
  const notes = [`Writes after entry ${keptIndex} are lost.`, 'The values in its database were not checked.'];
  const newest = all.find((one) => !all.some((other) => isNewerPosition(other.lastPosition, one.lastPosition)));
  if (newest?.lastPosition === undefined || newest.lastPosition.index <= keptIndex) return { notes };
  const firstSteps = [
    `Entries after ${keptIndex} may have been acknowledged, but the recovery below drops them. List them first, so that you can write them again:`,
    `  raft log inspect ${quoteShellArg(newest.log.name)} --from ${keptIndex + 1n}`,
  ];
  return { notes, firstSteps };
}

function suggestRecovery({ log, commitIndex, lastPosition }: Candidate, all: readonly Candidate[]): RecoverySource {
  const { name, location, survivor } = log;
  const [{ format }] = location.segments;
  if (format === undefined) {
    // `raft recover plan` also compares the nodes' votes and snapshots, and reports what is lost.
    const names = all.map((each) => quoteShellArg(each.log.name)).join(' ');
    return { log: name, command: `raft recover plan ${names}`, notes: [] };
  }
  if (format.quorumLossRecovery !== undefined) {
    const command = log.outcome?.asOnlyMember?.commands.join('\n');
    return { log: name, command: command ?? '', ...describeLoss(commitIndex, all) };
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

interface NamedSavedState extends RestorableState {
  readonly logName: string;
}

function pickNewerSavedState(
  current: NamedSavedState | undefined,
  logName: string,
  candidate: RestorableState | undefined,
): NamedSavedState | undefined {
  return candidate !== undefined && candidate.appliedIndex > (current?.appliedIndex ?? 0n)
    ? { logName, ...candidate }
    : current;
}

async function diagnoseOrphanedState(path: string): Promise<Remains | undefined> {
  const missingLogCase = MISSING_LOG_CASES.find(({ file }) => existsSync(join(path, file)));
  return await missingLogCase?.diagnoseState?.(createServerFiles(join(path, dirname(missingLogCase.file))));
}

function toCandidate(log: ExaminedLog, { logs }: DiffSummary, logNumber: number): Candidate {
  const summary = requirePresent(logs[logNumber], 'the summary of a log');
  const { isDamaged, committedThrough, standing } = summary;
  const { index, term } = summary.newerState ?? { index: summary.last, term: summary.lastTerm };
  const lastPosition = index === null || term === null ? undefined : { index: BigInt(index), term: BigInt(term) };
  // Since etcd 3.5.22, --force-new-cluster also keeps the entries that the database has already applied.
  const facts = log.outcome?.states?.find(({ ok }) => ok)?.facts ?? [];
  const commitIndex = maxBigInt(BigInt(committedThrough), BigInt(findFact(facts, 'consistentIndex') ?? 0));
  const hasData = lastPosition !== undefined || commitIndex > 0n;
  const canRunAlone = log.outcome?.asOnlyMember !== undefined || log.outcome?.isDataUsable === true;
  const isUsable = !isDamaged && hasData && (log.outcome?.ok !== false || canRunAlone);
  return { log, lastPosition, commitIndex, standing, isLogDamaged: isDamaged, isUsable };
}

/** If the recovery discards the entries beyond a server's commit index, the higher commit index wins. */
function isBetterCandidate(one: Candidate, other: Candidate, discardsUncommitted: boolean): boolean {
  if (discardsUncommitted && one.commitIndex !== other.commitIndex) return one.commitIndex > other.commitIndex;
  const [isNewest, isOtherNewest] = [one.standing === 'newest', other.standing === 'newest'];
  return isNewest === isOtherNewest ? isNewerPosition(one.lastPosition, other.lastPosition) : isNewest;
}
