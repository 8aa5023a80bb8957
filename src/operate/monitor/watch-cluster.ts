// Polls the nodes of a cluster, has them probe each other where needed, and turns the responses into health overviews.

import { join } from 'node:path';
import { fetchNodeIdentity } from '../../client/node-identity.ts';
import { NodeProbe } from '../../client/node-probe.ts';
import { Poller } from '../../client/poller.ts';
import { RaftError, toRaftError } from '../../lib/errors.ts';
import type { KnownNode } from '../../lib/find-node.ts';
import { isInPod } from '../../lib/sys/container.ts';
import { sleep } from '../../lib/sys/sleep.ts';
import { findNextPodUrl } from '../../lib/text/pods.ts';
import { buildOverview } from '../health/build-overview.ts';
import { HealedLinkFilter } from '../health/healing-links.ts';
import { deferToPeers } from '../health/indirect-nodes.ts';
import {
  buildObservation,
  estimateClockOffset,
  listStatuses,
  type Observation,
  type ObservationContext,
  type PeerProbe,
  type ProbeFailure,
  type ProbeResult,
} from '../health/observation.ts';
import type { ClusterOverview } from '../health/overview.ts';
import { type PeerProbeRequest, planPeerProbes } from '../health/peer-probes.ts';
import { ProblemDebouncer } from '../health/problem-debouncer.ts';
import { listRestartingNodes } from '../health/rules/restart-rules.ts';
import { peekCluster } from '../local/cluster-file.ts';
import type { Cluster, ClusterNode } from '../local/cluster-format.ts';
import { readRemovedNodeIds } from '../local/current-members.ts';
import { examineDirectory } from '../local/examine-directory.ts';
import { readLinkFaults } from '../local/link-faults.ts';
import { TLS_DIR } from '../local/names.ts';
import { readNetworkEvents } from '../local/network-events.ts';
import { findNodeProcess, type NodeProcess } from '../local/node-process.ts';
import { readLastError } from '../local/output.ts';
import { readRequestedStopTimes, readStopCause } from '../local/stop-record.ts';
import { findUnfinished } from '../local/unfinished.ts';
import { withEvents } from '../recording/with-faults.ts';
import type { ClusterPoller, TargetCluster } from '../target-cluster.ts';
import { ContactTracker } from './contact-tracker.ts';
import { ClusterEventHistory } from './event-history.ts';
import { computeLastMinuteHistory } from './timeline/cells.ts';
import { Timeline } from './timeline/timeline.ts';

/** A node that takes longer than this to respond counts as unresponsive. */
const RESPONSE_TIMEOUT_MS = 2_500;

/** The first poll waits for every response. */
const FIRST_POLL_WAIT_MS = RESPONSE_TIMEOUT_MS + 500;

/** Later polls wait only this long, and use the previous response of slower nodes. */
const POLL_WAIT_MS = 400;

export interface WatchClusterOptions extends TargetCluster {
  readonly intervalMs: number;
  readonly signal?: AbortSignal;
}

/** An observation, and what it was built from. */
interface PollView {
  readonly results: readonly ProbeResult[];
  readonly context: ObservationContext;
  readonly observation: Observation;
}

/**
 * Polls the cluster once. `options.foreignPoller` is set for a cluster of another system, such as etcd. Throws
 * `not-permitted` if no node returns a report and a certificate was rejected.
 */
export async function fetchClusterOverview(options: TargetCluster): Promise<ClusterOverview> {
  const overview = await pollOnce(options);
  const podUrls = options.foreignPoller || !isInPod() ? [] : await findUnlistedPods(overview, options);
  return podUrls.length === 0 ? overview : await pollOnce({ ...options, servers: [...options.servers, ...podUrls] });
}

async function pollOnce(options: TargetCluster): Promise<ClusterOverview> {
  const poller = options.foreignPoller ?? new NativeClusterPoller(options);
  try {
    return await poller.poll(FIRST_POLL_WAIT_MS);
  } finally {
    poller.close();
  }
}

