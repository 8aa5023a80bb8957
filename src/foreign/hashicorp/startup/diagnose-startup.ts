// Predicts whether a Consul, Nomad or Vault server would start on its files. Its "state" is what it loads before it
// replays the log: the newest snapshot, or `vault.db`.

import type { CheckedLog, ServerFiles, StartupDiagnosis } from '../../../inspect/model/log-format.ts';
import type { LogMetadata, Peer, Program } from '../../../inspect/model/metadata.ts';
import { mayBeBoltFile } from '../../containers/bbolt-scan.ts';
import { checkSnapshots, type StartupState } from '../snapshots.ts';
import { readVaultState, VAULT_DATABASE_FILE } from '../vault/database.ts';
import { findQuotedDataDirectory, inferConsulOrNomad, type ServerDetails, suggestServerReplacement } from './advice.ts';
import { checkMemberFiles, readNodeId } from './member-files.ts';
import { COMMANDS_BY_PROGRAM } from './operator-commands.ts';
import { checkPendingEntries } from './pending-entries.ts';

/** What the diagnosis needs to know about the log store, which is raft-boltdb or raft-wal. */
export interface LogStoreDetails {
  /** The path of the server's directory `raft`, relative to the log directory. */
  readonly raftDirectory: string;
  readonly isWal?: boolean;
  /** The effect of a damaged log, as the text after the program's name, such as `may not start on this log`. */
  readonly damageConsequence: string;
  /** Why the server would not start, according to the store's other files. */
  readonly failure?: string | undefined;
  /** Rereads the index of the last entry. Defined only for raft-wal, which refuses to append an entry after a gap. */
  readonly readLastIndex?: () => Promise<bigint | undefined>;
}

const OPENBAO_NOTE = 'This log has OpenBao transactions. Below, read OpenBao for Vault, and run bao in place of vault.';

const OTHER_FORMAT_NOTE =
  'No page of raft.db looks like bbolt, so it may be intact, and in another format. Check which log store its program uses.';

