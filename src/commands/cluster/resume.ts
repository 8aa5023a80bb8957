import { prose } from '../../cli/base-command.ts';
import { SignalCommand } from '../../cli/cluster/signal-command.ts';

export class ClusterResume extends SignalCommand {
  static override summary = 'Resume paused nodes in a local cluster with SIGCONT.';

  static override description =
    prose`After a long pause, a node resets its timers, so that it does not mistake the pause for a peer
failure.`;

  static override examples = ['<%= config.bin %> <%= command.id %> node1 node2'];

  protected readonly signal = 'SIGCONT';
}
