// Builds the recovery instructions for a damaged Consul, Nomad or Vault server, using each program's own commands.

import { findUnusedName, formatRefuseRepeat, type ServerFiles } from '../../../inspect/model/log-format.ts';
import type { Peer, Program, StateMetadata } from '../../../inspect/model/metadata.ts';
import { quoteShellArg, requireVariable } from '../../../lib/text/quote.ts';
import type { StartupState } from '../snapshots.ts';
import { COMMANDS_BY_PROGRAM, suggestRestore } from './operator-commands.ts';

const UNKNOWN_DATA_DIRECTORY = requireVariable('DATA_DIR', 'the directory that contains raft');
const UNKNOWN_ID = requireVariable('NODE_ID', 'the node ID of that server');
const UNKNOWN_BACKUP = requireVariable('BACKUP', 'the backup file');

/** Matches a path that ends in `raft` or `raft/wal`. */
const RAFT_DIRECTORY_PATTERN = /(^|\/)raft(\/wal)?\/?$/;

/** What a server's files show about it. */
export interface ServerDetails {
  readonly id?: string | undefined;
  /** The servers of its cluster, as far as they are known. */
  readonly servers?: readonly Peer[];
  /** Whether it is certainly the only server of its cluster. */
  readonly isOnlyServer?: boolean;
  /** Whether its files list no other server. Others may have joined in entries that are damaged. */
  readonly listsOnlyItself?: boolean;
  /** The data directory, quoted for a shell; undefined if the log is a copy outside of one. */
  readonly dataDirectory: string | undefined;
  /** The names of the files and folders in the data directory. */
  readonly existingFileNames: readonly string[];
  /** Whether its log is in `raft/wal`, and not in `raft/raft.db`. */
  readonly isWal?: boolean;
  /** Whether the bbolt file that it locks while it runs is missing. */
  readonly lacksLockFile?: boolean;
  /** Its `vault.db` or newest snapshot. */
  readonly state?: Pick<StartupState, 'path' | 'index' | 'timeMs'>;
  /** The index of the last readable entry of its log. */
  readonly lastIndex?: bigint | undefined;
}

/** Returns instructions for rebuilding a server: from the other servers, from its own state, or from a backup. */
export function suggestServerReplacement(program: Program, server: ServerDetails): readonly string[] {
  const { statePaths, removePeer, joinSteps, restoreNewCluster } = COMMANDS_BY_PROGRAM[program];
  const { id, isOnlyServer, listsOnlyItself, state } = server;
  const { asideDirectory, command: moveAside } = suggestMoveAside(program, statePaths, server);
  // The restore reads a copy that exists only if the move succeeded, so it cannot overwrite a server that still runs.
  const backup = `${asideDirectory}/backup.snap`;
  const suggestBackupRecovery = (condition: string) => [
    `${condition} start a new cluster from the last backup. All later writes are lost. With ${program} stopped:`,
    ...indent([
      `test -s ${UNKNOWN_BACKUP} && ${moveAside} && cp "$BACKUP" ${backup}`,
      `# Start ${program}.`,
      ...restoreNewCluster(backup),
    ]),
  ];
  const suggestOwnRecovery = (condition: string) =>
    state?.path === undefined
      ? suggestBackupRecovery(condition)
      : suggestLocalStateRecovery(program, server, condition);
  if (isOnlyServer) return suggestOwnRecovery('It is the only server, so');
  const clusterSteps = [
    'If the other servers have a quorum, they have all the data. Replace this server. On one of the others:',
    `  ${removePeer(id === undefined ? UNKNOWN_ID : quoteShellArg(id))}`,
    "Continue only if that worked, or if this cluster's leader has already removed this server. A cluster's only server would restart empty.",
    `Then on this server, with ${program} stopped:`,
    ...indent([moveAside, `# Start ${program}.`, ...joinSteps]),
    `If quorum is permanently lost, but one of them is intact, recover from that one. Writes that it lacks are lost. On it, with ${program} stopped (change the paths if its data directory differs):`,
    ...indent([
      ...suggestSurvivorRecovery(program, server),
      `# Start ${program}${program === 'Vault' ? ' and unseal it' : ''}. Then replace the others as above.`,
    ]),
  ];
  return [
    ...(listsOnlyItself
      ? [...suggestOwnRecovery('Its files list no other server. Unless one joined later,'), ...clusterSteps]
      : [...clusterSteps, ...suggestOwnRecovery('If none is intact, or this is the only one,')]),
    ...(state?.path === undefined ? [] : suggestBackupRecovery('If only a backup is left,')),
  ];
}

