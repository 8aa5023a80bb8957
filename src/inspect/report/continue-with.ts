import { existsSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { requirePresent } from '../../lib/assert.ts';
import { quoteShellArg } from '../../lib/text/shell-word.ts';
import type { Position } from '../../logfmt/frame.ts';
import { serverFiles } from '../source/foreign/server-files.ts';
import { dataDirectoryOf } from '../source/locate.ts';
import type { NamedLog } from '../source/log-cursor.ts';
import type { Verdict } from '../source/log-source.ts';
import type { OnProgress } from '../source/progress.ts';
import { sourceOf } from '../source/source-of.ts';
import { WITHOUT_LOG } from '../systems/formats.ts';
import type { Continuation, RestorableState } from '../systems/log-format.ts';
import type { DiffSummary } from './diff.ts';
import { isNewer } from './diff-verdict.ts';

/** How a cluster goes on if most of its members are lost. */
export interface ContinueWith {
  /** The log that has the most of what was acknowledged. */
  readonly log: string;
  /** Of several lines, if it restores a state. */
  readonly command: string;
  /** The state beside the log is restored, because no whole server has as much. */
  readonly isRestore?: true;
}

export interface Remaining {
  /** Undefined if the logs do not show it, or if no server would start as it is and no state is whole. */
  readonly best: ContinueWith | undefined;
  /** Servers that are damaged, such as in the state beside their logs. */
  readonly unfit: readonly string[];
}

interface Candidate {
  readonly log: NamedLog;
  readonly last: Position;
  readonly committed: bigint;
  readonly isNewest: boolean;
}

/**
 * The best server that is whole, or a state that is newer. Of other systems, all files of each server are checked with
 * `verify`, because their logs do not show whether the state beside them is damaged. `withoutLog` are the data directories of
 * servers whose logs are gone.
 */
export async function continueWith(
  logs: readonly NamedLog[],
  summary: DiffSummary,
  verify: (log: NamedLog) => Promise<Verdict> = verdictOn,
  withoutLog: readonly string[] = [],
): Promise<Remaining> {
  const format = logs[0]?.location.segments[0].format;
  const continuation = format?.continuation ?? ownContinuation(logs);
  if (continuation === undefined || summary.newest.length === 0) return { best: undefined, unfit: [] };
  const unfit: string[] = [...withoutLog];
  let state: NamedState | undefined;
  for (const path of withoutLog) state = newerState(state, path, await stateWithoutLog(path));
  let best: Candidate | undefined;
  for (const [at, log] of logs.entries()) {
    const verdict = format === undefined ? undefined : await verify(log);
    state = newerState(state, log.name, verdict?.restorable);
    const candidate = verdict?.ok === false ? undefined : candidateIn(log, summary, at);
    if (candidate === undefined) {
      if (format !== undefined) unfit.push(log.name);
    } else if (best === undefined || isBetter(candidate, best, continuation)) best = candidate;
  }
  if (state !== undefined && state.through > (best?.committed ?? 0n))
    return { best: { log: state.log, command: state.commands.join('\n'), isRestore: true }, unfit };
  const command = best && continuation.command(best.log.location.segments[0].path);
  return { best: best && command ? { log: best.log.name, command } : undefined, unfit };
}

interface NamedState extends RestorableState {
  readonly log: string;
}

function newerState(
  one: NamedState | undefined,
  log: string,
  other: RestorableState | undefined,
): NamedState | undefined {
  return other !== undefined && other.through > (one?.through ?? 0n) ? { log, ...other } : one;
}

async function stateWithoutLog(path: string): Promise<RestorableState | undefined> {
  const server = WITHOUT_LOG.find(({ file }) => existsSync(join(path, file)));
  return await server?.restorable?.(serverFiles(join(path, dirname(server.file))));
}

/** Undefined if its log is damaged or has no entries. */
function candidateIn(log: NamedLog, { logs, newest }: DiffSummary, at: number): Candidate | undefined {
  const { isDamaged, last, lastTerm, committedThrough } = requirePresent(logs[at], 'the summary of a log');
  if (isDamaged || last === null || lastTerm === null) return undefined;
  const position = { index: BigInt(last), term: BigInt(lastTerm) };
  return { log, last: position, committed: BigInt(committedThrough), isNewest: newest.includes(log.name) };
}

/** What `raft log verify` finds. */
export async function verdictOn(
  { location, writer }: NamedLog,
  onProgress: OnProgress = () => {},
): Promise<Verdict> {
  const reports = sourceOf(location).verify({ writer, onProgress });
  for (;;) {
    const { done, value } = await reports.next();
    if (done === true) return value;
  }
}

function isBetter(one: Candidate, other: Candidate, { discardsUncommitted }: Continuation): boolean {
  if (discardsUncommitted && one.committed !== other.committed) return one.committed > other.committed;
  return one.isNewest === other.isNewest ? isNewer(one.last, other.last) : one.isNewest;
}

/** Our own nodes have more than their logs to compare: what they have promised, and snapshots. */
function ownContinuation(logs: readonly NamedLog[]): Continuation | undefined {
  if (logs.some(({ location }) => dataDirectoryOf(location) === undefined)) return undefined;
  const names = logs.map(({ name }) => quoteShellArg(name)).join(' ');
  return { discardsUncommitted: false, command: () => `raft recover plan ${names}` };
}
