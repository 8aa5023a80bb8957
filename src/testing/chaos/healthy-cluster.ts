import { fetchClusterView, requireLeader } from '../../client/admin/cluster-view.ts';
import { fetchNodeStatuses } from '../../client/fetch-statuses.ts';
import { NodeProbe } from '../../client/node-probe.ts';
import { findUnanimousLeader } from '../../client/protocol/leadership.ts';
import { getStableMembership } from '../../client/protocol/membership-plan.ts';
import type { NodeStatus } from '../../client/protocol/schema.ts';
import { RaftError } from '../../lib/errors.ts';
import { suggest } from '../../lib/text/suggestion.ts';
import type { Cluster } from '../../operate/local/cluster-format.ts';
import { pollUntil } from '../../operate/local/poll-until.ts';
import { toTargetCluster } from '../../operate/target-cluster.ts';
import { isDefinedName } from '../../raft/model/machine-name.ts';
import { describeReportedDivergence } from '../check/reported-divergence.ts';

/** With fewer than three voters, a quorum needs all of them, so no node could fail. */
const VOTERS_MIN = 3;

const TIMEOUT_MS = 5_000;

/** Returns `cluster` with only the nodes that are members. Throws `no-leader`, or `configuration` if it is unfit. */
export async function requireHealthyCluster(cluster: Cluster): Promise<Cluster> {
  if (cluster.machine !== 'kv' && !isDefinedName(cluster.machine))
    throw new RaftError(
      'configuration',
      `Chaos needs the key-value store or a defined machine, not "${cluster.machine}".`,
      {
        suggestions: ['Create another cluster in a new directory: --dir DIR --base-port 0'],
      },
    );
  const leader = requireLeader(await fetchClusterView(toTargetCluster(cluster), TIMEOUT_MS));
  const { voters } = getStableMembership(leader);
  if (voters.length < VOTERS_MIN)
    throw new RaftError('configuration', `Chaos needs at least ${VOTERS_MIN} voters, so that one can fail.`, {
      suggestions: [suggest('cluster add', [{ n: '2' }])],
    });
  const nodes = cluster.nodes.filter(({ id }) => leader.members.some((member) => member.id === id));
  const memberCluster = { ...cluster, nodes };
  if (await pollUntil(() => fetchUnanimousLeader(memberCluster), TIMEOUT_MS)) return memberCluster;
  throw new RaftError('configuration', 'Chaos needs a healthy cluster, and this one has a problem.', {
    suggestions: [
      suggest('status', [], 'shows it'),
      `Start all nodes: ${suggest('cluster start')}`,
      `Heal the network: ${suggest('cluster heal')}`,
    ],
  });
}

/** Returns the leader if all nodes follow it. */
export async function fetchUnanimousLeader(cluster: Cluster): Promise<NodeStatus | undefined> {
  const urls = cluster.nodes.map(({ url }) => url);
  return findUnanimousLeader(await fetchNodeStatuses(urls, cluster));
}

/** Returns a sentence if a node that responds reports a divergence. */
export async function fetchReportedDivergence({ nodes, credentials }: Cluster): Promise<string | undefined> {
  using probe = new NodeProbe(credentials);
  const results = await Promise.all(nodes.map(({ url }) => probe.fetchReport(url, { timeoutMs: TIMEOUT_MS })));
  const reports = results.flatMap((result) => (result.type === 'report' ? result.report : []));
  const [detail] = reports.flatMap(({ status, stats }) => describeReportedDivergence(status.name, stats) ?? []);
  return detail && `${detail}.`;
}