export async function diagnoseHashicorpStartup(
  log: CheckedLog,
  files: ServerFiles,
  store: LogStoreDetails,
): Promise<StartupDiagnosis> {
  // Predict nothing if only one of the log's files was checked and that file is intact.
  if (!log.hasAllFiles && log.ok) return { stateReports: new Map(), advice: [] };
  const { raftDirectory } = store;
  const existingFileNames = await files.list(`${raftDirectory}/..`);
  const program = log.metadata.program ?? (await inferProgramFromFiles(existingFileNames, raftDirectory, files));
  // Consul, Nomad and Vault always use bbolt, but other programs give this name to other stores, such as raft-fastlog.
  if (program === undefined && !log.ok && !store.isWal && (await files.read('raft.db', mayBeBoltFile)) === false)
    return { stateReports: new Map(), advice: [OTHER_FORMAT_NOTE] };
  const state =
    program === 'Vault'
      ? await readVaultState(`${raftDirectory}/..`, files)
      : await checkSnapshots(raftDirectory, files);
  const pending = await checkPendingEntries(log, program, state.index);
  const servers = pending.servers ?? state.servers ?? log.metadata.servers ?? [];
  const isLogUsable = log.ok || (program !== undefined && isDamageCovered(log, state));
  const isListReliable = isLogUsable || (program === 'Vault' && state.path !== undefined);
  const server: ServerDetails = {
    ...identifyServer(await readNodeId(raftDirectory, files), servers, program, isListReliable),
    dataDirectory: findQuotedDataDirectory(files.directory),
    existingFileNames,
    isWal: store.isWal === true,
    lacksLockFile: await lacksLockFile(program, files, store),
    state,
    lastIndex: log.last?.index,
  };
  const name = pending.isOpenBao ? 'OpenBao' : (program ?? 'The server');
  const metadata: LogMetadata = {
    ...(servers.length > 0 && log.metadata.servers === undefined && { servers }),
    ...(pending.isOpenBao && { fork: 'OpenBao' }),
  };
  const addNote = (advice: readonly string[]) =>
    pending.isOpenBao && advice.length > 0 ? [OPENBAO_NOTE, ...advice] : advice;
  const failureBesidesDamage = log.hasAllFiles
    ? (store.failure ??
      (program === 'Vault' ? findMissingVaultState(log, files, state) : undefined) ??
      findStateFailure(log, state, existingFileNames) ??
      (await findLogBehindState(log, state, store)))
    : undefined;
  const failure = failureBesidesDamage ?? (isLogUsable ? pending.failure : describeDamage(log, store));
  if (failure !== undefined) {
    const advice =
      program === undefined
        ? ['Remove it from its cluster, move its raft directory away, and start it again as a new server.']
        : [
            ...suggestBackupBeforeStop(program, log, state),
            ...(pending.failure === undefined && store.failure === undefined ? suggestReplay(program, log, state) : []),
            ...suggestServerReplacement(program, server),
          ];
    return { stateReports: state.reports, metadata, failure: `${name} ${failure}.`, advice: addNote(advice) };
  }
  const stateReports = new Map([...state.reports].filter(([, { ok }]) => ok));
  const missingFiles = describeMissingFiles(log, state, program);
  const warnings = [
    ...describeSkippedSnapshots(state, raftDirectory),
    ...describeShortLog(log, state, program),
    ...missingFiles,
  ];
  if (program === undefined || missingFiles.length > 0) return { stateReports, metadata, advice: addNote(warnings) };
  const member = await checkMemberFiles({ program, server, log, files, raftDirectory });
  const backupAdvice = log.ok ? [] : suggestBackupAfterStart(program);
  const diagnosis = { stateReports, metadata, advice: addNote([...warnings, ...member.advice, ...backupAdvice]) };
  const isDataUsable = !log.metadata.removed;
  if (member.failure !== undefined) return { ...diagnosis, failure: `${name} ${member.failure}.`, isDataUsable };
  if (!log.ok) return { ...diagnosis, failure: `${name} ${describeCoveredDamage(state)}.` };
  const notChecked = [
    ...['its configuration', 'certificates', 'file permissions', 'the network'],
    program === 'Vault' ? 'the encrypted keyring and values' : 'the values inside commands',
    ...(server.id === undefined && program !== 'Vault' ? ['its ID (node-id is not here)'] : []),
    ...(pending.isOpenBao ? ['what OpenBao requires beyond Vault'] : []),
    ...pending.notChecked,
  ];
  const condition = describeStartCondition(program, server.id, member.peers ?? server.servers);
  return { ...diagnosis, verdict: `${name} would start${condition}.`, notChecked };
}

async function lacksLockFile(
  program: Program | undefined,
  files: ServerFiles,
  store: LogStoreDetails,
): Promise<boolean> {
  if (program === 'Vault') return !(await files.list(`${store.raftDirectory}/..`)).includes(VAULT_DATABASE_FILE);
  return store.isWal === true && !(await files.list('.')).includes('wal-meta.db');
}

/** Consul and Nomad keep their state in memory, so a running server does not need the snapshot that it has lost. */
function suggestBackupBeforeStop(program: Program, { first }: CheckedLog, state: StartupState): readonly string[] {
  const isSnapshotMissing = (first?.index ?? 0n) > (state.index ?? 0n) + 1n;
  if (program === 'Vault' || (!isSnapshotMissing && [...state.reports.values()].every(({ ok }) => ok))) return [];
  return [
    `If ${program} is still running here, do not stop it: its data is in memory. Save a backup now, then verify again:`,
    `  ${COMMANDS_BY_PROGRAM[program].snapshotCommand} save backup-$(date +%s).snap`,
  ];
}