/** No member lists a pod that was removed, and has returned with its claim when the StatefulSet was scaled up. */
async function findUnlistedPods(overview: ClusterOverview, { credentials }: TargetCluster): Promise<readonly string[]> {
  const urls = overview.nodes.map(({ url }) => url);
  const ids = new Set(overview.nodes.map(({ id }) => id));
  const found: string[] = [];
  for (let url = findNextPodUrl(urls); url !== undefined; url = findNextPodUrl([url])) {
    const node = await fetchNodeIdentity(url, credentials).catch(() => undefined);
    // A wildcard name or a proxy can lead to a node that is listed already.
    if (node === undefined || ids.has(node.id)) break;
    ids.add(node.id);
    found.push(url);
  }
  return found;
}

/** Polls the cluster once and returns the raw observation from which an overview is built. */
export async function observeCluster(options: TargetCluster): Promise<Observation> {
  const poller = new NativeClusterPoller(options);
  return (await poller.observe(FIRST_POLL_WAIT_MS).finally(() => poller.close())).observation;
}

/** Yields an overview immediately, and then every `intervalMs` until `signal` is aborted. */
export async function* watchCluster(options: WatchClusterOptions): AsyncGenerator<ClusterOverview> {
  const poller = options.foreignPoller ?? new NativeClusterPoller(options);
  const { signal, intervalMs } = options;
  const contactTracker = options.localCluster ? undefined : new ContactTracker(options.servers);
  const problemDebouncer = new ProblemDebouncer();
  const eventHistory = new ClusterEventHistory();
  const timeline = new Timeline({ intervalMs });
  try {
    for (let waitMs = FIRST_POLL_WAIT_MS; signal?.aborted !== true; waitMs = POLL_WAIT_MS) {
      const rawOverview = await poller.poll(waitMs);
      const polledOverview = contactTracker?.update(rawOverview) ?? rawOverview;
      const overview = { ...polledOverview, events: eventHistory.update(polledOverview) };
      timeline.add(overview);
      const polledAtMs = performance.now();
      const problems = problemDebouncer.update(overview.problems, polledAtMs);
      // Take the history from the timeline built here: a node loses its own history when it exits.
      yield { ...overview, problems, history: computeLastMinuteHistory(timeline, overview) };
      await sleep(polledAtMs + intervalMs - performance.now(), signal);
    }
  } finally {
    poller.close();
  }
}

/** Polls this program's nodes, as opposed to etcd, Consul, Nomad or Vault. A probe requests a node's report. */
class NativeClusterPoller implements ClusterPoller {
  readonly #options: TargetCluster;
  readonly #probeClient: NodeProbe;
  /** The last response from each URL. */
  readonly #responses = new Poller<ProbeResult>();
  /** The results of probes between nodes, keyed by both ids. A result is undefined if the node cannot probe peers. */
  readonly #peerProbes = new Poller<PeerProbe | undefined>();
  readonly #healedLinkFilter = new HealedLinkFilter();
  /** When the current poll started, on the monotonic clock. */
  #pollStartedAtMs = 0;
  /** When each address last answered with a report, in milliseconds since 1970. */
  readonly #lastReportAtMs = new Map<string, number>();
  /** The addresses that the nodes last listed as members. They are still polled if all nodes are down. */
  #memberUrls: readonly string[] = [];
  /** The nodes seen so far, so that they keep their names when they are down. Keyed by id, or by a second address. */
  readonly #knownNodes = new Map<string, KnownNode>();
  #lastClusterId: string | undefined;
  /** Read once per outage: the logs are long, and do not change while no member runs. */
  #removedIds: readonly string[] | undefined;

  constructor(options: TargetCluster) {
    this.#options = options;
    this.#probeClient = new NodeProbe(options.credentials);
    for (const { id, name, url } of options.localCluster?.nodes ?? []) this.#knownNodes.set(id, { id, name, url });
  }

  async poll(waitMs: number): Promise<ClusterOverview> {
    const { localCluster, servers } = this.#options;
    // Read first, so that no event is later than the overview.
    const networkEvents = localCluster ? await readNetworkEvents(localCluster) : [];
    const { results, context, observation } = await this.observe(waitMs);
    const judged = results.map((each) => deferToPeers(each, observation, servers));
    const overview = buildOverview(localCluster ? observation : buildObservation(judged, context, observation.atMs), {
      isLocal: localCluster !== undefined,
      isInPod: isInPod(),
      tlsDirectory: localCluster && join(localCluster.dir, TLS_DIR),
    });
    return withEvents(overview, networkEvents);
  }

