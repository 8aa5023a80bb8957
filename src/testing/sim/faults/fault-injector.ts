import type { Request } from '../../../raft/core/messages.ts';
import type { EdgeCaseClient } from '../clients/edge-case-client.ts';
import type { SimOperator } from '../clients/operator.ts';
import type { SimCluster } from '../cluster.ts';
import type { SimNode } from '../node.ts';
import type { Tap } from '../taps.ts';
import type { CriticalMoment } from './critical-moments.ts';

/** Whether packets from one node to another are dropped. */
type LinkFilter = (from: SimNode, to: SimNode) => boolean;

interface FaultParameters {
  readonly forMs: number;
  /** A random 32-bit integer from which the fault derives its remaining choices. */
  readonly random: number;
}

export interface FaultDefinition {
  /** The text that follows the node's name in the transcript, such as "loses power". */
  readonly description: string;
  /** If set, the fault always waits for this moment. */
  readonly moment?: CriticalMoment;
  /** Whether the fault can hit this node now. By default it always can. */
  readonly isPossible?: (injector: FaultInjector, node: SimNode) => boolean;
  readonly inject: (injector: FaultInjector, node: SimNode, params: FaultParameters) => void;
}

/** The building blocks of simulated faults: restarts, partitions, disk damage and timers, and `heal` to undo them. */
export class FaultInjector {
  readonly cluster: SimCluster;
  readonly operator: SimOperator;
  readonly client: EdgeCaseClient;
  readonly healthyNetwork: SimCluster['network'];
  /** For each node that receives duplicate requests, the delay of the duplicate. */
  readonly repeatMs = new Map<SimNode, number>();
  /** Nodes with a pending disk error, crash or shutdown. `heal` restarts them. */
  readonly awaitingCrash = new Set<SimNode>();
  readonly #linkFilters = new Set<LinkFilter>();
  readonly #repeated = new WeakSet<Request>();
  #healCount = 0;

  constructor(
    cluster: SimCluster,
    operator: SimOperator,
    client: EdgeCaseClient,
    knowsOfDataLoss: (node: SimNode) => boolean,
  ) {
    this.cluster = cluster;
    this.operator = operator;
    this.client = client;
    this.healthyNetwork = cluster.network;
    // No rule can stop a rolled-back node that reaches only peers unaware of the rollback (docs/GUARANTEES.md). So
    // block its links to those peers until it has been told of its loss.
    const isHiddenFromPeer: LinkFilter = (copy, from) =>
      copy.witnesses?.includes(from) === false && copy !== from && !knowsOfDataLoss(copy);
    cluster.isCut = (from, to) =>
      isHiddenFromPeer(from, to) ||
      isHiddenFromPeer(to, from) ||
      (this.#linkFilters.size > 0 && [...this.#linkFilters].some((isBlocked) => isBlocked(from, to)));
  }

  /** Undoes all faults, and cancels the remaining steps of multi-step faults. */
  heal(): void {
    const { cluster, operator } = this;
    this.#healCount++;
    this.#linkFilters.clear();
    this.repeatMs.clear();
    cluster.network = this.healthyNetwork;
    for (const node of cluster.nodes) {
      node.diskMsMax = undefined;
      node.refusesConnections = false;
      node.disk.limitSpace(Number.POSITIVE_INFINITY);
      cluster.resume(node);
      const isDown = node.server === undefined && operator.activeNodes.includes(node);
      if (this.awaitingCrash.delete(node) || node.isDiskHung || isDown) this.restart(node);
    }
  }

  /** Runs `action` after `delayMs`, unless `heal` is called first. */
  readonly after = (delayMs: number, action: () => void): void => {
    const healCount = this.#healCount;
    this.cluster.clock.after(delayMs, () => {
      if (healCount === this.#healCount) action();
    });
  };

  restart(node: SimNode, by: 'powerLoss' | 'kill' = 'powerLoss'): void {
    this.awaitingCrash.delete(node);
    this.cluster[by](node);
    this.cluster.start(node);
  }

  /** Starts a stopped node after `delayMs`, unless something else has restarted it by then. */
  restartAfter(delayMs: number, node: SimNode): void {
    const { generation } = node;
    this.after(delayMs, () => {
      if (node.generation === generation) this.cluster.start(node);
    });
  }

  /** Kills a node, and starts it with `release` after `delayMs`. */
  restartWithRelease(node: SimNode, release: number, delayMs: number): void {
    this.cluster.kill(node);
    node.release = release;
    this.restartAfter(delayMs, node);
  }

  blockLinksFor(durationMs: number, isBlocked: LinkFilter): void {
    this.#linkFilters.add(isBlocked);
    this.after(durationMs, () => this.#linkFilters.delete(isBlocked));
  }

  refuseConnectionsFor(durationMs: number, nodes: readonly SimNode[]): void {
    for (const node of nodes) node.refusesConnections = true;
    this.after(durationMs, () => {
      for (const node of nodes) node.refusesConnections = false;
    });
  }

  /** Whether the node's bit is set in `random`. This splits the nodes into two random groups. */
  isInGroup(node: SimNode, random: number): boolean {
    return ((random >> this.cluster.nodes.indexOf(node)) & 1) === 1;
  }

  /**
   * Cuts a node's power, calls `change` to damage its data, and restarts it. The operator replaces the node shortly
   * afterwards.
   */
  damageAndRestart(node: SimNode, change: () => void): void {
    this.operator.replace(node);
    this.cluster.powerLoss(node);
    change();
    this.cluster.start(node);
  }

  /**
   * Creates a tap that delivers a node's requests again after its delay in `repeatMs`. A connection preserves order,
   * but a message on an old connection can arrive after those on a newer one.
   */
  createDuplicatingTap(node: SimNode): Tap {
    return {
      onRequestReceived: (request, repeat) => {
        const delayMs = this.repeatMs.get(node);
        if (delayMs === undefined || this.#repeated.has(request)) return undefined;
        this.#repeated.add(request);
        this.cluster.createNodeClock(node).after(delayMs, () => node.server?.isRunning === true && repeat());
        return undefined;
      },
    };
  }
}