/** A server that has never compacted its log does not need a snapshot. */
function suggestReplay(program: Program, log: CheckedLog, { preventsStart, reports }: StartupState): readonly string[] {
  const { ok, hasAllFiles, first, last, metadata } = log;
  const isComplete = ok && hasAllFiles && BigInt(metadata.deletedBefore ?? first?.index ?? 0n) === 1n;
  const coversSnapshots = [...reports.values()].every((each) => (each.metadata.index ?? 0n) <= (last?.index ?? 0n));
  if (program === 'Vault' || !preventsStart || !isComplete || !coversSnapshots) return [];
  return [
    `Its log is complete from entry 1, so first stop ${program} and move raft/snapshots aside: it then replays the log, loses no writes, and needs none of the steps below.`,
  ];
}

/** Vault is left out: while it runs, `vault.db` often passes the end of a log that was read just before. */
function describeShortLog({ last }: CheckedLog, { index = 0n }: StartupState, program?: Program): readonly string[] {
  if (program === 'Vault' || last === undefined || last.index >= index) return [];
  return [
    `The log ends at entry ${last.index}, but the snapshot ends at entry ${index}. If the log is an old copy, writes after entry ${index} may be missing, unless other servers have them.`,
  ];
}

/** Whether a starting server reads no damaged entry. It reads those after its state, and always the last one. */
function isDamageCovered({ metadata, last }: CheckedLog, { index: stateIndex = 0n }: StartupState): boolean {
  const index = metadata.lastDamagedEntry;
  return index !== undefined && index <= stateIndex && index < (last?.index ?? 0n);
}

function describeCoveredDamage({ index }: StartupState): string {
  return `would start, because its state up to entry ${index} covers the damage. But as leader, it could not send a damaged entry, so a server that needs one would not catch up`;
}

function suggestBackupAfterStart(program: Program): readonly string[] {
  return [
    'No data is lost. The damage goes away when the server compacts its log past it. Start it, and save a backup:',
    `  ${COMMANDS_BY_PROGRAM[program].snapshotCommand} save backup-$(date +%s).snap`,
  ];
}

function describeDamage({ first, metadata }: CheckedLog, store: LogStoreDetails): string {
  if (first === undefined) return 'would not start, because its log is damaged';
  if (metadata.freeList === undefined) return store.damageConsequence;
  return 'would panic when it opens or writes raft.db, because the list of free pages is damaged';
}

function describeStartCondition(program: Program, id: string | undefined, servers: readonly Peer[] = []): string {
  const quorum = servers.length === 1 ? [] : ['a majority of its cluster is running'];
  if (program !== 'Vault') return [' and serve', ...quorum].join(' once ');
  // Under an ID that is not a member, Vault unseals, but stays on standby.
  const memberIds = servers.map((peer) => peer.id).join(' or ') || 'its ID in the cluster';
  const idCondition = id === undefined ? [`node_id in its configuration is ${memberIds}`] : [];
  return `, and serve if ${['unsealing succeeds', ...quorum, ...idCondition].join(' and ')}`;
}

function describeSkippedSnapshots({ reports, index }: StartupState, raftDirectory: string): readonly string[] {
  const fallbackText = index === undefined ? 'from its log' : 'from an older snapshot';
  return [...reports]
    .filter(([, { ok }]) => !ok)
    .map(
      ([path, { problems }]) =>
        `${path.replace(raftDirectory, 'raft')} is damaged: ${problems.join(', ')}. The server starts ${fallbackText}.`,
    );
}

/** Returns why a server with an intact log would not start: its state is damaged, or ends before the log starts. */
function findStateFailure(
  { first, metadata }: CheckedLog,
  { reports, index: stateIndex, preventsStart }: StartupState,
  existingFileNames: readonly string[],
): string | undefined {
  if (preventsStart) return 'would not start, because its state is damaged';
  // A real data directory contains `serf` or `node-id`. Without them, the log was probably copied on its own.
  const isOutsideDataDirectory = !existingFileNames.includes('serf') && !existingFileNames.includes('node-id');
  // raft-wal keeps deleted entries in its first file.
  const firstIndex = BigInt(metadata.deletedBefore ?? first?.index ?? 0n);
  if (firstIndex <= (stateIndex ?? 0n) + 1n || (reports.size === 0 && isOutsideDataDirectory)) return undefined;
  const stateText = stateIndex === undefined ? 'it has no snapshot' : `its state is at entry ${stateIndex}`;
  return `would not start: ${stateText}, but its log starts at entry ${firstIndex}`;
}

