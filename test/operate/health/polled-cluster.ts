// A simulated cluster under a light load, which is polled as `raft top --server` polls a real one.

import { requirePresent } from '../../../src/lib/assert.ts';
import { createPrng, nextInteger, type Prng } from '../../../src/lib/prng.ts';
import { KvMachine } from '../../../src/machines/kv/kv-machine.ts';
import { buildOverview } from '../../../src/operate/health/build-overview.ts';
import { buildObservation, type ProbeResult } from '../../../src/operate/health/observation.ts';
import type { ClusterOverview } from '../../../src/operate/health/overview.ts';
import { planPeerProbes } from '../../../src/operate/health/peer-probes.ts';
import { toMembershipRequest } from '../../../src/testing/sim/clients/operator.ts';
import { SimCluster, type SimClusterOptions } from '../../../src/testing/sim/cluster.ts';
import { formatIncarnation, getNodeStatus, type SimNode } from '../../../src/testing/sim/node.ts';
import { serverOf } from '../../support/sim-scenario.ts';

/** The reports of one poll are taken in any order, up to this far apart. */
const REPORT_SKEW_MS = 150;

export const getName = ({ id }: SimNode): string => `node${id}`;

export class PolledCluster extends SimCluster {
  readonly polls: ClusterOverview[] = [];
  readonly voters: readonly SimNode[];
  /** A node that is not started until it joins. */
  readonly spare: SimNode;
  readonly #prng: Prng;

  constructor(size: number, seed: number, options: Partial<SimClusterOptions> = {}) {
    super({
      seed,
      size: size + 1,
      initialSize: size,
      network: { delayMsMin: 0, delayMsMax: 2, lossProbability: 0 },
      diskMsMax: 1,
      limits: { segmentBytesMax: 65_536, segmentFillBytes: 1024 },
      createMachine: () => new KvMachine(),
      onApplied: () => {},
      ...options,
    });
    this.#prng = createPrng(seed);
    this.voters = this.nodes.slice(0, size);
    this.spare = requirePresent(this.nodes[size], 'spare node');
  }

  get leader(): SimNode {
    return requirePresent(this.findLeader(), 'leader');
  }

  getFollower(position = 0): SimNode {
    return requirePresent(this.voters.filter((node) => node !== this.leader)[position], 'follower');
  }

  async boot(timeoutMs = 500): Promise<this> {
    for (const node of this.nodes)
      node.timing = {
        electionTimeoutMsMin: timeoutMs,
        electionTimeoutMsMax: 2 * timeoutMs,
        heartbeatMs: timeoutMs / 5,
      };
    for (const node of this.voters) this.start(node);
    await this.watchUntil(() => this.findLeader() !== undefined);
    await this.watch(2_000);
    return this;
  }

  /** Returns the polls of the next `ms` simulated milliseconds. */
  watch(ms: number): Promise<readonly ClusterOverview[]> {
    const endMs = this.clock.nowMs() + ms;
    return this.watchUntil(() => this.clock.nowMs() >= endMs);
  }

  async watchUntil(isDone: () => boolean): Promise<readonly ClusterOverview[]> {
    const first = this.polls.length;
    while (!isDone()) {
      if (this.polls.length - first > 2_000) throw new Error('The scenario does not end.');
      if (this.findLeader()?.pausedWork === undefined) this.put('v')?.catch(() => {});
      this.polls.push(await this.#poll());
    }
    return this.polls.slice(first);
  }

  async watchDuring(operation: Promise<unknown>): Promise<void> {
    let isDone = false;
    const finished = operation.finally(() => {
      isDone = true;
    });
    await Promise.all([finished, this.watchUntil(() => isDone)]);
  }

  put(value: string, key = 'k'): Promise<unknown> | undefined {
    return this.findLeader()?.server?.command(Buffer.from(`put ${key} ${value}`));
  }

  async setMembers(voters: readonly SimNode[], learners: readonly SimNode[] = []): Promise<void> {
    for (const node of [...voters, ...learners]) if (node.generation === 0) this.start(node);
    const request = toMembershipRequest({ voters, learners }, serverOf(this.leader).status().configuration.index);
    await this.watchDuring(serverOf(this.leader).changeConfiguration(request, { timeoutMs: 120_000 }));
  }

  isolate(...group: readonly SimNode[]): void {
    this.isLinkBlocked = (from, to) => group.includes(from) !== group.includes(to);
  }

  async #poll(): Promise<ClusterOverview> {
    const nodes = this.nodes.filter(({ generation }) => generation > 0);
    const results: ProbeResult[] = [];
    for (const node of nodes)
      this.clock.after(nextInteger(this.#prng, 0, REPORT_SKEW_MS), () =>
        results.push({ url: node.address, response: this.#probe(node) }),
      );
    await this.clock.run(this.clock.nowMs() + REPORT_SKEW_MS);
    const atMs = this.clock.wallMs();
    const knownNodes = nodes.map((node) => ({ id: node.id, name: getName(node), url: node.address }));
    const getNode = (id: string) => requirePresent(this.nodes[Number(id) - 1], 'node');
    const peerProbes = planPeerProbes(buildObservation(results, { knownNodes }, atMs)).map(({ from, to }) => {
      const [a, b] = [getNode(from), getNode(to)];
      const isCut = this.isLinkBlocked(a, b) || this.isLinkBlocked(b, a);
      return { from, to, response: isCut ? ({ type: 'unreachable', reason: 'no route' } as const) : this.#probe(b) };
    });
    return buildOverview(buildObservation(results, { knownNodes, peerProbes }, atMs), { isLocal: false });
  }

  #probe(node: SimNode): ProbeResult['response'] {
    if (node.pausedWork !== undefined) return { type: 'silent', reason: 'there was no answer' };
    if (node.server === undefined || node.failure !== undefined) return { type: 'refused', reason: 'nothing listens' };
    const status = getNodeStatus(node);
    if (status === undefined) return { type: 'starting', reason: 'it is reading its log' };
    const identity = { clusterId: this.id, incarnation: formatIncarnation(node), pid: node.generation };
    const program = { version: `0.${node.release}.0`, machine: 'simulated' };
    return { type: 'report', report: { status: { ...status, ...identity, ...program }, stats: node.server.stats() } };
  }
}
