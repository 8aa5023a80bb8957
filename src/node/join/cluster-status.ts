import { ClusterChoice } from '../../client/cluster-choice.ts';
import type { ClusterAccess } from '../../client/fetch-statuses.ts';
import { createLightClient } from '../../client/http-client.ts';
import type { NodeStatus } from '../../client/protocol/schema.ts';
import { collectStatuses } from '../../client/survey.ts';
import { RaftError } from '../../lib/errors.ts';
import { CLIENT_TIMEOUT_MS } from '../../lib/limits.ts';
import { sleep } from '../../lib/sys/sleep.ts';
import { canMachinesMix, describeMachine, suggestMachine, WrongMachineError } from '../../raft/machine/machine-name.ts';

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
  const client = createLightClient({ ...access, servers, serverTimeoutMs: CLIENT_TIMEOUT_MS });
  const deadlineAtMs = performance.now() + CLIENT_TIMEOUT_MS;
  try {
    for (;;) {
      const reports = await client.statusAll();
      const isLastAttempt = performance.now() > deadlineAtMs;
      // In the end one answer is enough, because the list may also name future and former members.
      const [status] = collectStatuses(
        isLastAttempt ? reports : await new ClusterChoice({ ...access, servers }).survey(async () => reports),
      );
      if (status !== undefined) return requireJoinableCluster(status, machine);
      // A starting member responds, but does not report its cluster yet.
      const startingMember = reports.find((report) => report.type === 'no-status');
      // Retry until the deadline: the members may have been started at the same time as this node.
      if (isLastAttempt)
        throw (
          startingMember?.error ??
          new RaftError('unreachable', 'None of the nodes in --join answered.', {
            suggestions: ['Check the addresses, and that the nodes are running.'],
          })
        );
      await sleep(RETRY_DELAY_MS);
    }
  } finally {
    client.close();
  }
}

function requireJoinableCluster(status: NodeStatus, machine: string): NodeStatus {
  if (canMachinesMix(status.machine, machine)) return status;
  throw new WrongMachineError(
    `The cluster runs ${describeMachine(status.machine)}, so a node with ${describeMachine(machine)} cannot join it.`,
    suggestMachine(status.machine),
  );
}