  async observe(waitMs: number): Promise<PollView> {
    this.#pollStartedAtMs = performance.now();
    if (waitMs > POLL_WAIT_MS) {
      // This poll may wait long for slow nodes, so start the peer probes early and let them run meanwhile.
      const earlyView = await this.#observeDirectly(POLL_WAIT_MS);
      void this.#probePeers(planPeerProbes(earlyView.observation), waitMs);
    }
    const firstView = await this.#observeDirectly(waitMs);
    const hasLeader = firstView.observation.leader !== null;
    const { results, context, observation } = hasLeader
      ? firstView
      : await this.#reprobeResponsiveNodes(firstView, waitMs);
    throwIfForbidden(results);
    const peerProbes = await this.#probePeers(planPeerProbes(observation), waitMs);
    const restartCauses = await this.#readRestartCauses(observation);
    for (const { id, name } of listStatuses(peerProbes))
      if (!this.#knownNodes.has(id)) this.#knownNodes.set(id, { id, name: name || null, url: '' });
    const fullContext = {
      ...context,
      peerProbes,
      ...restartCauses,
      removedIds: await this.#readRemovedIds(observation),
    };
    return { results, context: fullContext, observation: buildObservation(results, fullContext, observation.atMs) };
  }

  /** Probes the configured servers, and then the other members that they report. */
  async #observeDirectly(waitMs: number): Promise<PollView> {
    const { servers } = this.#options;
    await this.#probeAll(servers, waitMs);
    const members = listStatuses(this.#responses.listLastResponses()).flatMap((status) => status.members);
    if (members.length > 0) this.#memberUrls = [...new Set(members.flatMap(({ url }) => url ?? []))];
    const discoveredUrls = this.#memberUrls.filter((url) => !servers.includes(url));
    await this.#probeAll(discoveredUrls, waitMs);
    // Forget addresses that no node lists any more: their nodes were removed.
    this.#responses.retainOnly([...servers, ...this.#memberUrls]);
    return this.#buildDirectView();
  }

  /** Probes again: a leader may have been elected while this poll waited for the old leader to time out. */
  async #reprobeResponsiveNodes({ observation }: PollView, waitMs: number): Promise<PollView> {
    const urls = observation.nodes.filter(({ probeFailure }) => probeFailure === undefined).map(({ url }) => url);
    await this.#probeAll(urls, waitMs, performance.now());
    return this.#buildDirectView();
  }

  async #buildDirectView(): Promise<PollView> {
    const { localCluster, servers } = this.#options;
    // Mark a response as late if a newer request is still pending: the node may have just been paused or partitioned.
    const responses = this.#responses.listWithLateFlag();
    // The links that the user has blocked to simulate a partition.
    const userCuts = localCluster === undefined ? [] : (await readLinkFaults(localCluster)).cuts;
    const results = this.#healedLinkFilter.dropStaleLinks(responses, userCuts, performance.now());
    // Events also name nodes that were added or removed between two polls. Only the current file has their names.
    const current = localCluster && (await peekCluster(localCluster.dir));
    const names = current ? [...current.nodes, ...current.removed].map(({ id, name }) => ({ id, name, url: '' })) : [];
    // Also include the nodes of `cluster.json`, which still lists the old address of a node that has moved.
    const knownNodes = [...this.#knownNodes.values(), ...(localCluster?.nodes ?? []), ...names];
    // If a tunnel drops, another cluster at the advertised addresses must not take the place of this one.
    const isServerUp = results.some(({ url, response }) => servers.includes(url) && response.type === 'report');
    const clusterId = this.#options.clusterId ?? (isServerUp ? undefined : this.#lastClusterId);
    const unfinished = current && (await findUnfinished(current, { readsLog: false }).catch(() => undefined));
    const context = { knownNodes, clusterId, servers, isCutByUser: userCuts.length > 0, userCuts, unfinished };
    const observation = buildObservation(results, context, Date.now());
    this.#lastClusterId = observation.membershipSource?.clusterId ?? this.#lastClusterId;
    this.#rememberNodes(observation, results);
    return { results, context, observation };
  }

