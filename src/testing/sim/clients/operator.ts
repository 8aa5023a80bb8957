import { EMPTY_BYTES } from '../../../lib/bytes.ts';
import { toRaftError } from '../../../lib/errors.ts';
import { decodePeers } from '../../../logfmt/peers-record.ts';
import type { ServiceStatus } from '../../../raft/service.ts';
import { PEERS_FILE } from '../../../raft/storage/layout.ts';
import type { SimCluster } from '../cluster.ts';
import { NEXT_RELEASE } from '../faults/releases.ts';
import { nameIncarnation, type SimNode, statusOf } from '../node.ts';

/** In simulated milliseconds: how long it takes to notice a node that has stopped or lost data, and to give up a request. */
const RESTART_MS = 500;
const REPLACE_MS = 3_000;
const REQUEST_MS = 2_000;

export interface Members {
  readonly voters: readonly SimNode[];
  readonly learners: readonly SimNode[];
}

/** The commit index of `node` that another one has saved: a copy of its data that ends before it is refused. */
export function rememberedIndex(by: SimNode, node: SimNode): number {
  const decoded = decodePeers(by.disk.files().get(PEERS_FILE) ?? EMPTY_BYTES);
  const record = decoded.type === 'value' ? decoded.value.get(node.id) : undefined;
  return record?.incarnation === nameIncarnation(node) ? record.commitIndex : 0;
}

/** Restarts nodes that have stopped, changes the members, and brings back nodes that lost data as `raft node rejoin` does. */
export class Operator {
  readonly #cluster: SimCluster;
  readonly #note: (text: string) => void;
  /** The last configuration that is known to be committed. */
  members: Members;
  /** The ones to reach next, one after the other. */
  readonly goals: Members[] = [];
  /** The node that has lost data, until it is removed. At most one, because a majority must have all data. */
  impaired: SimNode | undefined;
  /** Nodes that were started for the next goal. */
  #joining: SimNode[] = [];
  readonly #stoppedMs = new Map<SimNode, number>();
  #askAtMs = 0;
  /** The index of `members` in the log. A deposed leader may still have an earlier configuration that looks like the goal. */
  #index = 0;

  constructor(cluster: SimCluster, note: (text: string) => void) {
    this.#cluster = cluster;
    this.#note = note;
    this.members = { voters: cluster.nodes.filter(({ isInitial }) => isInitial), learners: [] };
  }

  /** The members, and those that are about to be. Removed nodes run on until they notice it. */
  get inUse(): readonly SimNode[] {
    return [...allOf(this.members), ...this.#joining];
  }

  get isIdle(): boolean {
    return this.goals.length === 0;
  }

  replace(node: SimNode): void {
    const { voters, learners } = this.members;
    const others = (nodes: readonly SimNode[]) => nodes.filter((each) => each !== node);
    this.impaired = node;
    this.goals.push({ voters: others(voters), learners: others(learners) }, this.members);
    this.#askAtMs = this.#cluster.clock.nowMs() + REPLACE_MS;
  }

  /** Called now and then. */
  restartStopped(): void {
    const cluster = this.#cluster;
    const nowMs = cluster.clock.nowMs();
    for (const node of this.inUse) {
      const { failure } = node;
      const sinceMs = this.#stoppedMs.get(node) ?? nowMs;
      this.#stoppedMs.set(node, failure === undefined ? nowMs : sinceMs);
      if (failure === undefined || nowMs - sinceMs < RESTART_MS || node === this.impaired) continue;
      this.#note(`node${node.id} stopped: ${failure.message}`);
      this.#stoppedMs.delete(node);
      // An old program stops so if its data or the leader needs the next release.
      if (failure.code === 'unsupported' || failure.code === 'configuration') node.program = NEXT_RELEASE;
      cluster.kill(node);
      cluster.start(node);
    }
  }

  /** Called now and then: takes the next step towards the next goal. */
  changeMembers(unexpected: (error: unknown) => void): void {
    const [goal] = this.goals;
    const nowMs = this.#cluster.clock.nowMs();
    const leader = goal === undefined || nowMs < this.#askAtMs ? undefined : this.#cluster.leader();
    const status = leader && statusOf(leader);
    if (goal === undefined || leader === undefined || status === undefined) return;
    if (hasMembers(status, goal) && status.configuration.index > this.#index)
      return this.#reached(goal, status);
    for (const node of allOf(goal)) this.#prepare(node, status);
    const addresses = (nodes: readonly SimNode[]) => nodes.map(({ id, address }) => ({ id, url: address }));
    const request = {
      voters: addresses(goal.voters),
      learners: addresses(goal.learners),
      expectIndex: status.configuration.index,
      isForced: false,
    };
    this.#askAtMs = nowMs + REQUEST_MS;
    leader.server
      ?.changeConfiguration(request)
      .catch((error: unknown) => toRaftError(error).code === 'unexpected' && unexpected(error))
      .finally(() => {
        if (this.goals[0] === goal) this.#askAtMs = 0;
      });
  }

  /** Called now and then: upgrades the nodes and raises the level. True when that is done. */
  finishUpgrade(): boolean {
    const leader = this.#cluster.leader();
    const old = this.inUse.find(({ program }) => program !== NEXT_RELEASE);
    if (leader === undefined) return false;
    if (old !== undefined) this.#upgrade(old);
    // It may refuse: a node may still be starting.
    else leader.server?.finishUpgrade().catch(() => {});
    return statusOf(leader)?.level === NEXT_RELEASE;
  }

  /** A node whose release is too old for the cluster stops only if a leader reaches it. Otherwise it warns, and does not vote. */
  upgradeRefused(nodes: readonly SimNode[]): void {
    const level = Math.max(...nodes.map((node) => statusOf(node)?.level ?? 0));
    for (const node of nodes) if (node.program < level) this.#upgrade(node);
  }

  #prepare(node: SimNode, { level = 0 }: ServiceStatus): void {
    if (!this.inUse.includes(node)) {
      this.#joining.push(node);
      node.isInitial = false;
      this.#cluster.replaceDisk(node);
      this.#cluster.start(node);
    } else if (node.program < level) this.#upgrade(node);
  }

  #upgrade(node: SimNode): void {
    this.#cluster.kill(node);
    node.program = NEXT_RELEASE;
    this.#cluster.start(node);
  }

  #reached(goal: Members, { configuration }: ServiceStatus): void {
    this.#note(`the voters are ${goal.voters.map(({ id }) => `node${id}`).join(', ')}`);
    this.goals.shift();
    this.members = goal;
    this.#index = configuration.index;
    this.#joining = [];
    this.impaired = undefined;
  }
}

function allOf({ voters, learners }: Members): readonly SimNode[] {
  return [...voters, ...learners];
}

function hasMembers({ members, configuration }: ServiceStatus, goal: Members): boolean {
  const isRight = ({ id, part }: (typeof members)[number]) =>
    (part === 'learner' ? goal.learners : goal.voters).some((node) => node.id === id);
  return configuration.phase === 'stable' && members.length === allOf(goal).length && members.every(isRight);
}
