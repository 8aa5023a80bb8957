// Explains why a local cluster has not started, with the health rules of `raft status`.

import { RaftError } from '../../lib/errors.ts';
import { suggest } from '../../lib/text/suggestion.ts';
import { diagnose } from '../health/diagnose.ts';
import { findBetterElectionTimeoutMs, proposeElectionTimeoutMs } from '../health/election-timeout.ts';
import { isMachineFault } from '../health/finding.ts';
import { observeCluster } from '../monitor/watch-cluster.ts';
import { toTargetCluster } from '../target-cluster.ts';
import type { Cluster } from './cluster-format.ts';
import type { EarlyExitError } from './early-exit.ts';

interface StartDiagnosis {
  readonly causes: readonly string[];
  /** What to do after the nodes have been stopped. */
  readonly suggestions: readonly string[];
}

/** `allowedDelayMs` is the election timeout that the expired wait was long enough for. */
export async function diagnoseStart(cluster: Cluster, allowedDelayMs: number): Promise<StartDiagnosis> {
  const observation = await observeCluster(toTargetCluster(cluster));
  const { problems } = diagnose(observation, { isLocal: true });
  const isStillStarting = observation.nodes.some(({ state }) => state === 'starting' || state === 'silent');
  const isSlow = isStillStarting || problems.some(({ code }) => code === 'slow-disk' || code === 'starved');
  const timeoutMs =
    findBetterElectionTimeoutMs(observation) ?? (isSlow ? proposeElectionTimeoutMs(allowedDelayMs) : undefined);
  return {
    causes: problems.map(({ message }) => message),
    suggestions: [
      timeoutMs === undefined
        ? `Start the nodes without waiting, and see what would help: ${suggest('cluster start')} && ${suggest('status')}`
        : `Give a slow host more time: ${suggest('cluster up', [{ 'election-timeout-ms': timeoutMs }])}`,
      `Read their output: ${suggest('cluster logs')}`,
    ],
  };
}

export async function findMachineFaults(cluster: Cluster): Promise<readonly string[]> {
  const { problems } = diagnose(await observeCluster(toTargetCluster(cluster)), { isLocal: true });
  return problems.filter(isMachineFault).map(({ message }) => message);
}

/**
 * A node knows only its own directory, and so may advise what the cluster cannot do. If that directory is the cause of
 * its exit, this replaces its advice with the planner's. Any other error stays as it is.
 */
export async function adviseOnExit(cluster: Cluster, error: EarlyExitError): Promise<RaftError> {
  const observation = await observeCluster(toTargetCluster(cluster)).catch(() => undefined);
  const type = observation?.nodes.find(({ id }) => id === error.node.id)?.probeFailure?.directory?.type ?? 'usable';
  if (observation === undefined || type === 'usable' || type === 'new') return error;
  const { steps } = diagnose(observation, { isLocal: true });
  const suggestions =
    steps.length === 0 ? [suggest('status', [], 'shows what to do')] : steps.flatMap((step) => step.suggestions);
  return new RaftError(error.code, error.summary, { suggestions, cause: error });
}
