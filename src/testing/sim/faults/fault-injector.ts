import type { Request } from '../../../raft/core/messages.ts';
import type { NodeId } from '../../../raft/model/brands.ts';
import type { EdgeCaseClient } from '../clients/edge-case-client.ts';
import type { SimOperator } from '../clients/operator.ts';
import type { SimCluster } from '../cluster.ts';
import type { SimNode } from '../node.ts';
import type { Tap } from '../taps.ts';
import type { CriticalMoment } from './critical-moments.ts';

/** Whether packets from one node to another are dropped. */
type LinkBlocker = (from: SimNode, to: SimNode) => boolean;

interface FaultParameters {
  readonly durationMs: number;
  /** A random 32-bit integer from which the fault derives its remaining choices. */
  readonly random: number;
}

export interface FaultDefinition {
  /** The text that follows the node's name in the transcript, such as "loses power". */
  readonly description: string;
  /** If set, the fault always waits until a node reaches this point in its work, such as just after a vote. */
  readonly moment?: CriticalMoment;
  /** For one of `INDEPENDENT_FAULTS`, the share of the plans that include it. */
  readonly probability?: number;
  /** Whether the fault can hit this node now. By default it always can. */
  readonly isPossible?: (injector: FaultInjector, node: SimNode) => boolean;
  readonly inject: (injector: FaultInjector, node: SimNode, params: FaultParameters) => void;
}

/** The building blocks of simulated faults: restarts, partitions, disk damage and timers, and `heal` to undo them. */
export class FaultInjector {
  readonly cluster: SimCluster;
  readonly operator: SimOperator;
  readonly edgeCaseClient: EdgeCaseClient;
  readonly healthyNetwork: SimCluster['network'];
  /** For each node that receives duplicate requests, the delay of the duplicate. */
  readonly duplicateDelaysMs = new Map<SimNode, number>();
  /** Tells a node's current process that a peer has exited. */
  readonly exitReporters = new Map<SimNode, (peer: NodeId) => void>();
  /** Nodes with a pending disk error, crash or shutdown. `heal` restarts them. */
  readonly nodesAwaitingCrash = new Set<SimNode>();
  readonly #linkBlockers = new Set<LinkBlocker>();
  readonly #duplicatedRequests = new WeakSet<Request>();
  #healCount = 0;

  constructor(
    cluster: SimCluster,
    operator: SimOperator,
    client: EdgeCaseClient,
    knowsOfDataLoss: (node: SimNode) => boolean,
  ) {
    this.cluster = cluster;
    this.operator = operator;
    this.edgeCaseClient = client;
    this.healthyNetwork = cluster.network;
    // If a node runs on an old copy of its disk, only its `witnesses`, the peers that saw its later data, can detect
    // the rollback. Safety is not guaranteed if the node forms a majority without them (docs/concepts.md), so block
    // its links to all other peers until it has learned of its data loss.
    const isHiddenFromPeer: LinkBlocker = (rolledBackNode, peer) =>
      rolledBackNode.witnesses?.includes(peer) === false && rolledBackNode !== peer && !knowsOfDataLoss(rolledBackNode);
    cluster.isLinkBlocked = (from, to) =>
      isHiddenFromPeer(from, to) ||
      isHiddenFromPeer(to, from) ||
      (this.#linkBlockers.size > 0 && [...this.#linkBlockers].some((isBlocked) => isBlocked(from, to)));
  }

  /** Undoes all faults, and cancels the remaining steps of multi-step faults. */
  heal(): void {
    const { cluster, operator } = this;
    this.#healCount++;
    this.#linkBlockers.clear();
    this.duplicateDelaysMs.clear();
    cluster.network = this.healthyNetwork;
    for (const node of cluster.nodes) {
      node.diskMsMax = undefined;
      node.syncMs = 0;
      node.packetBytesMax = Number.POSITIVE_INFINITY;
      node.linkDelayMs = 0;
      node.refusesConnections = false;
      node.disk.limitSpace(Number.POSITIVE_INFINITY);
      cluster.resume(node);
      const isDown = node.server === undefined && operator.activeNodes.includes(node);
      if (this.nodesAwaitingCrash.delete(node) || node.isDiskHung || isDown) this.restart(node);
    }
  }

  /** Runs `action` after `delayMs`, unless `heal` is called first. */
  readonly after = (delayMs: number, action: () => void): void => {
    const healCount = this.#healCount;
    this.cluster.clock.after(delayMs, () => {
      if (healCount === this.#healCount) action();
    });
  };

  restart(node: SimNode, stopMethod: 'powerLoss' | 'kill' = 'powerLoss'): void {
    this.nodesAwaitingCrash.delete(node);
    this.cluster[stopMethod](node);
    this.cluster.start(node);
  }

  /** Starts a stopped node after `delayMs`, unless something else has restarted it by then. */
  restartAfter(delayMs: number, node: SimNode): void {
    const processGeneration = node.generation;
    this.after(delayMs, () => {
      if (node.generation === processGeneration) this.cluster.start(node);
    });
  }

  /** `release` is the version of the program that the node starts with. */
  restartWithRelease(node: SimNode, release: number, delayMs: number): void {
    this.cluster.kill(node);
    node.release = release;
    this.restartAfter(delayMs, node);
  }

  blockLinksFor(durationMs: number, isBlocked: LinkBlocker): void {
    this.#linkBlockers.add(isBlocked);
    this.after(durationMs, () => this.#linkBlockers.delete(isBlocked));
  }

  isolateFor(durationMs: number, node: SimNode): void {
    this.blockLinksFor(durationMs, (from, to) => from === node || to === node);
  }

  refuseConnectionsFor(durationMs: number, nodes: readonly SimNode[]): void {
    for (const node of nodes) node.refusesConnections = true;
    this.after(durationMs, () => {
      for (const node of nodes) node.refusesConnections = false;
    });
  }

  /** Whether the node's bit is set in `random`. This splits the nodes into two random groups. */
  isInRandomGroup(node: SimNode, random: number): boolean {
    return ((random >> this.cluster.nodes.indexOf(node)) & 1) === 1;
  }

  areInDifferentGroups(a: SimNode, b: SimNode, random: number): boolean {
    return this.isInRandomGroup(a, random) !== this.isInRandomGroup(b, random);
  }

  /** Cuts a node's power, calls `damage`, and restarts it. The simulated operator replaces it shortly afterwards. */
  damageAndRestart(node: SimNode, damage: () => void): void {
    this.operator.scheduleReplacement(node);
    this.cluster.powerLoss(node);
    damage();
    this.cluster.start(node);
  }

  /**
   * Creates a hook that delivers the requests to a node a second time, after its delay in `duplicateDelaysMs`. A
   * connection preserves order, but a message on an old connection can arrive after those on a newer one. The
   * hook also fills `exitReporters`.
   */
  createTap(node: SimNode): Tap {
    const duplicate = (redeliver: () => void): void => {
      const delayMs = this.duplicateDelaysMs.get(node);
      if (delayMs === undefined) return;
      this.cluster.createNodeClock(node).after(delayMs, () => node.server?.isRunning === true && redeliver());
    };
    return {
      onTransportStarted: (reportExit) => this.exitReporters.set(node, reportExit),
      onReadRequestReceived: duplicate,
      onRequestReceived: (request, redeliver) => {
        if (!this.duplicateDelaysMs.has(node) || this.#duplicatedRequests.has(request)) return undefined;
        this.#duplicatedRequests.add(request);
        duplicate(redeliver);
        return undefined;
      },
    };
  }
}
