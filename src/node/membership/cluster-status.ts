import { findCandidate } from '../../client/cluster-vote.ts';
import type { ClusterAccess } from '../../client/fetch-statuses.ts';
import { createLightClient } from '../../client/http-client.ts';
import type { NodeStatus } from '../../client/protocol/schema.ts';
import { collectStatuses, type ServerReport } from '../../client/survey.ts';
import { RaftError } from '../../lib/errors.ts';
import { CLIENT_TIMEOUT_MS } from '../../lib/limits.ts';
import { repeatUntil } from '../../lib/sys/repeat-until.ts';
import { canMachinesMix, describeMachine, suggestMachine, WrongMachineError } from '../../raft/model/machine-name.ts';

const RETRY_DELAY_MS = 500;

/**
 * Fetches the status of a member of the cluster at `servers`. Errors: `unreachable`, `unsupported`, and `configuration`
 * if the cluster does not run `machine`.
 */
export async function fetchClusterStatus(
  servers: readonly string[],
  machine: string,
  access: ClusterAccess,
): Promise<NodeStatus> {
  using client = createLightClient({ ...access, servers, serverTimeoutMs: CLIENT_TIMEOUT_MS });
  const isConfirmed = (reports: readonly ServerReport[]) => {
    const candidate = findCandidate(servers, reports);
    return candidate !== undefined && (candidate.isListed || access.clusterId !== undefined);
  };
  // The members may have been started at the same time as this node.
  const reports = await repeatUntil(() => client.statusAll(), isConfirmed, CLIENT_TIMEOUT_MS, RETRY_DELAY_MS);
  // In the end one answer is enough, because the list may also name future and former members.
  const [status] = collectStatuses(reports);
  if (status !== undefined) return requireJoinableCluster(status, machine);
  // A starting member responds, but does not report its cluster yet.
  const startingMember = reports.find((report) => report.type === 'no-status');
  const suggestions = ['Check the addresses, and that the nodes are running.'];
  throw startingMember?.error ?? new RaftError('unreachable', 'None of the nodes in --join answered.', { suggestions });
}

function requireJoinableCluster(status: NodeStatus, machine: string): NodeStatus {
  if (canMachinesMix(status.machine, machine)) return status;
  throw new WrongMachineError(
    `The cluster runs ${describeMachine(status.machine)}, so a node with ${describeMachine(machine)} cannot join it.`,
    suggestMachine(status.machine),
  );
}
