import { backupArgument } from '../../cli/backup/arguments.ts';
import { renderBackupContents } from '../../cli/backup/backup-lines.ts';
import { BaseCommand, prose } from '../../cli/base-command.ts';
import { getExitCode } from '../../lib/errors.ts';
import { readBackupContents } from '../../operate/backup/contents.ts';
import { withBackupListing } from '../../operate/backup/directory.ts';

export class BackupList extends BaseCommand {
  static override summary = 'Show the time ranges that a backup can restore, and any gaps.';

  static override description =
    prose`Times come from log entries, so the latest time advances only when something is written. To find damaged
files, use raft backup verify. The exit code is 65 if no snapshot is intact.`;

  static override examples = ['<%= config.bin %> <%= command.id %> ./backup'];

  static override args = backupArgument;

  async run(): Promise<void> {
    const { args } = await this.parse(BackupList);
    const contents = await withBackupListing(args.backup, readBackupContents);
    this.printResult(contents, () => renderBackupContents(contents));
    if (contents.ranges.length === 0) this.exit(getExitCode('damaged'));
  }
}
