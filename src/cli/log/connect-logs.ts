// Import this lazily: a command that reads a local log must not load the network code.

import { type FetchReport, Link } from '../../client/link.ts';
import type { NodeStatus } from '../../client/protocol/schema.ts';
import { StoredLogClient } from '../../client/stored-log.ts';
import {
  assertOneCluster,
  fetchServerReport,
  findClientRejection,
  getFirstContactGraceMs,
  rejectOtherCluster,
  type ServerReport,
} from '../../client/survey.ts';
import { CLIENT_TIMEOUT_MS } from '../../lib/limits.ts';
import { repeatUntil } from '../../lib/sys/repeat-until.ts';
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
  const target = await findCluster(flags, 'read');
  const agents = new HttpAgents({}, target.credentials);
  const done = new AbortController();
  const isAnswer = ({ type }: ServerReport) => type === 'status';
  // A load balancer may still send some connections to a dead node, so one failure says little about its address.
  const fetchReport: FetchReport = (server, timeoutMs, cutoff) => {
    const stop = AbortSignal.any([done.signal, cutoff, signal].filter((each) => each !== undefined));
    let attemptCount = 0;
    const isFinal = (report: ServerReport) =>
      report.type === 'status' ||
      report.error.code !== 'unreachable' ||
      stop.aborted ||
      ++attemptCount === ATTEMPTS_MAX;
    return repeatUntil(() => fetchServerReport(agents, server, timeoutMs, stop), isFinal, RETRY_WINDOW_MS, 0);
  };
  const limits = { timeoutMs: getFirstContactGraceMs(CLIENT_TIMEOUT_MS), contactMs: CLIENT_TIMEOUT_MS, isAnswer };
  const reports = await new Link().survey(fetchReport, (ask) => Promise.all(target.servers.map(ask)), limits);
  done.abort();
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
