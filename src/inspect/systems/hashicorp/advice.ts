// Builds the recovery instructions for a damaged Consul, Nomad or Vault server, using each program's own commands.

import { quoteShellArg } from '../../../lib/text/quote.ts';
import { findUnusedName } from '../log-format.ts';
import type { Program } from './command-summary.ts';
import { COMMANDS_BY_PROGRAM } from './operator-commands.ts';

/** What a server's files show about it. */
export interface ServerDetails {
  readonly id?: string | undefined;
  /** Whether it is certainly the only server of its cluster. */
  readonly isOnlyServer?: boolean;
  /** The data directory, quoted for a shell; undefined if the log is a copy outside of one. */
  readonly dataDirectory: string | undefined;
  /** The names of the files and folders in the data directory. */
  readonly existingFileNames: readonly string[];
  /** The path of an intact `vault.db` or of the newest snapshot, relative to the data directory. */
  readonly localStatePath?: string | undefined;
}

/** Returns instructions for rebuilding a server: from the other servers, from its own state, or from a backup. */
export function suggestServerReplacement(program: Program, server: ServerDetails): readonly string[] {
  const { statePaths, idLocationHint, removePeer, joinSteps, restoreNewCluster, port } = COMMANDS_BY_PROGRAM[program];
  const { id, isOnlyServer, dataDirectory: directory = 'DATA-DIRECTORY', localStatePath } = server;
  const resetSteps = [...suggestMoveAside(statePaths, server).lines, `# Start ${program}.`];
  const localStateSteps =
    localStatePath === undefined ? undefined : suggestLocalStateRecovery(program, { ...server, localStatePath });
  const recoverySummary =
    localStateSteps === undefined ? 'restore the last backup' : describeLocalStateRecovery(program);
  if (isOnlyServer)
    return [
      `It is the only server, so ${recoverySummary}. With ${program} stopped:`,
      ...indent(localStateSteps ?? [...resetSteps, ...restoreNewCluster('BACKUP')]),
    ];
  return [
    'If most of the other servers run, they have all data. Replace this one. On one of them:',
    `  ${removePeer(id === undefined ? 'ID' : quoteShellArg(id))}${id === undefined ? `   # ${idLocationHint}` : ''}`,
    `Then here, with ${program} stopped:`,
    ...indent([...resetSteps, ...joinSteps]),
    `If most of them are lost, but one is whole, let that one go on alone. On it, with ${program} stopped:`,
    `  ${suggestPeersFile(directory, port)}`,
    `  # Start ${program}. Then replace the others as above.`,
    ...(localStateSteps === undefined
      ? ['If none is whole, begin a new cluster with the last backup:']
      : [
          `If none is whole, or this is the only one, ${recoverySummary}. With ${program} stopped:`,
          ...indent(localStateSteps),
          'If only a backup is left, begin a new cluster with that:',
        ]),
    ...indent(restoreNewCluster('BACKUP')),
  ];
}

/** Summarizes the recovery from a server's own state. Consul and Nomad use a snapshot, which may be out of date. */
export function describeLocalStateRecovery(program: Program): string {
  return program === 'Vault'
    ? 'go on with vault.db, which has its data'
    : 'begin anew with its last snapshot, or with a backup if that is newer';
}

/** Returns the steps that restart a server as a cluster of one, from its snapshot or `vault.db`. */
export function suggestLocalStateRecovery(
  program: Program,
  server: ServerDetails & { readonly localStatePath: string },
): readonly string[] {
  const { statePaths, startFromStateSteps, restoreNewCluster, port } = COMMANDS_BY_PROGRAM[program];
  const { isOnlyServer, dataDirectory: directory = 'DATA-DIRECTORY' } = server;
  // Vault can start directly from `vault.db`. Consul and Nomad need the snapshot packed as a backup.
  if (startFromStateSteps !== undefined) {
    const raftDirectory = `${directory}/raft`;
    const peersFileSteps = [
      `mkdir ${raftDirectory} && chown --reference=${directory} ${raftDirectory}`,
      // `vault.db` lists the other servers too. Without `peers.json`, this server would wait for them.
      suggestPeersFile(directory, port),
    ];
    return [
      ...suggestMoveAside(['raft'], server).lines,
      ...(isOnlyServer ? [] : peersFileSteps),
      ...startFromStateSteps,
    ];
  }
  const { asideDirectory, lines } = suggestMoveAside(statePaths, server);
  const snapshotDirectory = `${asideDirectory}/${server.localStatePath}`;
  const files = 'meta.json state.bin';
  return [
    ...lines,
    // Without -b1, tar pads the archive with zeros, which Consul and Nomad reject.
    `(cd ${snapshotDirectory} && sha256sum ${files} > SHA256SUMS && tar -b1 -cf - ${files} SHA256SUMS | gzip > state.snap)`,
    `# Start ${program}, and wait until it is leader.`,
    ...restoreNewCluster(`${snapshotDirectory}/state.snap`),
  ];
}

/** Returns the command that writes a `peers.json` with this server as the only member. */
function suggestPeersFile(directory: string, port: number): string {
  return `echo '[{"id":"ITS-ID","address":"ITS-ADDRESS:${port}"}]' > ${directory}/raft/peers.json`;
}

/** Returns the commands that move the state files into a new subdirectory, and the path of that subdirectory. */
function suggestMoveAside(
  statePaths: readonly string[],
  { dataDirectory: directory = 'DATA-DIRECTORY', existingFileNames }: ServerDetails,
): { readonly asideDirectory: string; readonly lines: readonly string[] } {
  const isPresent = (name: string) => existingFileNames.includes(name);
  const pathArguments = (statePaths.some(isPresent) ? statePaths.filter(isPresent) : statePaths)
    .map((name) => `${directory}/${name}`)
    .join(' ');
  const asideDirectory = `${directory}/${findUnusedName('damaged', existingFileNames)}`;
  return { asideDirectory, lines: [`mkdir ${asideDirectory} && mv ${pathArguments} ${asideDirectory}/`] };
}

function indent(lines: readonly string[]): readonly string[] {
  return lines.map((line) => `  ${line}`);
}

export function suggestBackupRestore(program: Program | undefined, quotedPath: string): readonly string[] {
  const commandSets = program === undefined ? Object.values(COMMANDS_BY_PROGRAM) : [COMMANDS_BY_PROGRAM[program]];
  return [
    'This gives a running cluster its state:',
    ...commandSets.map((commands) => `  ${commands.restoreRunningCluster(quotedPath)}`),
  ];
}
