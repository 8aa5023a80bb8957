import { BaseCommand, prose } from '../../cli/base-command.ts';
import { findCluster } from '../../cli/cluster/find-cluster.ts';
import { serverFlags } from '../../cli/flags/flags.ts';
import { escapeMultilineIfTty } from '../../cli/io/terminal.ts';
import { buildConfigReport, renderConfigReport } from '../../cli/members/config-report.ts';
import { fetchClusterView } from '../../client/admin/cluster-view.ts';
import { getExitCode, RaftError } from '../../lib/errors.ts';

const LEADER_WAIT_MS = 1_000;

export class ConfigGet extends BaseCommand {
  static override summary = 'Show the members of a cluster, and the progress of a change.';

  static override description =
    prose`part: voter, learner (copies the log but does not vote), or joining or leaving during a change. heard: whether the leader
heard from the member within the last election timeout. match: the last log entry that the member is known to have. Without
a leader, the command shows the newest configuration that a node knows, and the exit code is 69.`;

  static override examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> --server http://127.0.0.1:7600 --json',
  ];

  static override flags = serverFlags;

  async run(): Promise<void> {
    const { flags } = await this.parse(ConfigGet);
    const clusterView = await fetchClusterView(await findCluster(flags), LEADER_WAIT_MS);
    // `membersSource` is the status that lists the members: the leader's, or else the most up-to-date one.
    if (clusterView.membersSource === undefined) {
      const message = `The members are not known: ${clusterView.responseSummary}.`;
      const suggestions = ['raft status   # shows which nodes are down'];
      throw clusterView.rejectionError ?? new RaftError('unreachable', message, { suggestions });
    }
    const report = buildConfigReport(clusterView, clusterView.membersSource);
    this.printResult(report, () => escapeMultilineIfTty(renderConfigReport(report, clusterView)));
    if (report.leader === null) this.exit(getExitCode('no-leader'));
  }
}
