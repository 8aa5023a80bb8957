// Keeps the nodes of a cluster that a recovery gave up from running it beside the recovered one.

import { NodeProbe } from '../../client/node-probe.ts';
import { type NodeReport, SUPERSEDED_REASON } from '../../client/protocol/schema.ts';
import { RaftError } from '../../lib/errors.ts';
import { PEER_TIMEOUT_MS } from '../../lib/limits.ts';
import { sleep } from '../../lib/sys/sleep.ts';
import { suggest } from '../../lib/text/suggestion.ts';
import type { Credentials } from '../../net/tls/credentials.ts';
import { listAllMembers } from '../../raft/model/configuration.ts';
import type { LocalIdentity, OpenedStore } from '../../raft/ports.ts';
import type { StartupSettings } from '../startup-settings.ts';
import { listOtherUrls } from './find-cluster.ts';
import type { WaitReason } from './wait-reason.ts';

const POLL_MS = 1_000;

interface StartingNode {
  readonly options: StartupSettings & { readonly dataDir: string };
  readonly tls: { readonly credentials: Credentials } | undefined;
  readonly signal: AbortSignal;
  readonly waitReason: WaitReason;
  readonly onWaiting?: ((reason: WaitReason) => void) | undefined;
}

interface Finding {
  readonly self: LocalIdentity;
  readonly memberUrls: readonly string[];
  readonly successorUrl: string;
}

export class SupersededError extends RaftError {
  readonly finding: Finding;

  constructor(finding: Finding) {
    super('configuration', `This node's cluster was replaced by a recovery at ${finding.successorUrl}.`);
    this.finding = finding;
  }
}

interface MemberReport {
  readonly url: string;
  readonly report: NodeReport;
}

/** Throws `SupersededError` if the node must not vote. Silence never keeps a node from starting. */
export async function requireNoSuccessor(store: OpenedStore, { options, tls }: StartingNode): Promise<void> {
  const { self, recovered } = store;
  const latest = recovered.configurations.at(-1);
  const memberUrls = listOtherUrls(latest ? listAllMembers(latest.configuration) : store.members, options);
  const successorUrl = findSuccessor(self, await fetchReports(memberUrls, self, tls?.credentials));
  if (successorUrl !== undefined) throw new SupersededError({ self, memberUrls, successorUrl });
}

/** Returns the address of a cluster that was recovered from the node's own, unless the own one is still in use. */
function findSuccessor(self: LocalIdentity, members: readonly MemberReport[]): string | undefined {
  const successor = members.find(({ report: { recoveredFrom } }) =>
    [recoveredFrom?.clusterId, ...(recoveredFrom?.earlierIds ?? [])].includes(self.clusterId),
  );
  if (successor === undefined || members.some(({ report }) => followsLeader(report, self))) return undefined;
  // After a mistaken recovery, the restart of this node may be the only reason why the others have no leader.
  const hasRunBesideSuccessor = members
    .filter(({ report }) => report.status.clusterId === self.clusterId)
    .flatMap(({ report }) => report.stats.links ?? [])
    .some(
      ({ id, acceptedMs }) => id === self.id && acceptedMs !== null && acceptedMs < successor.report.stats.uptimeMs,
    );
  return hasRunBesideSuccessor ? undefined : successor.url;
}

/** Resolves once the old cluster has a leader, or the node must stop. A silent successor may only be restarting. */
export async function stayOut(life: StartingNode, { self, memberUrls, successorUrl }: Finding): Promise<void> {
  const { options, tls, signal, waitReason } = life;
  const rejoin = suggest('node rejoin', [{ 'data-dir': options.dataDir, server: successorUrl }]);
  waitReason.report(
    `${SUPERSEDED_REASON} at ${successorUrl}`,
    'warn',
    `To go back to the old cluster, stop the recovered one for good, and restart this node. To join the recovered one, stop this node, and run: ${rejoin}`,
  );
  life.onWaiting?.(waitReason);
  for (; !signal.aborted; await sleep(POLL_MS, signal)) {
    const members = await fetchReports(memberUrls, self, tls?.credentials);
    if (members.some(({ report }) => followsLeader(report, self))) return;
  }
}

function followsLeader({ status }: NodeReport, { clusterId }: LocalIdentity): boolean {
  return status.clusterId === clusterId && status.leaderId !== null;
}

/** Returns as soon as a member has a leader, so that a dead host does not delay an ordinary restart. */
async function fetchReports(
  urls: readonly string[],
  self: LocalIdentity,
  credentials: Credentials | undefined,
): Promise<readonly MemberReport[]> {
  using probe = new NodeProbe(credentials);
  const controller = new AbortController();
  const fetchReport = async (url: string) => {
    const result = await probe.fetchReport(url, { timeoutMs: PEER_TIMEOUT_MS, signal: controller.signal });
    if (result.type !== 'report') return [];
    if (followsLeader(result.report, self)) controller.abort();
    return [{ url, report: result.report }];
  };
  return (await Promise.all(urls.map(fetchReport))).flat();
}
