import { concatBytes, decodeUtf8, encodeUtf8 } from '../../../lib/bytes.ts';
import { LEASE_TTL_MS_MIN } from '../../../lib/limits.ts';
import { nextChance, nextInteger } from '../../../lib/prng.ts';
import type { Server } from '../../../raft/server.ts';
import type { StoreModel } from '../checks/store-model.ts';
import type { SimNode } from '../node.ts';
import { askNode, fateAfter } from '../world/connection.ts';
import type { ClientParts } from './workload.ts';

/** A leader notices a lease that has run out within this time, and commits its end. In simulated milliseconds. */
const EXPIRY_MS = 80;

export interface AwkwardClientParts extends Omit<ClientParts, 'history'> {
  /** Undefined for another machine than the key-value store. */
  readonly model: Pick<StoreModel, 'renewed'> | undefined;
  /** An error that no fault explains. */
  readonly unexpected: (error: unknown) => void;
}

/** Sends what the other clients never do, because they wait for each response and renew their leases in time. */
export class AwkwardClient {
  readonly #parts: AwkwardClientParts;
  #commands = 0;

  constructor(parts: AwkwardClientParts) {
    this.#parts = parts;
  }

  get hasStore(): boolean {
    return this.#parts.model !== undefined;
  }

  /** Sends many commands at once. */
  flood(node: SimNode, count: number): void {
    const { command, prng } = this.#parts;
    for (let i = 0; i < count; i++)
      this.#send(node, command?.(prng) ?? this.#unique((value) => ({ op: 'put', key: 'flood', value })));
  }

  /** Sends a command with zeros like those of a torn write, perhaps with one set bit among them. Only text can have raw zeros. */
  sendZeros(node: SimNode): void {
    const { prng, checks } = this.#parts;
    const zeros = new Uint8Array(nextInteger(prng, 20, 1_800));
    if (nextChance(prng, 0.3)) zeros[nextInteger(prng, 0, zeros.length - 1)] = 1;
    const end = nextChance(prng, 0.5) ? 'end' : '';
    const command = concatBytes([encodeUtf8(`put zeros ${++this.#commands}`), zeros, encodeUtf8(end)]);
    checks.requests.unique(command);
    this.#send(node, command);
  }

  /** Takes a lease, and renews it just as it runs out. The renewal may fail, but if it succeeds, it must hold. */
  renewLate(node: SimNode): void {
    this.#renewLate(node).catch(fateAfter).catch(this.#parts.unexpected);
  }

  async #renewLate(node: SimNode): Promise<void> {
    const { cluster, prng, model } = this.#parts;
    const ttlMs = LEASE_TTL_MS_MIN;
    const command = this.#unique((value) => ({
      op: 'txn',
      changes: [{ op: 'put', key: `brief/${value}`, value }],
      ttlMs,
    }));
    const { index: lease } = await this.#ask(node, (server) => server.command(command));
    await cluster.clock.sleep(ttlMs + nextInteger(prng, -EXPIRY_MS / 2, EXPIRY_MS));
    const sentMs = cluster.clock.nowMs();
    const query = encodeUtf8(JSON.stringify({ op: 'renew', leases: [lease] }));
    const { ended } = JSON.parse(
      decodeUtf8(await this.#ask(node, (server) => server.query(query, 'linearizable'))),
    );
    if (ended?.length === 0) model?.renewed(lease, sentMs + ttlMs);
  }

  #send(node: SimNode, command: Uint8Array): void {
    const { checks, unexpected } = this.#parts;
    this.#ask(node, async (server) => checks.requests.answered(command, await server.command(command)))
      .catch((error: unknown) => fateAfter(error) === 'not-done' && checks.requests.notDone(command))
      .catch(unexpected);
  }

  #unique(fieldsWith: (value: string) => object): Uint8Array {
    const command = encodeUtf8(JSON.stringify(fieldsWith(`awkward.${++this.#commands}`)));
    this.#parts.checks.requests.unique(command);
    return command;
  }

  #ask<T>(node: SimNode, request: (server: Server) => Promise<T>): Promise<T> {
    return askNode(this.#parts.cluster, node, this.#parts.load.timeoutMs, request);
  }
}
