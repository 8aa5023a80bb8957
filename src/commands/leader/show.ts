import { BaseCommand, prose } from '../../cli/base-command.ts';
import { withReader } from '../../cli/cluster/find-cluster.ts';
import { requestFlags } from '../../cli/flags/flags.ts';

export class LeaderShow extends BaseCommand {
  static override summary = 'Show which node is the leader.';

  static override description = prose`The exit code is 69 if there is no leader within the timeout.`;

  static override examples = ['<%= config.bin %> <%= command.id %>'];

  static override flags = requestFlags;

  async run(): Promise<void> {
    const { flags } = await this.parse(LeaderShow);
    const { id, name, url, term } = await withReader(flags, (client) => client.leader());
    this.printResult({ id, name, url, term }, () => `${name || id} is the leader in term ${term} at ${url}`);
  }
}
