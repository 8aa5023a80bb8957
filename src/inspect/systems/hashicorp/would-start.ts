import { tryDecodeUtf8 } from '../../../lib/bytes.ts';
import { quoteShellArg } from '../../../lib/text/shell-word.ts';
import type { Reading } from '../../../logfmt/window.ts';
import { type CheckedLog, type Conclusion, factIn, type ServerFiles } from '../log-format.ts';
import { replaceLines, type ServerNames } from './advice.ts';
import type { SavedState } from './saved-state.ts';
import { readSnapshots } from './snapshots.ts';
import type { Program } from './value-words.ts';
import { readVaultState, STATE_FILE } from './vault/state.ts';

/** What is particular to the kind of log. */
export interface Store {
  /** `raft`, from the directory of the log. */
  readonly raftDirectory: string;
  /** What happens if a server starts on a damaged log. */
  readonly onDamage: string;
  /** Why the server would not start, from other files of the log. */
  readonly failure?: string | undefined;
  /** Reads the index of the last entry again. Only for a log that accepts no entry after a gap. */
  readonly readLast?: () => Promise<bigint | undefined>;
}

/** `raft` with the log in it, or `raft/wal`, at the end of a path. */
const RAFT_DIRECTORY = /(^|\/)raft(\/wal)?\/?$/;

/** Whether a server of Consul, Nomad or Vault would start on its files, and what its operators do if not. */
export async function conclude(log: CheckedLog, files: ServerFiles, store: Store): Promise<Conclusion> {
  if (!log.isWhole && log.ok) return { states: new Map(), advice: [] };
  const { raftDirectory } = store;
  const around = await files.list(`${raftDirectory}/..`);
  const program = programIn(log) ?? programAround(around, await files.list(raftDirectory));
  const state =
    program === 'Vault'
      ? await readVaultState(`${raftDirectory}/..`, files)
      : await readSnapshots(raftDirectory, files);
  const isCopy = !around.includes('serf') && !around.includes('node-id');
  const onStart = log.isWhole
    ? (store.failure ??
      withoutState(log, files, { state, program }) ??
      failureOf(log, state, isCopy) ??
      (await shortLog(log, state, store)))
    : undefined;
  const onDamage = log.first === undefined ? 'would not start, because its log is damaged' : store.onDamage;
  const failure = onStart ?? (log.ok ? undefined : onDamage);
  if (failure === undefined) {
    const [whole, damaged] = [true, false].map((ok) =>
      [...state.reports].filter(([, each]) => each.ok === ok),
    );
    const instead = state.index === undefined ? 'from its log' : 'with the one before';
    const notes = (damaged ?? []).map(
      ([path, { problems }]) =>
        `${path.replace(raftDirectory, 'raft')} is damaged: ${problems.join(', ')}. The server starts ${instead}.`,
    );
    return { states: new Map(whole), advice: [...notes, ...missingPart(log, state, program)] };
  }
  const names = { ...(await namesOf(log, files, { state, store, program })), filesThere: around };
  const advice =
    program === undefined
      ? ['Remove it from its cluster, move its raft directory away, and start it again as a new server.']
      : replaceLines(program, names);
  return { states: state.reports, failure: `${program ?? 'The server'} ${failure}.`, advice };
}

/** Why the server would not start, although its log is whole. */
function failureOf(
  { first }: CheckedLog,
  { reports, index, isRefused }: SavedState,
  isCopy: boolean,
): string | undefined {
  if (isRefused) return 'would not start, because its state is damaged';
  if (first === undefined || first.index <= (index ?? 0n) + 1n || (reports.size === 0 && isCopy))
    return undefined;
  const state = index === undefined ? 'it has no snapshot' : `its state ends with entry ${index}`;
  return `would not start: ${state}, but its log begins with entry ${first.index}`;
}

/**
 * A server continues after its state, unless a leader sends what is missing. `raft.db` may have a gap there, but `raft/wal` refuses the next entry: "non-monotonic log
 * entries".
 */
