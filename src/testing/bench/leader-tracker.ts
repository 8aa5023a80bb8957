// Decides which node gets the load of `raft bench` while the leader changes.

import type { NodeStatus } from '../../client/protocol/schema.ts';
import { fetchServerReport } from '../../client/survey.ts';
import { CLIENT_TIMEOUT_MS, STATUS_TIMEOUT_MS } from '../../lib/limits.ts';
import { isLoopbackUrl } from '../../lib/node-url.ts';
import { sleep } from '../../lib/sys/sleep.ts';
import { HttpAgents } from '../../net/http/agents.ts';
import type { Credentials } from '../../net/tls/credentials.ts';

interface TrackerOptions {
  /** The first node to get the load, and its status. */
  readonly url: string;
  readonly status: NodeStatus;
  /** The addresses in `--server`, which may forward the load. Without them, only nodes on this host are used. */
  readonly givenUrls: readonly string[] | undefined;
  /** Whether the members' own addresses are out of reach, as behind a tunnel. */
  readonly isDetour: boolean;
}

const POLL_MS = 100;
/** The time between polls while the leader is in doubt. It adds to the measured gap. */
export const SEARCH_POLL_MS = 25;

export class LeaderTracker {
  /** The node that gets new requests, and its last status. */
  url: string;
  status: NodeStatus;
  /** The address of the leader, if it has moved to a host that needs `--server`. */
  remoteLeaderUrl: string | undefined;
  /** Set after a request fails, until a node is found that can serve the next one. */
  isLost = false;
  readonly #options: TrackerOptions;
  readonly #knownUrls: Set<string>;
  /** When each node last reported that it has a leader. */
  readonly #servingAtMs = new Map<string, number>();

  constructor(options: TrackerOptions) {
    this.#options = options;
    this.#knownUrls = new Set([options.url, ...(options.givenUrls ?? [])]);
    this.url = options.url;
    this.status = options.status;
    this.observe(options.url, options.status);
  }

  /**
   * Polls until `signal` aborts. A paused or isolated leader leaves its requests unanswered, so this closes the
   * connections to such a node once another has taken over.
   */
  async follow(
    connections: readonly { readonly url: string; close(): void }[],
    credentials: Credentials | undefined,
    signal: AbortSignal,
  ): Promise<void> {
    using agents = new HttpAgents({ keepAlive: true }, credentials);
    const pendingUrls = new Set<string>();
    const poll = async (url: string) => {
      pendingUrls.add(url);
      const report = await fetchServerReport(agents, url, CLIENT_TIMEOUT_MS, signal);
      pendingUrls.delete(url);
      if (report.type === 'status') this.observe(url, report.status);
    };
    while (!signal.aborted) {
      const isSearching = this.isLost || !this.#isServing(this.url, 2 * POLL_MS);
      const isSettled = !isSearching && this.status.role === 'leader';
      const urls = isSettled ? [this.url, ...connections.map(({ url }) => url)] : this.#knownUrls;
      // Not awaited: a silent node must not delay the next poll of the others.
      for (const url of urls) if (!pendingUrls.has(url)) void poll(url);
      for (const each of connections) if (each.url !== this.url && !this.#isServing(each.url)) each.close();
      await sleep(isSearching ? SEARCH_POLL_MS : POLL_MS, signal);
    }
  }

  observe(url: string, status: NodeStatus): void {
    if (status.clusterId !== this.status.clusterId || status.term < this.status.term) return;
    const { givenUrls, isDetour } = this.#options;
    const isAllowed = (address: string) => givenUrls !== undefined || isLoopbackUrl(address);
    for (const member of isDetour ? [] : status.members)
      if (member.url !== null && isAllowed(member.url)) this.#knownUrls.add(member.url);
    if (url === this.url) this.status = status;
    if (status.leaderId === null) return;
    this.#servingAtMs.set(url, performance.now());
    this.remoteLeaderUrl = status.leaderUrl === null || isAllowed(status.leaderUrl) ? undefined : status.leaderUrl;
    // A node that is only slow keeps the load.
    const isReplaced = !this.#isServing(this.url) && (status.term > this.status.term || (isDetour && this.isLost));
    const canForward = givenUrls?.includes(url) && (url === this.url || isReplaced);
    if (!canForward && (isDetour || status.role !== 'leader')) return;
    this.url = url;
    this.status = status;
    this.isLost = false;
  }

  #isServing(url: string, withinMs = STATUS_TIMEOUT_MS): boolean {
    return performance.now() - (this.#servingAtMs.get(url) ?? 0) < withinMs;
  }
}
