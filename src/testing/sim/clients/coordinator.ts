import { Coordinator } from '../../../client/coordination/coordinator.ts';
import type { KvCallOptions } from '../../../client/coordination/kv-connection.ts';
import type { Server } from '../../../raft/server.ts';
import type { CommandResult } from '../../../raft/service.ts';
import type { StoreModel } from '../checks/store-model.ts';
import type { SimCluster } from '../cluster.ts';
import type { SimNode } from '../node.ts';
import { sendToNode } from '../world/client-requests.ts';

const TIMEOUT_MS = 1_000;

/** Runs the production client's lease and lock code against a simulated cluster, without retries. */
export class SimCoordinator extends Coordinator {
  readonly #cluster: SimCluster;
  readonly #chooseNode: () => SimNode | undefined;
  readonly #model: Pick<StoreModel, 'recordAnswer'> | undefined;

  constructor(
    cluster: SimCluster,
    chooseNode: () => SimNode | undefined = () => cluster.findLeader(),
    model?: StoreModel,
  ) {
    super(cluster.clock, 'simulated');
    this.#cluster = cluster;
    this.#chooseNode = chooseNode;
    this.#model = model;
  }

  command(command: Uint8Array): Promise<CommandResult> {
    return this.#send((server) => server.command(command), TIMEOUT_MS);
  }

  async query(query: Uint8Array, { delayMs = 0 }: KvCallOptions = {}): Promise<Uint8Array> {
    const sentAtMs = this.#cluster.clock.nowMs();
    // `delayMs` is how long the node may hold back its response to a long poll.
    const response = await this.#send((server) => server.query(query, 'linearizable'), TIMEOUT_MS + delayMs);
    this.#model?.recordAnswer(query, response, sentAtMs);
    return response;
  }

  #send<T>(request: (server: Server) => Promise<T>, timeoutMs: number): Promise<T> {
    return sendToNode(this.#cluster, this.#chooseNode(), timeoutMs, request);
  }
}