async function shortLog(
  { last }: CheckedLog,
  { index }: SavedState,
  { readLast }: Store,
): Promise<string | undefined> {
  const isShort = (end: bigint | undefined) => end !== undefined && index !== undefined && end < index;
  // A running server may have written to both since the log was read.
  if (readLast === undefined || !isShort(last?.index)) return undefined;
  const end = await readLast();
  if (!isShort(end)) return undefined;
  return `may stay sealed or without a leader: its log ends with entry ${end}, but its state has entry ${index}`;
}

/** Vault without the state in `vault.db` starts, but as a new server, and makes an empty file. */
function withoutState(
  { last }: CheckedLog,
  { directory }: ServerFiles,
  found: { readonly state: SavedState; readonly program: Program | undefined },
): string | undefined {
  if (found.program !== 'Vault' || last === undefined || !RAFT_DIRECTORY.test(directory)) return undefined;
  const hasState = [...found.state.reports.values()].some(
    ({ ok, facts }) => !ok || factIn(facts, 'keys') !== '0',
  );
  if (hasState) return undefined;
  return `also needs ${STATE_FILE}, which is missing or empty here. If this is only a copy of the log, copy that file too. Without it, Vault would run, but stay sealed and uninitialized`;
}

/** What has to be there too, if only a part of the files was copied. */
function missingPart(
  { first }: CheckedLog,
  { reports }: SavedState,
  program: Program | undefined,
): readonly string[] {
  if (reports.size > 0) return [];
  if (program === 'Vault')
    return [
      `Vault also needs ${STATE_FILE}, which is not beside this log. Without it, it would not start as a member.`,
    ];
  if (first === undefined || first.index === 1n) return [];
  const name = program ?? 'its server';
  return [
    `The log begins with entry ${first.index}. To start, ${name} also needs raft/snapshots, which is not here.`,
  ];
}

function programIn({ facts }: CheckedLog): Program | undefined {
  const written = factIn(facts, 'program');
  return written === 'Consul' || written === 'Nomad' || written === 'Vault' ? written : undefined;
}

/** By the names in the data directory and in `raft`, if no entry can be read. */
function programAround(around: readonly string[], raft: readonly string[]): Program | undefined {
  if (around.includes(STATE_FILE)) return 'Vault';
  if (!around.includes('serf')) return undefined;
  return raft.includes('version') ? 'Nomad' : 'Consul';
}

async function namesOf(
  { ok, facts, last }: CheckedLog,
  files: ServerFiles,
  found: { readonly state: SavedState; readonly store: Store; readonly program: Program | undefined },
): Promise<Omit<ServerNames, 'filesThere'>> {
  const { state, store, program } = found;
  const id = (await files.read(`${store.raftDirectory}/../node-id`, readText))?.trim();
  // A log that is damaged or too short may lack others that joined. Vault has them in its state, too.
  const hasAll = ok && (last?.index ?? 0n) >= (state.index ?? 0n);
  const inState = hasAll || (program === 'Vault' && state.path !== undefined) ? state.servers : undefined;
  const servers = ((hasAll ? factIn(facts, 'servers') : undefined) ?? inState)?.split(', ') ?? [];
  return {
    id,
    isAlone: servers.length === 1 && (id === undefined || servers[0]?.startsWith(`${id} at `) === true),
    dataDirectory: dataDirectoryAround(files),
    ownState: state.path,
  };
}

/** Quoted for a shell; undefined if the files are not in `raft`. */
export function dataDirectoryAround({ directory }: ServerFiles): string | undefined {
  return RAFT_DIRECTORY.test(directory)
    ? quoteShellArg(directory.replace(RAFT_DIRECTORY, '') || '.')
    : undefined;
}

function* readText(fileBytes: number): Reading<string | undefined> {
  return tryDecodeUtf8(yield { position: 0, length: fileBytes });
}
