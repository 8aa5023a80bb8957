import { execFile } from 'node:child_process';
import { writeSync } from 'node:fs';
import { dirname, resolve } from 'node:path';
import { getErrorMessage, RaftError } from '../../lib/errors.ts';
import { createSafeLogger, type Logger } from '../../lib/logger.ts';
import { createLineLogger } from '../../lib/sys/line-logger.ts';
import { quoteShellArg } from '../../lib/text/quote.ts';
import { suggest } from '../../lib/text/suggestion.ts';
import type { IdentityPeer } from '../../logfmt/identity.ts';
import { hasNoNodeFiles, readStartingIdentity } from '../../node/data-directory.ts';
import type { NodeOptions } from '../../node/open-node.ts';
import { readSettingsToResume } from '../../node/resume-settings.ts';
import { formatDamageRecord } from '../../operate/local/examine-directory.ts';
import { READD_ADVICE } from '../../operate/local/names.ts';
import { rotateOutputIfFull } from '../../operate/local/output.ts';
import { LostDirectoryError } from '../../raft/storage/identity.ts';
import { loadOptionalMachine } from '../flags/machine-flag.ts';
import { type RunFlags, suggestJoinWithSettings, suggestReplacement, toNodeFlags } from './run-flags.ts';
import { planNodeRun } from './run-plan.ts';
import { OTHER_FLAGS_REASON } from './suggest-start.ts';
import { checkTlsMismatch } from './tls-mismatch.ts';

const STDOUT_FD = 1;

interface Host {
  readonly argv: readonly string[];
  readonly format: 'json' | 'text';
  readonly unknownVariables: readonly string[];
  /** Resolves with the reason to stop. */
  waitForStopRequest(): Promise<string>;
}

/** Runs a node in this process until it stops. Throws the error that stopped it. */
export async function runForegroundNode(flags: RunFlags, host: Host): Promise<void> {
  const dataDir = resolve(flags['data-dir']);
  const machine = await loadOptionalMachine(flags.machine);
  const logger = createSafeLogger(createLogger(host.format, flags['output-file']));
  // With these flags the node can start without its saved settings, so an unreadable settings file is tolerated.
  const hasRequiredFlags = flags.id !== undefined && flags.listen !== undefined && flags.machine !== undefined;
  const savedSettings = await readSettingsToResume(dataDir).catch((error) => {
    if (!hasRequiredFlags) throw error;
    logger.warn(
      `${getErrorMessage(error)} The saved settings are ignored. If the node had other flags, such as --tls or --deny-file, restart it with them.`,
    );
    return undefined;
  });
  if (savedSettings === undefined) await refuseUnknownVariables(host.unknownVariables, dataDir);
  const lacksIdOrAddress = flags.id === undefined || (flags.listen ?? flags.advertise ?? flags.peers) === undefined;
  if (flags.established && savedSettings === undefined && lacksIdOrAddress) await requireNodeFiles(dataDir, flags);
  const { settings, policy } = planNodeRun(flags, machine?.name, savedSettings);
  const plaintextWarning = checkTlsMismatch({
    settings,
    // A data directory that was restored from a snapshot records the node's URL, so `--advertise` may be absent.
    url: settings.advertise ?? (await readInitialPeers(dataDir)).find(({ id }) => id === settings.id)?.url,
    hasStartedBefore: savedSettings !== undefined,
    command: ['raft node run', ...host.argv.map(quoteShellArg)].join(' '),
  });
  if (plaintextWarning !== undefined) logger.warn(plaintextWarning);
  for (const name of host.unknownVariables) logger.warn(`${name} is not a setting, and is ignored.`);
  for (const warning of machine?.warnings ?? []) logger.warn(warning);
  const stopController = new AbortController();
  void host.waitForStopRequest().then((reason) => {
    logger.info(`stopping: ${reason}`);
    stopController.abort();
  });
  const options = { ...settings, logger, createMachine: machine?.create };
  const isLocal = flags['output-file'] !== undefined;
  const { runNode, waitUntilServing } = await import('../../node/run-node.ts');
  const stopError = await runNode(options, {
    ...policy,
    signal: stopController.signal,
    // Otherwise `systemctl start` would hang on the first host until all the others are set up.
    onWaiting: () => notifySystemdReady(logger),
    // In a local cluster, `raft status` reads this line.
    onDamage: async ({ message }) => {
      const record = isLocal ? await formatDamageRecord(dataDir, message).catch(() => undefined) : undefined;
      if (record !== undefined) logger.info(record);
    },
    onStarted: async (node) => {
      logger.info(`${settings.name} (${settings.id}) listens on ${node.url}, its data is in ${dataDir}`);
      notifySystemdReady(logger);
      if (await waitUntilServing(node, stopController.signal))
        logger.info(`${settings.name} is ready to serve requests`);
    },
  });
  if (stopError instanceof LostDirectoryError && !isLocal)
    throw new RaftError(stopError.code, stopError.message, { suggestions: suggestReplacement(options, flags) });
  if (stopError !== null && stopError.code !== 'removed') throw stopError;
  // The node was removed from the cluster, which is not a failure.
  if (stopError !== null) await logRemoval(options, stopError, isLocal);
  logger.info(`${settings.name} has stopped`);
}

