import { backupArgument } from '../../cli/backup/arguments.ts';
import { renderBackupVerifyResult } from '../../cli/backup/backup-lines.ts';
import { BaseCommand, prose } from '../../cli/base-command.ts';
import { createMachineFlag, loadOptionalMachine } from '../../cli/flags/machine-flag.ts';
import { withThroughputBar } from '../../cli/io/progress-bar.ts';
import { getExitCode } from '../../lib/errors.ts';
import { withBackupListing } from '../../operate/backup/directory.ts';
import { verifyBackup } from '../../operate/backup/verify.ts';

export class BackupVerify extends BaseCommand {
  static override summary = 'Verify a backup by replaying it.';

  static override description =
    prose`Compares the replayed state with later snapshots and with the state hashes that the nodes reported. Works
offline. The exit code is 65 if a file is damaged or lost. Entries that the backup never received are listed as missing,
but do not count as damage.`;

  static override examples = ['<%= config.bin %> <%= command.id %> ./backup'];

  static override args = backupArgument;

  static override flags = { machine: createMachineFlag('Your state machine file, used to replay the entries.') };

  async run(): Promise<void> {
    const { args, flags } = await this.parse(BackupVerify);
    const machine = await loadOptionalMachine(flags.machine);
    const result = await withThroughputBar('Replaying', (bar) =>
      withBackupListing(args.backup, (backup) => verifyBackup(backup, bar.update, machine)),
    );
    this.printResult(result, () => renderBackupVerifyResult(result));
    if (!result.ok) this.exit(getExitCode('damaged'));
  }
}
