import { setTimeout as sleep } from 'node:timers/promises';
import { onTestFinished } from 'vitest';
import { createClient } from '../../src/client/client.ts';
import { RaftError } from '../../src/lib/errors.ts';
import { eventually } from './eventually.ts';
import type { RealCluster } from './real-cluster.ts';

const LIST_LIMIT = 1_000;

/** The pause after each write while the test waits for something other than writes. */
const PAUSE_MS = 25;

/**
 * Clients that write, each its own keys, and remember what was acknowledged. A write whose outcome is unknown is not
 * repeated: it may stand, or not. They write at full speed during `more`, so a fault that follows it hits writes in
 * flight. At other times they pause between writes, to leave CPU time for the nodes.
 */
export class Writers {
  readonly #cluster: RealCluster;
  readonly #acknowledged = new Map<string, string>();
  readonly #running: Promise<void>[] = [];
  #isStopped = false;
  /** The number of pending calls of `more`. */
  #waiters = 0;

  constructor(cluster: RealCluster) {
    this.#cluster = cluster;
  }

  static start(cluster: RealCluster, clients: number): Writers {
    const writers = new Writers(cluster);
    for (let i = 0; i < clients; i++) writers.#running.push(writers.#write(i));
    // Clients that a test does not stop would keep writing during the next test.
    onTestFinished(() => writers.stop());
    return writers;
  }

  get acknowledgedCount(): number {
    return this.#acknowledged.size;
  }

  /** Resolves once `count` more writes are acknowledged. */
  async more(count: number): Promise<void> {
    const goal = this.acknowledgedCount + count;
    this.#waiters++;
    await eventually(`${count} more writes are acknowledged`, () =>
      this.acknowledgedCount >= goal ? true : undefined,
    ).finally(() => this.#waiters--);
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await Promise.all(this.#running);
  }

  /** The keys of acknowledged writes that the cluster does not have, or has with another value. */
  async missing(): Promise<readonly string[]> {
    const found = await this.#readAll();
    return [...this.#acknowledged].filter(([key, value]) => found.get(key) !== value).map(([key]) => key);
  }

  async #write(client: number): Promise<void> {
    const raft = createClient({
      servers: this.#cluster.nodes.map((node) => node.url),
      credentials: this.#cluster.credentials,
    });
    for (let n = 0; !this.#isStopped; n++) {
      const key = `client-${client}-${String(n).padStart(7, '0')}`;
      const value = `value ${n} of client ${client}`;
      try {
        await raft.command(Buffer.from(JSON.stringify({ op: 'put', key, value })), { timeoutMs: 5_000 });
        this.#acknowledged.set(key, value);
      } catch (error) {
        if (!(error instanceof RaftError)) throw error;
      }
      if (this.#waiters === 0) await sleep(PAUSE_MS);
    }
    raft.close();
  }

  /** Everything that the cluster has, read page by page, each linearizable. */
  async #readAll(): Promise<Map<string, string>> {
    const found = new Map<string, string>();
    for (let after: string | undefined; ;) {
      const query = {
        op: 'list',
        prefix: 'client-',
        limit: LIST_LIMIT,
        ...(after === undefined ? {} : { after }),
      };
      const answer = await this.#cluster.client.query(Buffer.from(JSON.stringify(query)));
      const page: { items: { key: string; value: string }[]; more: boolean } = JSON.parse(
        Buffer.from(answer).toString(),
      );
      for (const { key, value } of page.items) found.set(key, value);
      after = page.items.at(-1)?.key;
      if (!page.more || after === undefined) return found;
    }
  }
}
