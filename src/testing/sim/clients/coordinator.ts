import { Coordinator } from '../../../client/coordination/coordinator.ts';
import type { KvCallOptions } from '../../../client/coordination/store.ts';
import type { RaftError } from '../../../lib/errors.ts';
import { createNotUpgradedError } from '../../../lib/not-upgraded.ts';
import type { Server } from '../../../raft/server.ts';
import type { CommandResult } from '../../../raft/service.ts';
import type { SimCluster } from '../cluster.ts';
import type { SimNode } from '../node.ts';
import { askNode } from '../world/connection.ts';

/** In simulated milliseconds. */
const TIMEOUT_MS = 1_000;

/** The leases and locks of the real client, on a simulated cluster. Each request goes once to the node that `choose` returns. */
export class SimCoordinator extends Coordinator {
  readonly #cluster: SimCluster;
  readonly #choose: () => SimNode | undefined;

  constructor(cluster: SimCluster, choose: () => SimNode | undefined = () => cluster.leader()) {
    super(cluster.clock, 'simulated');
    this.#cluster = cluster;
    this.#choose = choose;
  }

  command(command: Uint8Array): Promise<CommandResult> {
    return this.#ask((server) => server.command(command), TIMEOUT_MS);
  }

  query(query: Uint8Array, { delayMs = 0 }: KvCallOptions = {}): Promise<Uint8Array> {
    return this.#ask((server) => server.query(query, 'linearizable'), TIMEOUT_MS + delayMs);
  }

  protected async createUpgradeNeededError(): Promise<RaftError> {
    return createNotUpgradedError(['the leader']);
  }

  #ask<T>(request: (server: Server) => Promise<T>, timeoutMs: number): Promise<T> {
    return askNode(this.#cluster, this.#choose(), timeoutMs, request);
  }
}
