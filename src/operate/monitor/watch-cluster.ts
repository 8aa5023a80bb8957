import { join } from 'node:path';
import { NodeProbe } from '../../client/node-probe.ts';
import { Poller } from '../../client/repeated-request.ts';
import { RaftError, toRaftError } from '../../lib/errors.ts';
import type { KnownNode } from '../../lib/find-node.ts';
import { sleep } from '../../lib/sys/sleep.ts';
import { quoteShellArg } from '../../lib/text/shell-word.ts';
import type { ClusterPoller, FoundCluster } from '../found-cluster.ts';
import { buildOverview } from '../health/build-overview.ts';
import { estimateClockOffset } from '../health/clock-reading.ts';
import { HealedLinkFilter } from '../health/healing-links.ts';
import {
  buildObservation,
  type Observation,
  type ObservationContext,
  type PeerProbe,
  type ProbeFailure,
  type ProbeResult,
} from '../health/observation.ts';
import type { ClusterOverview } from '../health/overview.ts';
import { type PeerProbeRequest, planPeerProbes } from '../health/peer-probes.ts';
import { listRestartingNodes } from '../health/rules/restart-rule.ts';
import { ProblemDebouncer } from '../health/steady-problems.ts';
import { readLastError } from '../local/last-error.ts';
import { readLinkFaults } from '../local/link-faults.ts';
import { TLS_DIR } from '../local/names.ts';
import { findNodeProcess } from '../local/node-process.ts';
import { SeenEvents } from './seen-events.ts';
import { lastMinuteOf } from './timeline/cells.ts';
import { Timeline } from './timeline/timeline.ts';

/** A node that takes longer than this to answer is silent. Until then its last answer counts. */
const ANSWER_TIMEOUT_MS = 2_500;

/** The first overview waits for every answer. */
const FIRST_WAIT_MS = ANSWER_TIMEOUT_MS + 500;

/** Later overviews wait this long, and then use the last answers. */
const WAIT_MS = 400;

export interface WatchClusterOptions extends FoundCluster {
  readonly intervalMs: number;
  readonly signal?: AbortSignal;
}

/** The answers that this machine got directly, without the probes between nodes. */
interface DirectView {
  readonly answers: readonly ProbeResult[];
  readonly context: ObservationContext;
  readonly observation: Observation;
}

/**
 * Asks all nodes directly. Throws `not-permitted` if none answers because of its certificate or that of this command.
 */
export async function lookAtCluster(options: FoundCluster): Promise<ClusterOverview> {
  const watcher = options.watcher ?? new ClusterWatcher(options);
  try {
    return await watcher.poll(FIRST_WAIT_MS);
  } finally {
    watcher.close();
  }
}

/** What `lookAtCluster` judges by. */
export function observeCluster(options: FoundCluster): Promise<Observation> {
  const watcher = new ClusterWatcher(options);
  return watcher.observe(FIRST_WAIT_MS).finally(() => watcher.close());
}

/** The same as `lookAtCluster`, at once and then every `intervalMs`, until `signal`. */
export async function* watchCluster(options: WatchClusterOptions): AsyncGenerator<ClusterOverview> {
  const watcher = options.watcher ?? new ClusterWatcher(options);
  const { signal, intervalMs } = options;
  const steady = new ProblemDebouncer();
  const events = new SeenEvents();
  const timeline = new Timeline({ intervalMs });
  try {
    for (let waitMs = FIRST_WAIT_MS; signal?.aborted !== true; waitMs = WAIT_MS) {
      const seen = await watcher.poll(waitMs);
      const overview = { ...seen, events: events.after(seen) };
      timeline.add(overview);
      const beganMs = performance.now();
      const problems = steady.update(overview.problems, beganMs);
      // Nodes take what they remember with them when they die.
      yield { ...overview, problems, history: lastMinuteOf(timeline, overview) };
      const restMs = Math.max(0, intervalMs - (performance.now() - beganMs));
      await sleep(restMs, signal);
    }
  } finally {
    watcher.close();
  }
}