/** With an output file, the logger writes synchronously, so that the last lines before a crash are not lost. */
function createLogger(format: 'json' | 'text', outputFile: string | undefined): Logger {
  return createLineLogger(format, (line) => {
    if (outputFile === undefined) {
      process.stdout.write(line);
      return;
    }
    rotateOutputIfFull(outputFile, STDOUT_FD);
    writeSync(STDOUT_FD, line);
  });
}

/** Without a misspelt `RAFT_NODE_PEERS`, a new node would found a cluster of its own. A member must still start. */
async function refuseUnknownVariables(names: readonly string[], dataDir: string): Promise<void> {
  if (names.length === 0 || !(await hasNoNodeFiles(dataDir))) return;
  const problem = names.length === 1 ? 'is not a setting' : 'are not settings';
  throw new RaftError('usage', `${names.join(', ')} ${problem}, so this new node does not start.`, {
    suggestions: [
      'Correct the name, or unset it. Each variable is named after a flag, such as RAFT_NODE_DATA_DIR after --data-dir.',
      suggest('node run', [{ help: true }], 'lists the flags'),
    ],
  });
}

/** Reports lost data before any missing flag, which would make the node look new. */
async function requireNodeFiles(dataDir: string, flags: RunFlags): Promise<void> {
  if (!(await hasNoNodeFiles(dataDir))) return;
  const server = flags.join?.join(',') ?? 'URL-OF-A-MEMBER';
  throw new RaftError('usage', `${dataDir} is empty or missing, but --established requires the node's data.`, {
    suggestions: [
      'Check that this is the right directory, and that its disk is mounted. If the data is lost:',
      suggest('config remove', [flags.id ?? 'ID'], 'on another node'),
      suggestJoinWithSettings(toNodeFlags(flags, undefined), flags, server, OTHER_FLAGS_REASON),
    ],
  });
}

async function logRemoval(options: NodeOptions, removal: RaftError, isLocal: boolean): Promise<void> {
  const { name, dataDir, logger } = options;
  // Only in a local cluster can `raft config add` start the node, which then keeps its data.
  const command = isLocal ? suggest('config add', [name, { dir: dirname(dataDir) }]) : await suggestRejoin(options);
  logger.info(removal.message);
  logger.info(`${READD_ADVICE} ${command}`);
}

/** `raft node rejoin` needs `--server` unless the directory has initial members. The hosts in `--join` may be gone. */
async function suggestRejoin(options: NodeOptions): Promise<string> {
  const { readRecordedPeers } = await import('../../node/membership/find-cluster.ts');
  const recorded = await readRecordedPeers(options.dataDir, options);
  // A snapshot's members are older, and a client refuses a list of mostly former ones.
  const servers = recorded.logUrls.join(',') || recorded.snapshotUrls.join(',') || 'URL-OF-A-MEMBER';
  return suggest('node rejoin', [
    { 'data-dir': options.dataDir, server: recorded.initialUrls.length === 0 && servers },
  ]);
}

/** Reads the cluster's initial members from the data directory. Empty for a node that joined a running cluster. */
async function readInitialPeers(dataDir: string): Promise<readonly IdentityPeer[]> {
  return (await readStartingIdentity(dataDir))?.peers ?? [];
}

/** Tells systemd that the node has started. Runs `systemd-notify`, as Node.js cannot write to `NOTIFY_SOCKET`. */
function notifySystemdReady(logger: Logger): void {
  if ((process.env.NOTIFY_SOCKET ?? '') === '') return;
  execFile('systemd-notify', ['--ready'], (error) => {
    if (error !== null) logger.warn(`systemd-notify failed: ${error.message.trim()}`);
  });
}
