import { concatBytes, encodeUtf8 } from '../../../lib/bytes.ts';
import { LEASE_TTL_MS_MIN } from '../../../lib/limits.ts';
import { nextChance, nextInteger } from '../../../lib/prng.ts';
import type { Server } from '../../../raft/server.ts';
import type { StoreModel } from '../checks/store-model.ts';
import type { SimNode } from '../node.ts';
import { classifyFailure, sendToNode } from '../world/client-requests.ts';
import type { SimClientOptions } from './workload.ts';

/** The simulated time within which a leader notices an expired lease and commits the expiry. */
const EXPIRY_DELAY_MS = 80;

export interface EdgeCaseClientOptions extends Omit<SimClientOptions, 'history'> {
  /** The reference model of the key-value store. Undefined if the run uses another state machine. */
  readonly model: Pick<StoreModel, 'recordAnswer'> | undefined;
  /** Called with any error that no injected fault explains. */
  readonly onUnexpectedError: (error: unknown) => void;
}

/** A simulated client that, unlike the regular ones, does not wait for responses and renews leases late. */
export class EdgeCaseClient {
  readonly #options: EdgeCaseClientOptions;
  #commandCount = 0;

  constructor(options: EdgeCaseClientOptions) {
    this.#options = options;
  }

  get usesKvStore(): boolean {
    return this.#options.model !== undefined;
  }

  /** Sends `count` commands without waiting for responses. */
  flood(node: SimNode, count: number): void {
    const { command, prng } = this.#options;
    for (let i = 0; i < count; i++)
      this.#sendWithoutWaiting(
        node,
        command?.(prng) ?? this.#buildUniqueCommand((value) => ({ op: 'put', key: 'flood', value })),
      );
  }

  /**
   * Sends a command with a run of zeros that resembles a torn write in the log file, sometimes with a single set bit.
   * It uses the text syntax `put KEY VALUE`, because JSON cannot contain raw zeros.
   */
  sendZeros(node: SimNode): void {
    const { prng, checks } = this.#options;
    const zeros = new Uint8Array(nextInteger(prng, 20, 1_800));
    if (nextChance(prng, 0.3)) zeros[nextInteger(prng, 0, zeros.length - 1)] = 1;
    const suffix = nextChance(prng, 0.5) ? 'end' : '';
    const command = concatBytes([encodeUtf8(`put zeros ${++this.#commandCount}`), zeros, encodeUtf8(suffix)]);
    checks.requests.trackUnique(command);
    this.#sendWithoutWaiting(node, command);
  }

  /** Asks `node` for a read index, as a linearizable read does with any state machine. */
  requestReadIndex(node: SimNode): void {
    this.#request(node, (server) => server.readIndex({}))
      .catch(classifyFailure)
      .catch(this.#options.onUnexpectedError);
  }

  /** Creates a lease and renews it just as it expires. If that succeeds, the lease must last for another TTL. */
  renewLeaseLate(node: SimNode): void {
    this.#createAndRenewLease(node).catch(classifyFailure).catch(this.#options.onUnexpectedError);
  }

  async #createAndRenewLease(node: SimNode): Promise<void> {
    const { cluster, prng, model } = this.#options;
    const ttlMs = LEASE_TTL_MS_MIN;
    const command = encodeUtf8(JSON.stringify({ op: 'grant', ttlMs }));
    const { index: lease } = await this.#request(node, (server) => server.command(command));
    await cluster.clock.sleep(ttlMs + nextInteger(prng, -EXPIRY_DELAY_MS / 2, EXPIRY_DELAY_MS));
    const sentAtMs = cluster.clock.nowMs();
    const query = encodeUtf8(JSON.stringify({ op: 'renew', leases: [lease] }));
    const response = await this.#request(node, (server) => server.query(query, 'linearizable'));
    model?.recordAnswer(query, response, sentAtMs);
  }

  #sendWithoutWaiting(node: SimNode, command: Uint8Array): void {
    const { checks, onUnexpectedError } = this.#options;
    this.#request(node, async (server) => checks.requests.onResponse(command, await server.command(command)))
      .catch((error: unknown) => classifyFailure(error) === 'not-done' && checks.requests.onRejected(command))
      .catch(onUnexpectedError);
  }

  #buildUniqueCommand(buildFields: (value: string) => object): Uint8Array {
    const command = encodeUtf8(JSON.stringify(buildFields(`awkward.${++this.#commandCount}`)));
    this.#options.checks.requests.trackUnique(command);
    return command;
  }

  #request<T>(node: SimNode, request: (server: Server) => Promise<T>): Promise<T> {
    return sendToNode(this.#options.cluster, node, this.#options.load.timeoutMs, request);
  }
}