  #rememberNodes({ nodes }: Observation, results: readonly ProbeResult[]): void {
    for (const { id, name, url, report } of nodes) {
      if (id === null || report === null) continue;
      // A retired node keeps its name for old events, but not an address that another node has taken over.
      for (const [key, old] of this.#knownNodes)
        if (old.url === url && old.id !== id) this.#knownNodes.set(key, { ...old, url: '' });
      this.#knownNodes.set(id, { id, name: report.status.name ? name : null, url });
    }
    // The user may know a node by another address than its peers do, such as `localhost`.
    for (const { url, response } of results) {
      const node = response.type === 'report' ? this.#knownNodes.get(response.report.status.id) : undefined;
      if (node !== undefined && nodes.every((each) => each.url !== url)) this.#knownNodes.set(url, { ...node, url });
    }
  }

  close(): void {
    this.#probeClient.close();
  }

  /** Probes the nodes that have not responded since `freshSinceMs`, and waits for them for up to `waitMs`. */
  #probeAll(urls: readonly string[], waitMs: number, freshSinceMs = this.#pollStartedAtMs): Promise<void> {
    const pendingResponse = { type: 'silent', reason: 'there was no answer yet' } as const;
    const requests = urls.map((url) => ({
      key: url,
      initial: { url, response: pendingResponse },
      send: () => this.#probeAndTimestamp(url),
    }));
    return this.#responses.poll(requests, { waitMs, freshSinceMs });
  }

  async #probeAndTimestamp(url: string): Promise<ProbeResult> {
    const result = await this.#probeNode(url);
    if (result.response.type === 'report') this.#lastReportAtMs.set(url, Date.now());
    return { ...result, answeredAtMs: this.#lastReportAtMs.get(url) };
  }

  /** Probes one address. If that fails for a node of a local cluster, inspects its process to find the reason. */
  async #probeNode(url: string): Promise<ProbeResult> {
    const cluster = this.#options.localCluster;
    const node = cluster?.nodes.find((each) => each.url === url);
    // Report a pause only if the probe fails too. Some tools limit CPU time by pausing a process repeatedly, and such a
    // process still responds.
    const readState = async () => node && (await findNodeProcess(node).catch(() => undefined))?.state;
    const stateBefore = await readState();
    const sentAtMs = performance.now();
    const response = await this.#probeClient.fetchReport(url, { timeoutMs: RESPONSE_TIMEOUT_MS });
    if (response.type === 'report') {
      const clockOffset = estimateClockOffset(response.report.stats.atMs, sentAtMs, performance.now());
      return { url, response, clock: clockOffset };
    }
    const stateAfter = await readState();
    const isStopped = stateBefore === 'stopped' && stateAfter === 'stopped';
    if (isStopped && mayBeOtherProgram(response))
      return { url, response: { type: 'stranger', reason: 'no process holds its directory, but its port is in use' } };
    if (stateBefore === 'paused' || (response.type === 'silent' && stateAfter === 'paused'))
      return { url, response: { type: 'paused', reason: 'its process is paused' } };
    // `refused` means that nothing listens at the address.
    const isAbsent = response.type === 'refused' || (isStopped && response.type === 'unreachable');
    if ((!isAbsent && response.type !== 'starting') || !cluster || !node) return { url, response };
    const nodeProcess = await findNodeProcess(node).catch(toRaftError);
    // If the lock cannot be read, the disk may be gone. That must not fail the poll: the other nodes can still serve.
    if (nodeProcess instanceof RaftError || nodeProcess.state === 'stopped')
      return { url, response: response.type === 'starting' ? response : await explainStop(node, cluster, nodeProcess) };
    // A node that waits to replace damaged data answers that it is starting. Only its lock shows the damage.
    if (nodeProcess.waitReason !== undefined)
      return { url, response: { type: 'starting', reason: nodeProcess.waitReason, isRebuilding: true } };
    if (response.type === 'starting') return { url, response };
    if (nodeProcess.url === url) return { url, response: { type: 'starting', reason: 'it is not listening yet' } };
    // The node listens at a new address. Its own report shows which members know that address.
    const responseAtNewUrl = await this.#probeClient.fetchReport(nodeProcess.url, { timeoutMs: RESPONSE_TIMEOUT_MS });
    if (responseAtNewUrl.type === 'report') return { url: nodeProcess.url, response: responseAtNewUrl };
    return { url, response: { type: 'refused', reason: `it now listens at ${nodeProcess.url}` } };
  }

  /** Asks nodes to probe each other, and drops the results of earlier probes that are no longer needed. */
  async #probePeers(probes: readonly PeerProbeRequest[], waitMs: number): Promise<readonly PeerProbe[]> {
    const requests = probes.map(({ url, from, to }) => ({
      key: `${from} ${to}`,
      initial: undefined,
      send: async () => {
        const response = await this.#probeClient.fetchReportVia(url, to, { timeoutMs: RESPONSE_TIMEOUT_MS });
        return response === undefined ? undefined : { from, to, response };
      },
    }));
    this.#peerProbes.retainOnly(requests.map(({ key }) => key));
    await this.#peerProbes.poll(requests, { waitMs, freshSinceMs: this.#pollStartedAtMs });
    return this.#peerProbes.listLastResponses().filter((probe) => probe !== undefined);
  }

  async #readRemovedIds({ membershipSource }: Observation): Promise<readonly string[] | undefined> {
    const { localCluster } = this.#options;
    if (membershipSource !== null || localCluster === undefined) this.#removedIds = undefined;
    else this.#removedIds ??= await readRemovedNodeIds((await peekCluster(localCluster.dir)) ?? localCluster);
    return this.#removedIds;
  }

  /** Reads from the output of each local node that restarts repeatedly why it stopped. */
  async #readRestartCauses(observation: Observation): Promise<Pick<Observation, 'lastErrors' | 'requestedStops'>> {
    const nodes = this.#options.localCluster?.nodes ?? [];
    const lastErrors = new Map<string, string>();
    const requestedStops = new Map<string, readonly number[]>();
    for (const restarting of listRestartingNodes(observation)) {
      const node = nodes.find(({ id }) => id === restarting.node.id);
      if (node === undefined) continue;
      const error = await readLastError(node);
      if (error !== undefined) lastErrors.set(node.id, error.reason);
      requestedStops.set(node.id, await readRequestedStopTimes(node));
    }
    return { lastErrors, requestedStops };
  }
}

