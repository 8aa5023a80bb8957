import { formatDuration } from '../../lib/text/format.ts';
import type { ClusterOverview, NodeOverview } from '../health/overview.ts';

/** Tells a failure of this host's link from a failure of the cluster, by how the nodes were reached before. */
export class ContactTracker {
  readonly #servers: readonly string[];
  /** Whether a node last responded at this address of its own, rather than through a tunnel or a peer. */
  readonly #isDirect = new Map<string, boolean>();
  #lastSeen: ClusterOverview | undefined;
  #lostSinceMs: number | undefined;

  constructor(servers: readonly string[]) {
    this.#servers = servers;
  }

  /** Returns the overview without the failures that only this host's link suggests. */
  update(overview: ClusterOverview): ClusterOverview {
    const { atMs, nodes, leader, events } = overview;
    const lastSeen = this.#lastSeen;
    const running = nodes.filter(({ state }) => state === 'running');
    if (running.length === 0) return lastSeen ? this.#explainSilence(overview, lastSeen) : overview;
    // The link can fail between a node's own report and those that it relays. The rest then looks like a lost quorum.
    const hasVanished = (node: NodeOverview) => node.isUnobserved && this.#isDirect.has(node.url);
    const seesLeader = running.some(({ id }) => id === leader);
    if (lastSeen && !seesLeader && nodes.some(hasVanished)) return this.#reportLoss(overview, lastSeen);
    for (const { url, reachable, advertisedUrl } of running) this.#isDirect.set(url, reachable && !advertisedUrl);
    const sinceMs = this.#lostSinceMs;
    [this.#lastSeen, this.#lostSinceMs] = [overview, undefined];
    if (sinceMs === undefined) return overview;
    const message = `this host regained contact after ${formatDuration(atMs - sinceMs, 'compact')}`;
    return { ...overview, events: [{ atMs, node: '', type: 'other', message }, ...events] };
  }

  /** Without peers to ask, only a refusal or a response at a node's own address shows its state. */
  #explainSilence(overview: ClusterOverview, lastSeen: ClusterOverview): ClusterOverview {
    const reached = overview.nodes.filter(
      ({ url, state }) => this.#isDirect.get(url) && state !== 'silent' && state !== 'unreachable',
    );
    if (reached.length === 0) return this.#reportLoss(overview, lastSeen);
    this.#lostSinceMs = undefined;
    if (lastSeen.nodes.every(({ url }) => this.#isDirect.get(url) !== false)) return overview;
    const nodes = lastSeen.nodes.map((node) => reached.find(({ url }) => url === node.url) ?? toUnobserved(node));
    return { ...overview, nodes };
  }

  #reportLoss(overview: ClusterOverview, lastSeen: ClusterOverview): ClusterOverview {
    const { system, nodes } = lastSeen;
    // While a request hangs, polls repeat the previous response.
    const sinceMs = Math.max(...nodes.map(({ answeredAtMs }) => answeredAtMs ?? 0)) || lastSeen.atMs;
    this.#lostSinceMs = sinceMs;
    const message = 'This host has lost contact with the cluster. The nodes may still be running.';
    const suggestions = [`Check the tunnel or network to ${this.#servers.join(', ')}, or connect to another node.`];
    return {
      ...overview,
      ...(system && { system: { ...system, answers: [] } }),
      lostContact: { sinceMs, nodes },
      leader: null,
      writes: 'unknown',
      nodes: nodes.map(toUnobserved),
      problems: [{ code: 'out-of-reach', nodes: [], message, suggestions }],
      ...(overview.steps && { steps: [] }),
    };
  }
}

function toUnobserved(node: NodeOverview): NodeOverview {
  const { answeredAtMs, lastHeardAtMs: _heard, electionTimeoutMs: _timeout, snapshotIndex: _index, ...rest } = node;
  const measurements = Object.entries(rest).filter(([, value]) => typeof value === 'number');
  return {
    ...rest,
    ...Object.fromEntries(measurements.map(([key]) => [key, null])),
    answeredAtMs,
    role: null,
    version: null,
    state: 'unreachable',
    isUnobserved: true,
    reachable: false,
    reason: 'this host has lost contact',
  };
}
