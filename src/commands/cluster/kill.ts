import { prose } from '../../cli/base-command.ts';
import { SignalCommand } from '../../cli/cluster/signal-command.ts';

export class ClusterKill extends SignalCommand {
  static override summary = 'Kill nodes in a local cluster with SIGKILL, to simulate a crash.';

  static override description = prose`No acknowledged write is lost. To stop nodes cleanly, use raft cluster stop.`;

  static override examples = ['<%= config.bin %> <%= command.id %> node1 node2'];

  protected readonly signal = 'SIGKILL';
}