/** Whether something has accepted the connection, and has not shown itself to be a node. */
function mayBeOtherProgram({ type, denial }: ProbeFailure): boolean {
  return type === 'silent' || denial?.cause === 'server-without-tls';
}

/** The directory shows what is wrong now. The last error is only history, and never keeps a node from being started. */
async function explainStop(
  node: ClusterNode,
  cluster: Cluster,
  lockResult: NodeProcess | RaftError,
): Promise<ProbeFailure> {
  // A command may have changed the node's entry since `raft top` read it.
  const current = (await peekCluster(cluster.dir)) ?? cluster;
  const { directory, reason } = await examineDirectory(current.nodes.find(({ id }) => id === node.id) ?? node, current);
  const stopped = { type: 'stopped', directory } as const;
  if (reason !== undefined) return { ...stopped, reason };
  if (lockResult instanceof RaftError) return { ...stopped, reason: lockResult.message.replace(/\.$/, '') };
  const error = await readLastError(node);
  if (error !== undefined) return { ...stopped, reason: `its last run ended with "${error.reason}"` };
  return { ...stopped, reason: '', stopCause: await readStopCause(node) };
}

/** Throws if no node accepts this client, because the state of the cluster is then unknown. */
function throwIfForbidden(results: readonly ProbeResult[]): void {
  const forbidden = results.find(({ response }) => response.type === 'forbidden')?.response;
  if (forbidden !== undefined && 'error' in forbidden && listStatuses(results).length === 0) throw forbidden.error;
}