/** Returns one command for each server that may be the survivor. Each does nothing on any other server. */
function suggestSurvivorRecovery(program: Program, server: ServerDetails): readonly string[] {
  const { id: ownId, servers = [], dataDirectory: directory = UNKNOWN_DATA_DIRECTORY } = server;
  const others = servers.filter(({ id }) => id !== ownId);
  if (others.length === 0) return [suggestPeersFile(program, server, {})];
  // Vault usually has its ID only in its configuration.
  const testId = (id: string) =>
    program === 'Vault' ? `test ${UNKNOWN_ID} = ${id}` : `grep -qx ${id} ${directory}/node-id`;
  return others.map((peer) => `${testId(quoteShellArg(peer.id))} && ${suggestPeersFile(program, server, peer)}`);
}

/** Returns the steps that restart a server as a cluster of one, from its snapshot or `vault.db`. */
export function suggestLocalStateRecovery(
  program: Program,
  server: ServerDetails,
  condition: string,
): readonly string[] {
  const { startFromStateSteps, restoreNewCluster } = COMMANDS_BY_PROGRAM[program];
  const { id, isOnlyServer, servers, state, dataDirectory: directory = UNKNOWN_DATA_DIRECTORY } = server;
  const { asideDirectory, command: moveAside } = suggestMoveAside(program, ['raft'], server);
  const suffix = `${describeLostWrites(server)} With ${program} stopped:`;
  // Vault can start directly from `vault.db`. Consul and Nomad need the snapshot packed as a backup.
  if (startFromStateSteps !== undefined) {
    // `vault.db` lists the other servers too. Without `peers.json`, this server would wait for them.
    const lacksRaftDirectory =
      server.existingFileNames.includes('vault.db') && !server.existingFileNames.includes('raft');
    const peersFileCommands = [
      `peers=${formatPeersArgument(servers?.find((peer) => peer.id === id) ?? {})}`,
      lacksRaftDirectory ? suggestStoppedTest(program, server) : moveAside,
      `mkdir ${directory}/raft && chown --reference=${directory} ${directory}/raft`,
      `echo "$peers" > ${directory}/raft/peers.json`,
    ];
    return [
      `${condition} recover from vault.db, unless a backup is newer. ${suffix}`,
      ...indent([isOnlyServer ? moveAside : peersFileCommands.join(' && '), ...startFromStateSteps]),
    ];
  }
  const snapshotDirectory = `${asideDirectory}/${state?.path}`;
  const files = 'meta.json state.bin';
  return [
    `${condition} start a new cluster from its last snapshot, or from a backup if that is newer. ${suffix}`,
    ...indent([
      `${moveAside} &&`,
      // Without -b1, tar pads the archive with zeros, which Consul and Nomad reject.
      `(cd ${snapshotDirectory} && sha256sum ${files} > SHA256SUMS && tar -b1 -cf - ${files} SHA256SUMS | gzip > state.snap)`,
      `# Start ${program}${isOnlyServer ? '' : ' with bootstrap_expect = 1'}, and wait until it is leader.`,
      ...restoreNewCluster(`${snapshotDirectory}/state.snap`),
    ]),
  ];
}

function describeLostWrites({ state, lastIndex = 0n }: ServerDetails): string {
  const { index = 0n, timeMs } = state ?? {};
  const time = timeMs === undefined ? '' : ` (${new Date(timeMs).toJSON()})`;
  const entries = lastIndex > index ? `, including its log from entry ${index + 1n} to ${lastIndex}` : '';
  return `Any writes after entry ${index}${time} are lost${entries}.`;
}

/**
 * Returns the command that makes a server the only member. On its next start, the server applies its entire log, saves
 * the result, empties the log, and takes its members from `peers.json`. The command therefore keeps a copy first.
 */
export function suggestPeersFile(
  program: Program | undefined,
  server: ServerDetails,
  peer: Partial<Peer>,
  separator = ' ',
): string {
  const { dataDirectory: directory = UNKNOWN_DATA_DIRECTORY, existingFileNames } = server;
  const statePaths = program === undefined ? ['raft'] : COMMANDS_BY_PROGRAM[program].statePaths;
  const copy = `${directory}/${findUnusedName('before-recovery', existingFileNames)}`;
  return [
    // This comes first, so that a variable that is not set stops the command before it creates anything.
    `peers=${formatPeersArgument(peer)}`,
    formatRefuseRepeat(copy),
    // Without this guard, the next restart of a running server would split a healthy cluster.
    suggestStoppedTest(program, { ...server, lacksLockFile: false }),
    `mkdir ${copy}`,
    `cp -a ${statePaths.map((path) => `${directory}/${path}`).join(' ')} ${copy}/`,
    `echo "$peers" > ${directory}/raft/peers.json`,
    `chown --reference=${directory}/raft ${directory}/raft/peers.json`,
  ].join(` &&${separator}`);
}