class ClusterWatcher implements ClusterPoller {
  readonly #options: FoundCluster;
  readonly #probe: NodeProbe;
  /** By address. */
  readonly #answers = new Poller<ProbeResult>();
  /** Results of probes between nodes, by their ids. Undefined if a node does not support them. */
  readonly #peerProbes = new Poller<PeerProbe | undefined>();
  readonly #healing = new HealedLinkFilter();
  /** When the current look began. */
  #lookMs = 0;
  /** When each address last answered with a report, in milliseconds since 1970. */
  readonly #answeredAtMs = new Map<string, number>();
  /** Names and addresses, also of nodes that no longer answer. */
  readonly #known = new Map<string, KnownNode>();

  constructor(options: FoundCluster) {
    this.#options = options;
    this.#probe = new NodeProbe(options.credentials);
    for (const { id, name, url } of options.cluster?.nodes ?? []) this.#known.set(id, { id, name, url });
  }

  async poll(waitMs: number): Promise<ClusterOverview> {
    const { cluster } = this.#options;
    return buildOverview(await this.observe(waitMs), {
      isLocal: cluster !== undefined,
      tlsDirectory: cluster && join(cluster.dir, TLS_DIR),
    });
  }

  async observe(waitMs: number): Promise<Observation> {
    this.#lookMs = performance.now();
    if (waitMs > WAIT_MS) {
      // Nodes that answer early can probe the others while those still have time to answer.
      const early = await this.#observeDirectly(WAIT_MS);
      void this.#probePeers(planPeerProbes(early.observation), waitMs);
    }
    const first = await this.#observeDirectly(waitMs);
    const hasLeader = first.observation.leader !== null;
    const { answers, context, observation: direct } = hasLeader ? first : await this.#refreshAnswers(first);
    this.#throwIfForbidden(answers);
    const peerProbes = await this.#probePeers(planPeerProbes(direct), waitMs);
    const lastErrors = await this.#lastErrors(direct);
    return buildObservation(answers, { ...context, peerProbes, lastErrors }, direct.atMs);
  }

