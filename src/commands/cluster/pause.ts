import { prose } from '../../cli/base-command.ts';
import { SignalCommand } from '../../cli/cluster/signal-command.ts';

export class ClusterPause extends SignalCommand {
  static override summary = 'Pause nodes in a local cluster with SIGSTOP.';

  static override description =
    prose`A paused node keeps its memory and its port but does not respond, like a hung host. To undo this, use raft
cluster resume.`;

  static override examples = ['<%= config.bin %> <%= command.id %> node1 node2'];

  protected readonly signal = 'SIGSTOP';
}
