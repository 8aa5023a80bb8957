import { EMPTY_BYTES } from '../../../lib/bytes.ts';
import { toRaftError } from '../../../lib/errors.ts';
import { decodePeers } from '../../../logfmt/peers-record.ts';
import type { LogIndex } from '../../../raft/model/brands.ts';
import type { MembershipRequest, ServiceStatus } from '../../../raft/service.ts';
import { PEERS_FILE } from '../../../raft/storage/layout.ts';
import type { SimCluster } from '../cluster.ts';
import { NEXT_RELEASE } from '../faults/releases.ts';
import { formatIncarnation, getNodeStatus, type SimNode } from '../node.ts';

const RESTART_DELAY_MS = 500;
const REPLACE_DELAY_MS = 3_000;
const CHANGE_RETRY_DELAY_MS = 2_000;

export interface SimMembers {
  readonly voters: readonly SimNode[];
  readonly learners: readonly SimNode[];
}

/**
 * Returns the commit index of `node` that `observer` has saved on disk; 0 if that record is about another data
 * directory (incarnation). The observer rejects a copy of the node's data that ends before this index.
 */
export function readRememberedCommitIndex(observer: SimNode, node: SimNode): number {
  const decoded = decodePeers(observer.disk.copyFiles().get(PEERS_FILE) ?? EMPTY_BYTES);
  const record = decoded.type === 'value' ? decoded.value.get(node.id) : undefined;
  return record?.incarnation === formatIncarnation(node) ? record.commitIndex : 0;
}

/**
 * Simulates a human operator: restarts stopped nodes, changes the membership, and brings back nodes that lost data,
 * as `raft node rejoin` does.
 */
export class SimOperator {
  readonly #cluster: SimCluster;
  readonly #log: (text: string) => void;
  /** The last membership that is known to be committed. */
  members: SimMembers;
  /** The memberships to reach next, in order. */
  readonly targetMemberships: SimMembers[] = [];
  /** The node that has lost data, until it is removed. There is at most one, because a majority must keep all data. */
  damagedNode: SimNode | undefined;
  /** Nodes that were started in order to join with the next membership change. */
  #joiningNodes: SimNode[] = [];
  readonly #stoppedSinceMs = new Map<SimNode, number>();
  #nextRequestAtMs = 0;
  /** The log index of `members`. A deposed leader may report an older configuration, which must not count as new. */
  #configurationIndex = 0;

  constructor(cluster: SimCluster, log: (text: string) => void) {
    this.#cluster = cluster;
    this.#log = log;
    this.members = { voters: cluster.nodes.filter(({ isInitialMember }) => isInitialMember), learners: [] };
  }