/**
 * Detects a log that ends before the state. Unless a leader sends the missing entries, the next entry leaves a gap,
 * which `raft.db` allows but `raft/wal` rejects with "non-monotonic log entries".
 */
async function findLogBehindState(
  { last: lastEntry }: CheckedLog,
  { index: stateIndex }: StartupState,
  { readLastIndex }: LogStoreDetails,
): Promise<string | undefined> {
  const isBehindState = (logEndIndex: bigint | undefined) =>
    logEndIndex !== undefined && stateIndex !== undefined && logEndIndex < stateIndex;
  if (readLastIndex === undefined || !isBehindState(lastEntry?.index)) return undefined;
  // Reread the log, because a running server may have written to both the log and the state in the meantime.
  const lastIndex = await readLastIndex();
  if (!isBehindState(lastIndex)) return undefined;
  return `may stay sealed or without a leader: its log ends at entry ${lastIndex}, but its database is at entry ${stateIndex}`;
}

/** Reports a missing or empty `vault.db`. Without that file, Vault starts as a new server and creates an empty one. */
function findMissingVaultState(
  { last }: CheckedLog,
  { directory }: ServerFiles,
  { reports }: StartupState,
): string | undefined {
  if (last === undefined || findQuotedDataDirectory(directory) === undefined) return undefined;
  // A `vault.db` counts as present if it is damaged or has keys.
  const hasState = [...reports.values()].some(({ ok, metadata }) => !ok || metadata.keys !== 0);
  if (hasState) return undefined;
  return `also needs ${VAULT_DATABASE_FILE}, which is missing or empty here. If this is only a copy of the log, copy that file too. Without it, Vault would run, but stay sealed and uninitialized`;
}

/** Describes the files that the server also needs, in case only some of its files were copied. */
function describeMissingFiles(
  { first }: CheckedLog,
  { reports }: StartupState,
  program: Program | undefined,
): readonly string[] {
  if (reports.size > 0) return [];
  if (program === 'Vault')
    return [
      `Vault also needs ${VAULT_DATABASE_FILE}, which is not next to this log. Without that file, Vault would not start as a member.`,
    ];
  if (first === undefined || first.index === 1n) return [];
  const name = program ?? 'its server';
  return [`The log starts at entry ${first.index}. To start, ${name} also needs raft/snapshots, which is not here.`];
}

/** Infers the program from the names in the data directory and in `raft`, for a log whose entries do not show it. */
async function inferProgramFromFiles(
  dataFileNames: readonly string[],
  raftDirectory: string,
  files: ServerFiles,
): Promise<Program | undefined> {
  if (dataFileNames.includes(VAULT_DATABASE_FILE)) return 'Vault';
  if (!dataFileNames.includes('serf')) return undefined;
  return inferConsulOrNomad(raftDirectory, files);
}

/** `isListReliable` is false if servers may have joined in entries that are damaged. */
function identifyServer(
  nodeId: string | undefined,
  servers: readonly Peer[],
  program: Program | undefined,
  isListReliable: boolean,
): Pick<ServerDetails, 'id' | 'servers' | 'isOnlyServer' | 'listsOnlyItself'> {
  const isListed = servers.some(({ id }) => id === nodeId);
  // Vault ignores the file `node-id` if its configuration has an ID.
  const id = program === 'Vault' && !isListed ? undefined : nodeId;
  const listsOnlyItself = servers.length === 1 && (id === undefined || isListed);
  return { id, servers, listsOnlyItself, isOnlyServer: isListReliable && listsOnlyItself };
}
