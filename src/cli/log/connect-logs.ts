// Import this lazily: a command that reads a local log must not load the network code.

import type { NodeStatus } from '../../client/protocol/schema.ts';
import { StoredLogClient } from '../../client/stored-log.ts';
import {
  assertOneCluster,
  fetchServerReport,
  findClientRejection,
  getFirstContactGraceMs,
  rejectOtherCluster,
} from '../../client/survey.ts';
import { linkSignals } from '../../lib/abort.ts';
import { CLIENT_TIMEOUT_MS } from '../../lib/limits.ts';
import { HttpAgents } from '../../net/http/agents.ts';
import type { TargetCluster } from '../../operate/target-cluster.ts';
import type { ServerFlags } from '../cluster/cluster-flags.ts';
import { findCluster } from '../cluster/find-cluster.ts';

const ATTEMPTS_MAX = 5;
const RETRY_WINDOW_MS = 1_000;

export interface LogConnection {
  readonly cluster: TargetCluster & { readonly clusterId: string };
  /** Of the node that answered first. One that has a leader is preferred if it is about as fast. */
  readonly status: NodeStatus;
  /** The address at which that node answered. */
  readonly server: string;
  readonly client: StoredLogClient;
}

/** Connects to the cluster of `--server`. Needs no leader. Errors: `unreachable`, `not-permitted`, `configuration`. */
export async function connectToLogs(flags: ServerFlags, signal?: AbortSignal): Promise<LogConnection> {
  const target = await findCluster(flags);
  const agents = new HttpAgents({}, target.credentials);
  const grace = new AbortController();
  const unlink = linkSignals(grace, signal);
  const reports = await Promise.all(
    target.servers.map(async (server) => {
      const report = await retryQuickFailure(
        () => fetchServerReport(agents, server, CLIENT_TIMEOUT_MS, grace.signal),
        (result) => result.type !== 'status' && result.error.code === 'unreachable' && !grace.signal.aborted,
      );
      if (report.type === 'status') setTimeout(() => grace.abort(), getFirstContactGraceMs(CLIENT_TIMEOUT_MS)).unref();
      return report;
    }),
  ).finally(unlink);
  signal?.throwIfAborted();
  const answers = reports.filter((report) => report.type === 'status');
  const answer = answers.find(({ status }) => status.leaderId !== null) ?? answers[0];
  if (answer === undefined)
    throw findClientRejection(reports)?.error ?? reports.find((report) => report.type !== 'status')?.error;
  const { server, status } = answer;
  assertOneCluster(reports.map((report) => rejectOtherCluster(report, status.clusterId)));
  const cluster = { ...target, clusterId: status.clusterId, choice: undefined };
  return { cluster, status, server, client: new StoredLogClient(cluster) };
}

/** A load balancer may still send some connections to a dead node, so one failure says little about its address. */
async function retryQuickFailure<T>(request: () => Promise<T>, hasFailed: (result: T) => boolean): Promise<T> {
  const deadlineMs = performance.now() + RETRY_WINDOW_MS;
  for (let attempt = 1; ; attempt++) {
    const result = await request();
    if (!hasFailed(result) || attempt === ATTEMPTS_MAX || performance.now() > deadlineMs) return result;
  }
}
