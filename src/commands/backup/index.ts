import { existsSync } from 'node:fs';
import * as Flags from '@oclif/core/flags';
import { ALIASES } from '../../cli/aliases.ts';
import { backupDestinationArgument, parseRetentionMs } from '../../cli/backup/arguments.ts';
import { describeBackupEvent } from '../../cli/backup/backup-lines.ts';
import { BaseCommand, prose } from '../../cli/base-command.ts';
import { findCluster } from '../../cli/cluster/find-cluster.ts';
import { parseLongDurationMs } from '../../cli/flags/duration.ts';
import { serverFlags } from '../../cli/flags/flags.ts';
import { createMachineFlag, loadOptionalMachine } from '../../cli/flags/machine-flag.ts';
import { hanging } from '../../cli/io/paragraph.ts';
import { getSignalExitCode } from '../../cli/io/signals.ts';
import { formatLocalTime } from '../../lib/sys/format-time.ts';
import { runBackup } from '../../operate/backup/runner.ts';

export class BackupCommand extends BaseCommand {
  static override summary = 'Back up a cluster continuously, for point-in-time recovery.';

  static override description =
    prose`Saves a snapshot, then each committed entry, until you press Ctrl-C. To restore, use raft snapshot restore.
docs/guides/backup.md explains retention, exit codes, and how to copy a backup while it runs.`;

  static override examples = [
    '<%= config.bin %> <%= command.id %> ./backup --keep 7d',
    '<%= config.bin %> <%= command.id %> ./backup --once',
  ];

  static override args = backupDestinationArgument;

  static override flags = {
    keep: Flags.custom<number>({
      description: 'Retention period, such as 12h, 7d, 2w or 6mo. Default: keep everything.',
      helpValue: 'TIME',
      parse: async (text) => parseRetentionMs(text),
    })(),
    once: Flags.boolean({ description: 'Exit when the backup has caught up, with 3 if this run left a gap.' }),
    'max-outage': Flags.custom<number>({
      description:
        'Exit with 69 if the cluster is unavailable for this long. Default: keep waiting, and say so every 5 minutes.',
      helpValue: 'TIME',
      exclusive: ['once'],
      parse: async (text) => parseLongDurationMs(text, 1_000),
    })(),
    machine: createMachineFlag('Your state machine file, used to check that the latest state can be restored.'),
    ...serverFlags,
  };

  async run(): Promise<void> {
    const { args, flags } = await this.parse(BackupCommand);
    const similarCommand = ALIASES.get(`backup ${args.backup}`);
    if (similarCommand !== undefined)
      this.noteText(
        `Backing up into ./${args.backup}. If you meant raft ${similarCommand}, add the directory of the backup.`,
      );
    // Any other bare word may be a guess at a command too, such as `stop`.
    else if (!flags.once && /^[a-z]+$/.test(args.backup) && !existsSync(args.backup))
      this.noteText(
        `Backing up into the new directory ./${args.backup}. If you meant a command, see raft backup --help.`,
      );
    const stopController = new AbortController();
    // The first signal stops the backup cleanly. A second signal exits immediately, as does the first with `--once`.
    this.setSignalHandler((signal) =>
      stopController.signal.aborted || flags.once ? process.exit(getSignalExitCode(signal)) : stopController.abort(),
    );
    // The backup must keep running even if standard output is closed or full.
    this.continueWithoutOutput();
    const cluster = await findCluster(flags, 'read');
    if (!flags.once && process.stderr.isTTY)
      this.noteText('The backup runs until you press Ctrl-C. To exit when it has caught up, add --once.');
    await runBackup(cluster, {
      dir: args.backup,
      keepMs: flags.keep,
      isOnce: flags.once,
      outageMsMax: flags['max-outage'],
      machine: await loadOptionalMachine(flags.machine),
      stopSignal: stopController.signal,
      report: (event) => {
        const time = `${formatLocalTime(Date.now())}  `;
        this.printResult({ atMs: Date.now(), ...event }, () => hanging(time.length, time, describeBackupEvent(event)));
      },
    });
  }
}
