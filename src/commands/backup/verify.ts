import { backupArgument } from '../../cli/backup/arguments.ts';
import { renderBackupVerifyResult } from '../../cli/backup/backup-lines.ts';
import { BaseCommand, prose } from '../../cli/base-command.ts';
import { withThroughputBar } from '../../cli/io/progress-bar.ts';
import { getExitCode } from '../../lib/errors.ts';
import { withBackupListing } from '../../operate/backup/directory.ts';
import { verifyBackup } from '../../operate/backup/verify.ts';

export class BackupVerify extends BaseCommand {
  static override summary = 'Read a whole backup, and compare its state with that of the nodes.';

  static override description =
    prose`Replays all entries, and compares the state with the hashes that the nodes have sent, and with later snapshots. It
needs no cluster. The exit code is 65 if a file is damaged or was lost. Entries that the backup never got are listed as
missing, but are no damage.`;

  static override examples = ['<%= config.bin %> <%= command.id %> ./backup'];

  static override args = backupArgument;

  async run(): Promise<void> {
    const { args } = await this.parse(BackupVerify);
    const result = await withThroughputBar('Replaying', (bar) =>
      withBackupListing(args.backup, (backup) => verifyBackup(backup, bar.update)),
    );
    this.printResult(result, () => renderBackupVerifyResult(result));
    if (!result.ok) this.exit(getExitCode('damaged'));
  }
}
