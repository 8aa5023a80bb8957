// The guard is a watchdog process for `raft lock`. If `raft lock` is killed or suspended, the guard kills the command
// that runs under the lock before the lock expires.

import { BaseCommand } from '../cli/base-command.ts';
import { runWatchdog } from '../cli/lock/watchdog.ts';

export class GuardCommand extends BaseCommand {
  static override hidden = true;

  static override summary = 'Kill the command that raft runs if raft is killed.';

  static override description = 'For internal use by raft lock and raft kv watch.';

  static override examples = ['<%= config.bin %> <%= command.id %>'];

  async run(): Promise<void> {
    await this.parse(GuardCommand);
    // Ignore signals: a service manager signals all processes at once, and the guard must be the last to exit.
    this.setSignalHandler(() => {});
    if (!process.stdin.isTTY) await runWatchdog(process.stdin);
  }
}