  /** The members and the nodes that are about to join, but not removed nodes that are still running. */
  get activeNodes(): readonly SimNode[] {
    return [...listSimMembers(this.members), ...this.#joiningNodes];
  }

  /** Whether no membership change is pending. */
  get isIdle(): boolean {
    return this.targetMemberships.length === 0;
  }

  /** Schedules the removal of `node` from the cluster, and its return with an empty disk. */
  scheduleReplacement(node: SimNode): void {
    const { voters, learners } = this.members;
    const excludeNode = (nodes: readonly SimNode[]) => nodes.filter((each) => each !== node);
    this.damagedNode = node;
    this.targetMemberships.push({ voters: excludeNode(voters), learners: excludeNode(learners) }, this.members);
    this.#nextRequestAtMs = this.#cluster.clock.nowMs() + REPLACE_DELAY_MS;
  }

  /** Restarts nodes that have stopped with an error. Call it periodically. */
  restartStopped(): void {
    const cluster = this.#cluster;
    const nowMs = cluster.clock.nowMs();
    for (const node of this.activeNodes) {
      const { failure } = node;
      const sinceMs = this.#stoppedSinceMs.get(node) ?? nowMs;
      this.#stoppedSinceMs.set(node, failure === undefined ? nowMs : sinceMs);
      if (failure === undefined || nowMs - sinceMs < RESTART_DELAY_MS || node === this.damagedNode) continue;
      this.#log(`node${node.id} stopped: ${failure.message}`);
      this.#stoppedSinceMs.delete(node);
      // An old release stops with these errors if its data or the leader requires the next release.
      if (failure.code === 'unsupported' || failure.code === 'configuration') node.release = NEXT_RELEASE;
      cluster.kill(node);
      cluster.start(node);
    }
  }

  /** Takes the next step towards the first of `targetMemberships`. Call it periodically. */
  advanceMembershipChange(onUnexpectedError: (error: unknown) => void): void {
    const [target] = this.targetMemberships;
    const nowMs = this.#cluster.clock.nowMs();
    const leader = target === undefined || nowMs < this.#nextRequestAtMs ? undefined : this.#cluster.findLeader();
    const status = leader && getNodeStatus(leader);
    if (target === undefined || leader === undefined || status === undefined) return;
    if (hasReachedMembership(status, target) && status.configuration.index > this.#configurationIndex)
      return this.#completeTarget(target, status);
    for (const node of listSimMembers(target)) this.#prepareMember(node, status);
    this.#nextRequestAtMs = nowMs + CHANGE_RETRY_DELAY_MS;
    leader.server
      ?.changeConfiguration(toMembershipRequest(target, status.configuration.index))
      .catch((error: unknown) => {
        const { code } = toRaftError(error);
        if (code === 'unexpected') onUnexpectedError(error);
        // A cluster can start at a new version of a user's machine before its level rises.
        if (code !== 'unsupported' || status.machineVersion === undefined) return;
        for (const node of this.#joiningNodes) if (node.release !== NEXT_RELEASE) this.#upgrade(node);
      })
      .finally(() => {
        if (this.targetMemberships[0] === target) this.#nextRequestAtMs = 0;
      });
  }

  /**
   * Upgrades one node per call, then raises the cluster's feature level. A release is identified by the highest level
   * that it supports. Call it periodically until it returns true.
   */
  advanceUpgrade(): boolean {
    const leader = this.#cluster.findLeader();
    const oldReleaseNode = this.activeNodes.find(({ release }) => release !== NEXT_RELEASE);
    if (leader === undefined) return false;
    if (oldReleaseNode !== undefined) this.#upgrade(oldReleaseNode);
    // `finishUpgrade` raises the level. It may be rejected while a node is still starting.
    else leader.server?.finishUpgrade().catch(() => {});
    return getNodeStatus(leader)?.level === NEXT_RELEASE;
  }

  /**
   * Upgrades nodes whose release is too old for the cluster's feature level. Such a node stops only if a leader
   * reaches it; otherwise it just logs a warning and does not vote.
   */
  upgradeTooOldNodes(nodes: readonly SimNode[]): void {
    const level = Math.max(...nodes.map((node) => getNodeStatus(node)?.level ?? 0));
    for (const node of nodes) if (node.release < level) this.#upgrade(node);
  }

  /** Starts a new member with an empty disk, or upgrades an existing one that is too old for the cluster. */
  #prepareMember(node: SimNode, { level = 0 }: ServiceStatus): void {
    if (!this.activeNodes.includes(node)) {
      this.#joiningNodes.push(node);
      node.isInitialMember = false;
      this.#cluster.replaceDisk(node);
      this.#cluster.start(node);
    } else if (node.release < level) this.#upgrade(node);
  }

  #upgrade(node: SimNode): void {
    this.#cluster.kill(node);
    node.release = NEXT_RELEASE;
    this.#cluster.start(node);
  }

  #completeTarget(target: SimMembers, { configuration }: ServiceStatus): void {
    this.#log(`the voters are ${target.voters.map(({ id }) => `node${id}`).join(', ')}`);
    this.targetMemberships.shift();
    this.members = target;
    this.#configurationIndex = configuration.index;
    this.#joiningNodes = [];
    this.damagedNode = undefined;
  }
}

export function toMembershipRequest({ voters, learners }: SimMembers, expectIndex: LogIndex | null): MembershipRequest {
  const toAddresses = (nodes: readonly SimNode[]) => nodes.map(({ id, address }) => ({ id, url: address }));
  return { voters: toAddresses(voters), learners: toAddresses(learners), expectIndex, isForced: false };
}

function listSimMembers({ voters, learners }: SimMembers): readonly SimNode[] {
  return [...voters, ...learners];
}

function hasReachedMembership({ members, configuration }: ServiceStatus, target: SimMembers): boolean {
  // `part` is the member's role: voter or learner.
  const hasTargetRole = ({ id, part }: (typeof members)[number]) =>
    (part === 'learner' ? target.learners : target.voters).some((node) => node.id === id);
  return (
    configuration.phase === 'stable' && members.length === listSimMembers(target).length && members.every(hasTargetRole)
  );
}
