import { BaseCommand, prose } from '../../cli/base-command.ts';
import { findCluster } from '../../cli/cluster/find-cluster.ts';
import { serverFlags } from '../../cli/flags/flags.ts';
import { buildConfigReport, renderConfigReport } from '../../cli/members/config-report.ts';
import { fetchClusterView } from '../../client/admin/cluster-view.ts';
import { getExitCode, RaftError } from '../../lib/errors.ts';
import { CLIENT_TIMEOUT_MS } from '../../lib/limits.ts';
import { suggest } from '../../lib/text/suggestion.ts';

const LEADER_WAIT_MS = 1_000;

export class ConfigGet extends BaseCommand {
  static override summary = 'Show the members of a cluster, and any membership change in progress.';

  static override description =
    prose`A member is a voter or a learner (which replicates the log but does not vote), or is joining or leaving. It is
active if the leader heard from it within the last election timeout. The match column shows the last log index that it
is known to have. If there is no leader, the command shows the newest configuration that any node reports, and the exit
code is 69.`;

  static override examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> --server http://127.0.0.1:7600 --json',
  ];

  static override flags = serverFlags;

  async run(): Promise<void> {
    const { flags } = await this.parse(ConfigGet);
    const cluster = await findCluster(flags, 'read');
    const contactMs = cluster.localCluster === undefined ? CLIENT_TIMEOUT_MS : LEADER_WAIT_MS;
    let clusterView = await fetchClusterView(cluster, LEADER_WAIT_MS, contactMs);
    while (cluster.choice?.isWaiting === true) clusterView = await fetchClusterView(cluster, LEADER_WAIT_MS);
    // `membersSource` is the status that lists the members: the leader's, or else the most up-to-date one.
    if (clusterView.membersSource === undefined) {
      const message = `Could not get the member list: ${clusterView.responseSummary}.`;
      const suggestions = [suggest('status', [], 'shows the cause')];
      throw clusterView.rejectionError ?? new RaftError('unreachable', message, { suggestions });
    }
    const report = buildConfigReport(clusterView, clusterView.membersSource);
    this.printResult(report, () => renderConfigReport(report, clusterView));
    if (report.leader === null) this.exit(getExitCode('no-leader'));
  }
}
