import { prose } from '../../cli/base-command.ts';
import { SignalCommand } from '../../cli/cluster/signal-command.ts';

export class ClusterResume extends SignalCommand {
  static override summary = 'Resume paused nodes of a local cluster with SIGCONT.';

  static override description =
    prose`After a long pause, a node discards its outdated view of the cluster before it does anything else.`;

  static override examples = ['<%= config.bin %> <%= command.id %> node1 node2'];

  protected readonly signal = 'SIGCONT';
}
