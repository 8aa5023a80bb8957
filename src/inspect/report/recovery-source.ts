// Chooses the server or saved state from which a cluster should be recovered after it has lost a majority, for `raft
// log diff`.

import { existsSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { requirePresent } from '../../lib/assert.ts';
import { quoteShellArg } from '../../lib/text/quote.ts';
import type { Position } from '../../logfmt/frame.ts';
import { createLogSource } from '../source/create-source.ts';
import { createServerFiles } from '../source/foreign/server-files.ts';
import { getDataDirectory } from '../source/locate.ts';
import type { NamedLog } from '../source/log-cursor.ts';
import type { VerifySummary } from '../source/log-source.ts';
import type { OnProgress } from '../source/progress.ts';
import { MISSING_LOG_CASES } from '../systems/formats.ts';
import type { QuorumLossRecovery, RestorableState } from '../systems/log-format.ts';
import type { DiffSummary } from './diff.ts';
import { isNewerPosition } from './log-standing.ts';

/** The data from which to recover a cluster that has lost a majority of its members. */
export interface RecoverySource {
  /** The name of the log that contains the most acknowledged entries. */
  readonly log: string;
  /** The recovery command. It has several lines if it restores a state. */
  readonly command: string;
  /** Set if the command restores the state next to the log, because no intact server is as up to date. */
  readonly isRestore?: true;
}

export interface RecoveryChoice {
  /** Undefined if the logs do not show which is best, or if no server would start and no state is intact. */
  readonly best: RecoverySource | undefined;
  /** The names of the servers that are damaged, for example in the state next to their logs. */
  readonly unfit: readonly string[];
}

interface Candidate {
  readonly log: NamedLog;
  readonly last: Position;
  readonly committed: bigint;
  readonly isNewest: boolean;
}

/**
 * Chooses the best intact server, or a saved state if that is newer. For a foreign system, `verify` checks all files
 * of each server, because a log does not show whether the state next to it is damaged.
 */
export async function chooseRecoverySource(
  logs: readonly NamedLog[],
  summary: DiffSummary,
  verify: (log: NamedLog) => Promise<VerifySummary> = verifyNamedLog,
  directoriesWithoutLog: readonly string[] = [],
): Promise<RecoveryChoice> {
  const format = logs[0]?.location.segments[0].format;
  const recovery = format?.quorumLossRecovery ?? createNativeRecovery(logs);
  if (recovery === undefined || summary.newest.length === 0) return { best: undefined, unfit: [] };
  const unfit: string[] = [...directoriesWithoutLog];
  let state: NamedState | undefined;
  for (const path of directoriesWithoutLog)
    state = pickNewerState(state, path, await findStateWithoutLog(path));
  let best: Candidate | undefined;
  for (const [at, log] of logs.entries()) {
    const verdict = format === undefined ? undefined : await verify(log);
    state = pickNewerState(state, log.name, verdict?.restorable);
    const candidate = verdict?.ok === false ? undefined : toCandidate(log, summary, at);
    if (candidate === undefined) {
      if (format !== undefined) unfit.push(log.name);
    } else if (best === undefined || isBetter(candidate, best, recovery)) best = candidate;
  }
  if (state !== undefined && state.through > (best?.committed ?? 0n))
    return { best: { log: state.log, command: state.commands.join('\n'), isRestore: true }, unfit };
  const command = best && recovery.suggestCommand(best.log.location.segments[0].path);
  return { best: best && command ? { log: best.log.name, command } : undefined, unfit };
}

interface NamedState extends RestorableState {
  readonly log: string;
}

function pickNewerState(
  one: NamedState | undefined,
  log: string,
  other: RestorableState | undefined,
): NamedState | undefined {
  return other !== undefined && other.through > (one?.through ?? 0n) ? { log, ...other } : one;
}

async function findStateWithoutLog(path: string): Promise<RestorableState | undefined> {
  const server = MISSING_LOG_CASES.find(({ file }) => existsSync(join(path, file)));
  return await server?.findRestorable?.(createServerFiles(join(path, dirname(server.file))));
}

/** Returns undefined if the log is damaged or has no entries. */
function toCandidate(log: NamedLog, { logs, newest }: DiffSummary, at: number): Candidate | undefined {
  const { isDamaged, last, lastTerm, committedThrough } = requirePresent(logs[at], 'the summary of a log');
  if (isDamaged || last === null || lastTerm === null) return undefined;
  const position = { index: BigInt(last), term: BigInt(lastTerm) };
  return { log, last: position, committed: BigInt(committedThrough), isNewest: newest.includes(log.name) };
}

/** Runs the checks of `raft log verify` and returns only the verdict. */
export async function verifyNamedLog(
  { location, writer }: NamedLog,
  onProgress: OnProgress = () => {},
): Promise<VerifySummary> {
  const reports = createLogSource(location).verify({ writer, onProgress });
  for (;;) {
    const { done, value } = await reports.next();
    if (done === true) return value;
  }
}

function isBetter(one: Candidate, other: Candidate, { discardsUncommitted }: QuorumLossRecovery): boolean {
  if (discardsUncommitted && one.committed !== other.committed) return one.committed > other.committed;
  return one.isNewest === other.isNewest ? isNewerPosition(one.last, other.last) : one.isNewest;
}

/** Defers to `raft recover plan` for native logs, because it also compares the nodes' votes and snapshots. */
function createNativeRecovery(logs: readonly NamedLog[]): QuorumLossRecovery | undefined {
  if (logs.some(({ location }) => getDataDirectory(location) === undefined)) return undefined;
  const names = logs.map(({ name }) => quoteShellArg(name)).join(' ');
  return { discardsUncommitted: false, suggestCommand: () => `raft recover plan ${names}` };
}
