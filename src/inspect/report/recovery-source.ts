// Chooses the data from which to recover a cluster that has lost a majority: a server's log, or a "saved state" (a
// snapshot or database next to a log).

import { existsSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { requirePresent } from '../../lib/assert.ts';
import { quoteShellArg } from '../../lib/text/quote.ts';
import type { Position } from '../../logfmt/frame.ts';
import { createLogSource } from '../source/create-source.ts';
import { createServerFiles } from '../source/foreign/server-files.ts';
import { getDataDirectory } from '../source/locate.ts';
import type { NamedLog } from '../source/log-cursor.ts';
import type { VerifyOutcome } from '../source/log-source.ts';
import type { OnProgress } from '../source/progress.ts';
import { MISSING_LOG_CASES } from '../systems/formats.ts';
import type { QuorumLossRecovery, RestorableState } from '../systems/log-format.ts';
import type { DiffSummary } from './diff.ts';
import { isNewerPosition } from './log-standing.ts';

export interface RecoverySource {
  /** The name of the log that contains the most acknowledged entries. */
  readonly log: string;
  /** The shell command that recovers the cluster. It has several lines if it restores a saved state. */
  readonly command: string;
  /** Set if the command restores a saved state, because no intact server is as up to date. */
  readonly isRestore?: true;
}

export interface RecoveryChoice {
  /** Undefined if the logs do not show which is best, or if no server would start and no saved state is intact. */
  readonly best: RecoverySource | undefined;
  /** The names of the servers whose log is missing, or whose log, snapshot or database is damaged. */
  readonly damagedServers: readonly string[];
}

interface Candidate {
  readonly log: NamedLog;
  readonly lastPosition: Position;
  readonly commitIndex: bigint;
  readonly hasNewestEntry: boolean;
}

/**
 * Chooses the best intact server, or a saved state if that is newer. For a foreign system, `verify` checks all files
 * of each server, because an intact log can lie next to a damaged snapshot or database.
 */
export async function chooseRecoverySource(
  logs: readonly NamedLog[],
  summary: DiffSummary,
  verify: (log: NamedLog) => Promise<VerifyOutcome> = verifyNamedLog,
  directoriesWithoutLog: readonly string[] = [],
): Promise<RecoveryChoice> {
  const foreignFormat = logs[0]?.location.segments[0].format;
  const recoveryProcedure = foreignFormat?.quorumLossRecovery ?? createNativeRecovery(logs);
  if (recoveryProcedure === undefined || summary.newest.length === 0) return { best: undefined, damagedServers: [] };
  const damagedServers: string[] = [...directoriesWithoutLog];
  let newestSavedState: NamedSavedState | undefined;
  for (const path of directoriesWithoutLog)
    newestSavedState = pickNewerSavedState(newestSavedState, path, await findOrphanedSavedState(path));
  let bestServer: Candidate | undefined;
  for (const [logNumber, log] of logs.entries()) {
    const outcome = foreignFormat === undefined ? undefined : await verify(log);
    newestSavedState = pickNewerSavedState(newestSavedState, log.name, outcome?.restorable);
    const candidate = outcome?.ok === false ? undefined : toCandidate(log, summary, logNumber);
    if (candidate === undefined) {
      if (foreignFormat !== undefined) damagedServers.push(log.name);
    } else if (bestServer === undefined || isBetterCandidate(candidate, bestServer, recoveryProcedure))
      bestServer = candidate;
  }
  if (newestSavedState !== undefined && newestSavedState.appliedIndex > (bestServer?.commitIndex ?? 0n))
    return {
      best: { log: newestSavedState.logName, command: newestSavedState.commands.join('\n'), isRestore: true },
      damagedServers,
    };
  const command = bestServer && recoveryProcedure.suggestCommand(bestServer.log.location.segments[0].path);
  return { best: bestServer && command ? { log: bestServer.log.name, command } : undefined, damagedServers };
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

/** Finds a restorable saved state in the data directory of a server whose log is missing. */
async function findOrphanedSavedState(path: string): Promise<RestorableState | undefined> {
  const missingLogCase = MISSING_LOG_CASES.find(({ file }) => existsSync(join(path, file)));
  return await missingLogCase?.findRestorable?.(createServerFiles(join(path, dirname(missingLogCase.file))));
}

/** Returns undefined if the log is damaged or has no entries. */
function toCandidate(log: NamedLog, { logs, newest }: DiffSummary, logNumber: number): Candidate | undefined {
  const { isDamaged, last, lastTerm, committedThrough } = requirePresent(logs[logNumber], 'the summary of a log');
  if (isDamaged || last === null || lastTerm === null) return undefined;
  const lastPosition = { index: BigInt(last), term: BigInt(lastTerm) };
  return { log, lastPosition, commitIndex: BigInt(committedThrough), hasNewestEntry: newest.includes(log.name) };
}

/** Runs the checks of `raft log verify` and returns only the overall result. */
export async function verifyNamedLog(
  { location, writerStatus }: NamedLog,
  onProgress: OnProgress = () => {},
): Promise<VerifyOutcome> {
  const reports = createLogSource(location).verify({ writerStatus, onProgress });
  for (;;) {
    const { done, value } = await reports.next();
    if (done === true) return value;
  }
}

/** If the recovery discards the entries beyond a server's commit index, the higher commit index wins. */
function isBetterCandidate(one: Candidate, other: Candidate, { discardsUncommitted }: QuorumLossRecovery): boolean {
  if (discardsUncommitted && one.commitIndex !== other.commitIndex) return one.commitIndex > other.commitIndex;
  return one.hasNewestEntry === other.hasNewestEntry
    ? isNewerPosition(one.lastPosition, other.lastPosition)
    : one.hasNewestEntry;
}

/** For native logs, suggests `raft recover plan`, which also compares the nodes' votes and snapshots. */
function createNativeRecovery(logs: readonly NamedLog[]): QuorumLossRecovery | undefined {
  if (logs.some(({ location }) => getDataDirectory(location) === undefined)) return undefined;
  const names = logs.map(({ name }) => quoteShellArg(name)).join(' ');
  return { discardsUncommitted: false, suggestCommand: () => `raft recover plan ${names}` };
}