/** Returns a command that fails while the server runs. */
function suggestStoppedTest(
  program: Program | undefined,
  { dataDirectory: directory = UNKNOWN_DATA_DIRECTORY, isWal, lacksLockFile }: ServerDetails,
): string {
  // A running server keeps its files open even after they are deleted.
  if (lacksLockFile) return `! ls -l /proc/[0-9]*/fd 2>/dev/null | grep -F "$(realpath ${directory})/raft/"`;
  const boltFile = program === 'Vault' ? 'vault.db' : isWal ? 'raft/wal/wal-meta.db' : 'raft/raft.db';
  // If flock were given the path, it would create a file that is missing, and succeed.
  return `flock --verbose -n 0 < ${directory}/${boltFile}`;
}

/** Returns the content of a `peers.json` with one server, as a shell argument. */
function formatPeersArgument({ id, address }: Partial<Peer>): string {
  const unknownAddress = requireVariable('RAFT_ADDRESS', 'its Raft HOST:PORT');
  if (id === undefined) return `'[{"id":"'${UNKNOWN_ID}'","address":"'${unknownAddress}'"}]'`;
  if (address === undefined) return `${quoteShellArg(`[{"id":"${id}","address":"`)}${unknownAddress}'"}]'`;
  return quoteShellArg(JSON.stringify([{ id, address }]));
}

/** Returns the command that moves a stopped server's files into a new subdirectory, and that subdirectory. */
export function suggestMoveAside(
  program: Program,
  paths: readonly string[],
  server: ServerDetails,
): { readonly asideDirectory: string; readonly command: string } {
  const { dataDirectory: directory = UNKNOWN_DATA_DIRECTORY, existingFileNames } = server;
  const isPresent = (name: string) => existingFileNames.includes(name);
  const pathArguments = (paths.some(isPresent) ? paths.filter(isPresent) : paths)
    .map((name) => `${directory}/${name}`)
    .join(' ');
  const asideDirectory = `${directory}/${findUnusedName('damaged', existingFileNames)}`;
  const move = `mkdir ${asideDirectory} && mv ${pathArguments} ${asideDirectory}/`;
  const checks = `${formatRefuseRepeat(asideDirectory)} && ${suggestStoppedTest(program, server)}`;
  return { asideDirectory, command: `${checks} && ${move}` };
}

function indent(lines: readonly string[]): readonly string[] {
  return lines.map((line) => `  ${line}`);
}

/** Returns the data directory, quoted for a shell, or undefined if the log is not inside `raft`. */
export function findQuotedDataDirectory(logDirectory: string): string | undefined {
  if (!RAFT_DIRECTORY_PATTERN.test(logDirectory)) return undefined;
  return quoteShellArg(logDirectory.replace(RAFT_DIRECTORY_PATTERN, '') || '.');
}

/** Only Nomad writes `raft/version`. Its old releases do not, but they too name Serf's file `snapshot`. */
export async function inferConsulOrNomad(raftDirectory: string, files: ServerFiles): Promise<'Consul' | 'Nomad'> {
  if ((await files.list(raftDirectory)).includes('version')) return 'Nomad';
  return (await files.list(`${raftDirectory}/../serf`)).includes('snapshot') ? 'Nomad' : 'Consul';
}

export function suggestBackupRestore(
  program: Program | undefined,
  quotedPath: string,
  { redacted }: StateMetadata = {},
): readonly string[] {
  if (redacted)
    return ['Do not restore it. It was saved with -redact and lacks the root keys, so no variable could be read.'];
  const programs = program === undefined ? (['Consul', 'Nomad', 'Vault'] as const) : [program];
  const forceHint = (each: Program) => (each === 'Vault' ? '   # with -force if the unseal keys differ' : '');
  return [
    'This saves the data of a running cluster, and then replaces it with the backup:',
    ...indent(programs.map((each) => suggestRestore(each, quotedPath) + forceHint(each))),
  ];
}
