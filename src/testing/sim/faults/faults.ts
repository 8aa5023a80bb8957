import type { Request } from '../../../raft/core/messages.ts';
import type { AwkwardClient } from '../clients/awkward-client.ts';
import type { Operator } from '../clients/operator.ts';
import type { SimCluster } from '../cluster.ts';
import type { SimNode } from '../node.ts';
import type { Tap } from '../taps.ts';
import type { Moment } from './moments.ts';

/** Whether packets from one node to another get lost. */
type Cut = (from: SimNode, to: SimNode) => boolean;

interface FaultParameters {
  readonly forMs: number;
  /** For further choices. */
  readonly dice: number;
}

export interface FaultDefinition {
  /** A description of the fault, which follows the name of the node. */
  readonly words: string;
  /** It always waits for this moment. */
  readonly moment?: Moment;
  /** Always unless given. */
  readonly isPossible?: (maker: FaultInjector, node: SimNode) => boolean;
  readonly begin: (maker: FaultInjector, node: SimNode, place: FaultParameters) => void;
}

/** What faults are made of. */
export class FaultInjector {
  readonly cluster: SimCluster;
  readonly operator: Operator;
  readonly client: AwkwardClient;
  readonly calmNetwork: SimCluster['network'];
  /** By node, how much later its requests arrive a second time. */
  readonly repeatMs = new Map<SimNode, number>();
  /** Nodes whose disk has an error or a crash ahead. */
  readonly doomed = new Set<SimNode>();
  readonly #cuts = new Set<Cut>();
  readonly #repeated = new WeakSet<Request>();
  #healings = 0;

  constructor(
    cluster: SimCluster,
    operator: Operator,
    client: AwkwardClient,
    isTold: (node: SimNode) => boolean,
  ) {
    this.cluster = cluster;
    this.operator = operator;
    this.client = client;
    this.calmNetwork = cluster.network;
    // No rule can stop a copy that meets only nodes that do not know (docs/GUARANTEES.md). So it meets them once it is told.
    const isHidden: Cut = (copy, from) =>
      copy.witnesses?.includes(from) === false && copy !== from && !isTold(copy);
    cluster.isCut = (from, to) =>
      isHidden(from, to) ||
      isHidden(to, from) ||
      (this.#cuts.size > 0 && [...this.#cuts].some((cut) => cut(from, to)));
  }

  /** Ends all faults, also those that have more steps. */
  heal(): void {
    const { cluster, operator } = this;
    this.#healings++;
    this.#cuts.clear();
    this.repeatMs.clear();
    cluster.network = this.calmNetwork;
    for (const node of cluster.nodes) {
      node.diskMsMax = undefined;
      node.refusesConnections = false;
      node.disk.limitSpace(Number.POSITIVE_INFINITY);
      cluster.resume(node);
      const isDown = node.server === undefined && operator.inUse.includes(node);
      if (this.doomed.delete(node) || node.isDiskHung || isDown) this.restart(node);
    }
  }

  readonly after = (delayMs: number, action: () => void): void => {
    const healings = this.#healings;
    this.cluster.clock.after(delayMs, () => {
      if (healings === this.#healings) action();
    });
  };

  restart(node: SimNode, by: 'powerLoss' | 'kill' = 'powerLoss'): void {
    this.doomed.delete(node);
    this.cluster[by](node);
    this.cluster.start(node);
  }

  /** Starts a node that is down, unless somebody else did it before. */
  restartAfter(delayMs: number, node: SimNode): void {
    const { life } = node;
    this.after(delayMs, () => {
      if (node.life === life) this.cluster.start(node);
    });
  }

  /** Ends the process of a node, and starts one of this release after a while. */
  replaceProgram(node: SimNode, program: number, delayMs: number): void {
    this.cluster.kill(node);
    node.program = program;
    this.restartAfter(delayMs, node);
  }

  cutFor(delayMs: number, cut: Cut): void {
    this.#cuts.add(cut);
    this.after(delayMs, () => this.#cuts.delete(cut));
  }

  refuseConnectionsFor(delayMs: number, nodes: readonly SimNode[]): void {
    for (const node of nodes) node.refusesConnections = true;
    this.after(delayMs, () => {
      for (const node of nodes) node.refusesConnections = false;
    });
  }

  /** Divides the nodes into two groups. */
  isInGroup(node: SimNode, dice: number): boolean {
    return ((dice >> this.cluster.nodes.indexOf(node)) & 1) === 1;
  }

  /** Changes the data of a node and restarts it. The operator replaces it a while later. */
  impair(node: SimNode, change: () => void): void {
    this.operator.replace(node);
    this.cluster.powerLoss(node);
    change();
    this.cluster.start(node);
  }

  /** A connection keeps the order of its messages. But one on an old connection can arrive after those on the next. */
  tapOf(node: SimNode): Tap {
    return {
      received: (request, repeat) => {
        const delayMs = this.repeatMs.get(node);
        if (delayMs === undefined || this.#repeated.has(request)) return undefined;
        this.#repeated.add(request);
        this.cluster.clockOf(node).after(delayMs, () => node.server?.isRunning === true && repeat());
        return undefined;
      },
    };
  }
}