  /** Asks the nodes directly. */
  async #observeDirectly(waitMs: number): Promise<DirectView> {
    const { servers } = this.#options;
    await this.#askAll(servers, waitMs);
    const members = this.#members();
    await this.#askAll(
      members.filter((url) => !servers.includes(url)),
      waitMs,
    );
    // If no node lists an address any more, its node was removed.
    this.#answers.retain([...servers, ...members]);
    return this.#combine();
  }

  /**
   * Nodes that answered at once may have named a leader that was just lost, or none. Until that one is known to be silent, they
   * have another one.
   */
  async #refreshAnswers({ observation }: DirectView): Promise<DirectView> {
    const answering = observation.nodes.filter(({ probeFailure }) => probeFailure === undefined);
    await this.#askAll(
      answering.map(({ url }) => url),
      WAIT_MS,
      performance.now(),
    );
    return this.#combine();
  }

  async #combine(): Promise<DirectView> {
    const { cluster, clusterId } = this.#options;
    // A node that has just been paused or cut off has not taken back what it reported before.
    const late = this.#answers.listWithLateness();
    const userCuts = cluster === undefined ? [] : (await readLinkFaults(cluster)).cuts;
    const answers = this.#healing.dropStaleLinks(late, userCuts, performance.now());
    // A node that has moved has left its address in the directory.
    const known = [...this.#known.values(), ...(cluster?.nodes ?? [])];
    const context = { known, clusterId, isCutByUser: userCuts.length > 0, userCuts };
    const observation = buildObservation(answers, context, Date.now());
    for (const { id, name, url, report } of observation.nodes)
      if (id !== null && report !== null)
        this.#known.set(id, { id, name: report.status.name ? name : null, url });
    return { answers, context, observation };
  }

  close(): void {
    this.#probe.close();
  }

  /** If no node accepts this client, the state of the cluster is unknown. */
  #throwIfForbidden(answers: readonly ProbeResult[]): void {
    const forbidden = answers.find(({ answer }) => answer.type === 'forbidden')?.answer;
    const isBlind = !answers.some(({ answer }) => answer.type === 'report');
    if (forbidden !== undefined && 'error' in forbidden && isBlind) throw forbidden.error;
  }

  /** Asks nodes that have not answered since then. */
  #askAll(urls: readonly string[], waitMs: number, sinceMs = this.#lookMs): Promise<void> {
    const answer = { type: 'silent', reason: 'there was no answer yet' } as const;
    const requests = urls.map((url) => ({
      key: url,
      initial: { url, answer },
      send: () => this.#askAndDate(url),
    }));
    return this.#answers.poll(requests, { waitMs, sinceMs });
  }

  async #askAndDate(url: string): Promise<ProbeResult> {
    const answer = await this.#askOne(url);
    if (answer.answer.type === 'report') this.#answeredAtMs.set(url, Date.now());
    return { ...answer, answeredAtMs: this.#answeredAtMs.get(url) };
  }

  async #askOne(url: string): Promise<ProbeResult> {
    const node = this.#options.cluster?.nodes.find((each) => each.url === url);
    // Some tools limit processor time by pausing a process again and again. It still answers, so only a missing answer
    // confirms the pause.
    const process = node && (await findNodeProcess(node).catch(toRaftError));
    const isPaused = process !== undefined && 'state' in process && process.state === 'paused';
    const askedMs = performance.now();
    const answer = await this.#probe.fetchReport(url, { timeoutMs: ANSWER_TIMEOUT_MS });
    if (answer.type === 'report') {
      const clock = estimateClockOffset(answer.report.stats.atMs, askedMs, performance.now());
      return { url, answer, clock };
    }
    if (isPaused) return { url, answer: { type: 'paused', reason: 'its process is paused' } };
    if (answer.type !== 'refused' || node === undefined) return { url, answer };
    const found = await findNodeProcess(node).catch(toRaftError);
    if (found instanceof RaftError) {
      // Its disk may be gone, which does not keep the others from serving.
      const { message, suggestions } = found;
      return { url, answer: { type: 'stopped', reason: message.replace(/\.$/, ''), suggestions } };
    }
    if (found.state === 'stopped')
      return { url, answer: { type: 'stopped', ...((await readLastError(node)) ?? { reason: '' }) } };
    if (found.waits !== undefined) {
      const suggestions = [`raft log repair ${quoteShellArg(node.name)}   # shows what can be done`];
      return { url, answer: { type: 'starting', reason: found.waits, suggestions, isDamaged: true } };
    }
    if (found.url === url) return { url, answer: { type: 'starting', reason: 'it does not listen yet' } };
    // It has moved. The node itself reports which members know its new address.
    const there = await this.#probe.fetchReport(found.url, { timeoutMs: ANSWER_TIMEOUT_MS });
    if (there.type === 'report') return { url: found.url, answer: there };
    const moved: ProbeFailure = { type: 'refused', reason: `it listens at ${found.url} now` };
    return { url, answer: moved };
  }

  /** Lets nodes probe each other, and drops the results of earlier probes that are no longer needed. */
  async #probePeers(questions: readonly PeerProbeRequest[], waitMs: number): Promise<readonly PeerProbe[]> {
    const requests = questions.map(({ url, from, to }) => ({
      key: `${from} ${to}`,
      initial: undefined,
      send: async () => {
        const answer = await this.#probe.fetchReportVia(url, to, { timeoutMs: ANSWER_TIMEOUT_MS });
        return answer === undefined ? undefined : { from, to, answer };
      },
    }));
    this.#peerProbes.retain(requests.map(({ key }) => key));
    await this.#peerProbes.poll(requests, { waitMs, sinceMs: this.#lookMs });
    return this.#peerProbes.listLast().filter((probe) => probe !== undefined);
  }

  /** Why nodes of a local cluster restart again and again. */
  async #lastErrors(observation: Observation): Promise<ReadonlyMap<string, string>> {
    const nodes = this.#options.cluster?.nodes ?? [];
    const errors = new Map<string, string>();
    for (const unsteady of listRestartingNodes(observation)) {
      const node = nodes.find(({ id }) => id === unsteady.node.id);
      const error = node && (await readLastError(node));
      if (node !== undefined && error !== undefined) errors.set(node.id, error.reason);
    }
    return errors;
  }

  #members(): readonly string[] {
    const reports = this.#answers
      .listLast()
      .flatMap(({ answer }) => (answer.type === 'report' ? answer.report : []));
    const members = reports.flatMap(({ status }) => status.members);
    return [...new Set(members.flatMap(({ url }) => url ?? []))];
  }
}
