import * as Flags from '@oclif/core/flags';
import { BaseCommand, prose } from '../cli/base-command.ts';
import { buildClusterEnvironment, withClient } from '../cli/cluster/find-cluster.ts';
import { toFailure } from '../cli/failure.ts';
import { optionalArgument } from '../cli/flags/arguments.ts';
import { countFlag, leaseTtlFlag, longDurationFlag, requestFlags } from '../cli/flags/flags.ts';
import { getSignalExitCode } from '../cli/io/signals.ts';
import { escapeLineIfTty } from '../cli/io/terminal.ts';
import { type ExitStatus, runLocked } from '../cli/lock/run-locked.ts';
import type { RaftClient } from '../client/client-types.ts';
import type { Lock, LockOptions } from '../client/coordination/types.ts';
import { createUsageError } from '../lib/errors.ts';
import { LEASE_TTL_MS, LOCK_SLOTS_MAX } from '../lib/limits.ts';
import { formatLockHolders, type LockState } from '../raft/model/lock.ts';

const USAGE_SYNTAX = 'raft lock NAME -- COMMAND';
const MISSING_DASHES_MESSAGE = `Put -- before the command (${USAGE_SYNTAX}).`;

export class LockCommand extends BaseCommand {
  static override summary = 'Run a command while holding a lock.';

  static override description =
    prose`Waits for the lock, runs the command, and passes on signals and its exit code. The command gets RAFT_LOCK_NAME,
RAFT_LOCK_SLOT and RAFT_LOCK_TOKEN, a fencing token that is higher for each later holder. If the lock is lost or this
process is killed, the command and all that it has started get SIGTERM, and SIGKILL before the lock can expire. The exit
code is 3 if the lock is not free in time, and 75 if it is lost.`;

  static override usage = [
    'lock NAME [--try | --wait TIME] [--slots N] [--ttl TIME] -- COMMAND...',
    'lock --list [PREFIX]',
  ];

  static override examples = [
    '<%= config.bin %> <%= command.id %> deploy -- ./deploy.sh',
    '<%= config.bin %> <%= command.id %> nightly --try -- ./report.sh',
    '<%= config.bin %> <%= command.id %> builds --slots 3 --wait 30s -- make',
    '<%= config.bin %> <%= command.id %> --list',
  ];

  static override strict = false;

  static override args = { name: optionalArgument('The name of the lock. With --list, the beginning of names.') };

  static override flags = {
    try: Flags.boolean({ description: 'Do not wait if others hold the lock.', exclusive: ['wait'] }),
    wait: longDurationFlag({ description: 'Wait at most this long. Default: for ever.' }),
    slots: countFlag({ max: LOCK_SLOTS_MAX, description: 'Allow this many holders at once. Default: 1.' }),
    ttl: leaseTtlFlag({
      description: `The lock is free this long after its holder has died. Default: ${LEASE_TTL_MS / 1_000}s.`,
    }),
    owner: Flags.string({ description: 'What others see as the holder. Default: HOST:PID.', helpValue: 'NAME' }),
    list: Flags.boolean({
      description: 'Show who holds which lock, and since when.',
      exclusive: ['try', 'wait', 'slots', 'ttl', 'owner'],
    }),
    ...requestFlags,
  };

  async run(): Promise<void> {
    const separatorPosition = this.argv.includes('--') ? this.argv.indexOf('--') : this.argv.length;
    const childArgv = this.argv.slice(separatorPosition + 1);
    const ownArgv = this.argv.slice(0, separatorPosition);
    const { args, argv, flags } = await this.parse(LockCommand, ownArgv).catch((error: unknown) => {
      throw childArgv.length === 0 && /Nonexistent flag/.test(String(error))
        ? createUsageError(`${toFailure(error).message} ${MISSING_DASHES_MESSAGE}`)
        : error;
    });
    const { name } = args;
    if (argv.length > 1) throw createUsageError(MISSING_DASHES_MESSAGE);
    if (flags.list && childArgv.length > 0) throw createUsageError('--list runs no command.');
    if (flags.list) return await withClient(flags, (client) => this.#listLocks(client, name));
    if (!name || !childArgv[0])
      throw createUsageError(`Give the name of a lock and a command (${USAGE_SYNTAX}).`, [
        'raft lock --list   # shows the locks',
      ]);
    const options = { slots: flags.slots, ttlMs: flags.ttl, owner: flags.owner, waitMs: flags.try ? 0 : flags.wait };
    const environment = await buildClusterEnvironment(flags);
    const exitStatus = await withClient(flags, async (client) => {
      const lockOrSignal = await this.#acquire(client, name, options);
      // A string is the name of the signal that interrupted the wait.
      if (typeof lockOrSignal === 'string') return lockOrSignal;
      // If the lock is lost, `runLocked` throws. No release is needed then, because the lock expires.
      const exitStatus = await runLocked(lockOrSignal, { argv: childArgv, extraEnv: environment, note: this.note });
      if (!(await lockOrSignal.release()))
        this.note('The cluster has not confirmed the release of the lock. It will expire.');
      return exitStatus;
    });
    this.#exitLikeChild(exitStatus);
  }

  #exitLikeChild(exitStatus: ExitStatus): void {
    // Re-raise SIGINT: after Ctrl-C, a shell aborts its script only if the command was killed by that signal.
    if (exitStatus === 'SIGINT') process.removeAllListeners(exitStatus).kill(process.pid, exitStatus);
    if (exitStatus !== 0) this.exit(typeof exitStatus === 'string' ? getSignalExitCode(exitStatus) : exitStatus);
  }

  /** Waits for the lock. If a signal arrives first, leaves the queue and returns the signal. */
  async #acquire(client: RaftClient, name: string, options: LockOptions): Promise<Lock | NodeJS.Signals> {
    const waitController = new AbortController();
    this.setSignalHandler((signal) => waitController.abort(signal));
    const onWait = (lock: LockState): void => {
      // Report the wait on a terminal, or if a parent `raft lock` holds the same lock, which may be a deadlock.
      if (process.stderr.isTTY || process.env.RAFT_LOCK_NAME === name)
        this.note(escapeLineIfTty(`Waiting for the lock, which is ${formatLockHolders(lock)}.`, process.stderr));
    };
    try {
      return await client.lock(name, { ...options, onWait, signal: waitController.signal });
    } catch (error) {
      if (waitController.signal.aborted) return waitController.signal.reason;
      throw error;
    }
  }

  async #listLocks(client: RaftClient, prefix: string | undefined): Promise<void> {
    const locks = await client.locks(prefix);
    const { renderLockTable } = await import('../cli/lock/lock-table.ts');
    const emptyMessage = `No ${prefix === undefined ? '' : 'such '}lock is held.`;
    this.printResult({ locks }, () => (locks.length === 0 ? emptyMessage : renderLockTable(locks)));
  }
}
