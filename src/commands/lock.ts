import * as Args from '@oclif/core/args';
import * as Flags from '@oclif/core/flags';
import { BaseCommand } from '../cli/base-command.ts';
import { buildClusterEnvironment, withClient } from '../cli/cluster/find-cluster.ts';
import { toFailure } from '../cli/failure.ts';
import {
  integerFlag,
  leaseTtlFlag,
  longDurationFlag,
  serverFlags,
  timeoutFlags,
} from '../cli/flags/flags.ts';
import { createUsageError } from '../cli/flags/values.ts';
import { prose } from '../cli/io/prose.ts';
import { getSignalExitCode } from '../cli/io/signals.ts';
import { escapeLineIfTty } from '../cli/io/terminal.ts';
import { type ExitStatus, runLocked } from '../cli/lock/run-locked.ts';
import type { RaftClient } from '../client/client-types.ts';
import type { Lock, LockOptions } from '../client/coordination/types.ts';
import { LEASE_TTL_MS, LOCK_SLOTS_MAX } from '../lib/limits.ts';
import { formatLockHolders, type LockState } from '../raft/model/lock.ts';

const FORM = 'raft lock NAME -- COMMAND';
const NO_DASHES = `Put -- before the command (${FORM}).`;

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

  static override args = {
    name: Args.string({
      description: 'The name of the lock. With --list, the beginning of names.',
      ignoreStdin: true,
    }),
  };

  static override flags = {
    try: Flags.boolean({ description: 'Do not wait if others hold the lock.', exclusive: ['wait'] }),
    wait: longDurationFlag({ description: 'Wait at most this long. Default: for ever.' }),
    slots: integerFlag({
      min: 1,
      max: LOCK_SLOTS_MAX,
      description: 'Allow this many holders at once. Default: 1.',
      helpValue: 'N',
    }),
    ttl: leaseTtlFlag({
      description: `The lock is free this long after its holder has died. Default: ${LEASE_TTL_MS / 1_000}s.`,
    }),
    owner: Flags.string({
      description: 'What others see as the holder. Default: HOST:PID.',
      helpValue: 'NAME',
    }),
    list: Flags.boolean({
      description: 'Show who holds which lock, and since when.',
      exclusive: ['try', 'wait', 'slots', 'ttl', 'owner'],
    }),
    ...serverFlags,
    ...timeoutFlags,
  };

  async run(): Promise<void> {
    const end = this.argv.includes('--') ? this.argv.indexOf('--') : this.argv.length;
    const command = this.argv.slice(end + 1);
    const {
      args: { name },
      argv,
      flags,
    } = await this.parse(LockCommand, this.argv.slice(0, end)).catch((error: unknown) => {
      throw command.length === 0 && /Nonexistent flag/.test(String(error))
        ? createUsageError(`${toFailure(error).message} ${NO_DASHES}`)
        : error;
    });
    if (argv.length > 1) throw createUsageError(NO_DASHES);
    if (flags.list && command.length > 0) throw createUsageError('--list runs no command.');
    if (flags.list) return await withClient(flags, (client) => this.#list(client, name));
    if (!name || !command[0])
      throw createUsageError(`Give the name of a lock and a command (${FORM}).`, [
        'raft lock --list   # shows the locks',
      ]);
    const options = {
      slots: flags.slots,
      ttlMs: flags.ttl,
      owner: flags.owner,
      waitMs: flags.try ? 0 : flags.wait,
    };
    const variables = await buildClusterEnvironment(flags);
    const ending = await withClient(flags, async (client) => {
      const lock = await this.#acquire(client, name, options);
      if (typeof lock === 'string') return lock;
      // A lock that was lost is left to expire: the cluster does not answer, or has ended it.
      const ending = await runLocked(lock, { argv: command, variables, note: (text) => this.note(text) });
      if (!(await lock.release()))
        this.note('The cluster has not confirmed the release of the lock. It will expire.');
      return ending;
    });
    this.#endWith(ending);
  }

  #endWith(ending: ExitStatus): void {
    // A shell gives up its script after Ctrl-C only if its command has died of it.
    if (ending === 'SIGINT') process.removeAllListeners(ending).kill(process.pid, ending);
    if (ending !== 0) this.exit(typeof ending === 'string' ? getSignalExitCode(ending) : ending);
  }

  /** After a signal, it leaves the queue and returns that. */
  async #acquire(client: RaftClient, name: string, options: LockOptions): Promise<Lock | NodeJS.Signals> {
    const waiting = new AbortController();
    this.setSignalHandler((signal) => waiting.abort(signal));
    const onWait = (lock: LockState): void => {
      // A script may be waiting for the lock that it holds itself.
      if (process.stderr.isTTY || process.env.RAFT_LOCK_NAME === name)
        this.note(
          escapeLineIfTty(`Waiting for the lock, which is ${formatLockHolders(lock)}.`, process.stderr),
        );
    };
    try {
      return await client.lock(name, { ...options, onWait, signal: waiting.signal });
    } catch (error) {
      if (waiting.signal.aborted) return waiting.signal.reason;
      throw error;
    }
  }

  async #list(client: RaftClient, prefix: string | undefined): Promise<void> {
    const locks = await client.locks(prefix);
    const { renderLockTable } = await import('../cli/lock/lock-table.ts');
    const none = `No ${prefix === undefined ? '' : 'such '}lock is held.`;
    this.printResult({ locks }, () => (locks.length === 0 ? none : renderLockTable(locks)));
  }
}
