import { BaseCommand, prose } from '../../cli/base-command.ts';
import { findCluster } from '../../cli/cluster/find-cluster.ts';
import { optionalArgument } from '../../cli/flags/arguments.ts';
import { requestFlags } from '../../cli/flags/flags.ts';
import { paragraph } from '../../cli/io/paragraph.ts';
import { escapeLineBreaks } from '../../lib/text/terminal-escape.ts';
import { transferLeadership } from '../../operate/transfer-leadership.ts';

export class LeaderTransfer extends BaseCommand {
  static override summary = 'Transfer leadership to another voter.';

  static override description =
    prose`Requests wait during the transfer; none are lost. If the target does not take over within an election timeout,
the leader does not change and the exit code is 69. A named target first gets up to --timeout to apply its log, while
requests go on. Ctrl-C ends that wait within about a second. A target whose results differ from the leader's gets up to four
more seconds to take the leader's state, and then takes over even without it.`;

  static override examples = ['<%= config.bin %> <%= command.id %>', '<%= config.bin %> <%= command.id %> node3'];

  static override args = {
    node: optionalArgument('The new leader (name, ID, address or "leader"). Default: a healthy, up-to-date voter.'),
  };

  static override flags = requestFlags;

  async run(): Promise<void> {
    const { args, flags } = await this.parse(LeaderTransfer);
    const cluster = await findCluster(flags);
    const { id, name, url, term } = await transferLeadership(cluster, args.node, flags.timeout, this.note);
    this.printResult({ id, name, url, term }, () =>
      paragraph(`${escapeLineBreaks(name || id)} is the leader in term ${term} at ${url}`),
    );
  }
}
