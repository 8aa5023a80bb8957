// Asks what a followed node is doing. Import this lazily: it loads the network code.

import { dirname } from 'node:path';
import { NodeProbe } from '../../client/node-probe.ts';
import type { NodeStatus } from '../../client/protocol/schema.ts';
import { fetchServerReport } from '../../client/survey.ts';
import { linkSignals } from '../../lib/abort.ts';
import { HttpAgents } from '../../net/http/agents.ts';
import { SILENT_MEMBER_ERROR } from '../../operate/staging/mirrored-member.ts';
import type { TargetCluster } from '../../operate/target-cluster.ts';
import { createSystemProcessTable } from '../../raft/processes.ts';
import { readLiveLock } from '../../raft/storage/lock.ts';
import { findLocalCluster } from './find-log.ts';

const TIMEOUT_MS = 3_000;

/** `running`: the process exists, but its role is unknown. */
export type NodeState = 'leader' | 'follower' | 'without a leader' | 'running' | 'not answering' | 'not running';

export async function fetchLocalState(dataDir: string, id: string, signal: AbortSignal): Promise<NodeState> {
  const lock = await readLiveLock(dataDir, createSystemProcessTable());
  if (lock === undefined) return 'not running';
  // The node is starting, or a repair holds the lock.
  if (lock.url === undefined) return 'not answering';
  const credentials = (await findLocalCluster(dirname(dataDir)).catch(() => undefined))?.credentials;
  // Only a local cluster has a certificate at hand, so a deployed node with TLS cannot be asked whether it leads.
  if (lock.url.startsWith('https:') && credentials === undefined) return 'running';
  return await fetchMemberState({ servers: [lock.url], credentials }, id, signal);
}

/** Asks the member through whichever of `servers` leads to it. */
export async function fetchMemberState(
  { servers, credentials }: Pick<TargetCluster, 'servers' | 'credentials'>,
  id: string,
  signal: AbortSignal,
): Promise<NodeState> {
  using agents = new HttpAgents({}, credentials);
  const done = new AbortController();
  const unlink = linkSignals(done, signal);
  const ask = async (server: string) => {
    const report = await fetchServerReport(agents, server, TIMEOUT_MS, done.signal);
    if (report.type !== 'status') throw report.error;
    if (report.status.id === id) return toState(report.status);
    const relayed = await new NodeProbe(credentials, agents).fetchReportVia(server, id, {
      timeoutMs: TIMEOUT_MS,
      signal: done.signal,
    });
    if (relayed?.type !== 'report' || relayed.report.status.id !== id) throw SILENT_MEMBER_ERROR;
    return toState(relayed.report.status);
  };
  const state = await Promise.any(servers.map(ask)).catch(() => 'not answering' as const);
  unlink();
  done.abort();
  return state;
}

function toState({ role, leaderId }: NodeStatus): NodeState {
  if (role === 'leader') return role;
  return leaderId === null ? 'without a leader' : 'follower';
}
