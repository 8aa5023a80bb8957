import { createClient } from '../../src/client/client.ts';
import type { RaftClient } from '../../src/client/client-types.ts';
import { dumpLog } from '../../src/inspect/log/entry/output-rows.ts';
import { locateLog } from '../../src/inspect/log/locate.ts';
import { eventually } from './eventually.ts';

/** Ends a test that would otherwise hang, in milliseconds. */
const PATIENCE_MS = 60_000;

/** What counters need of the cluster that they count in. */
interface CountedCluster {
  readonly client: RaftClient;
  readonly nodes: readonly { readonly dataDir: string }[];
}

interface Counter {
  readonly client: RaftClient;
  readonly key: string;
  acknowledged: number;
}

/** What a node's log says of commands in sessions. */
export interface Copies {
  /** Pairs of session and sequence. */
  readonly commands: number;
  /** Those that stand in the log more than once. */
  readonly repeated: number;
}

/**
 * Clients that count, each in a key of its own, by compare-and-set: a step that is applied twice says so at once, since
 * the key then holds what nobody expected. Every step has to be acknowledged in the end.
 */
export class Counters {
  readonly #cluster: CountedCluster;
  readonly #counters: readonly Counter[];
  readonly #running: Promise<void>[];
  #isStopped = false;
  #acknowledgedAtMs = performance.now();
  #longestGapMs = 0;
  #longestStepMs = 0;

  private constructor(cluster: CountedCluster, clients: readonly RaftClient[], pauseMs: number) {
    this.#cluster = cluster;
    this.#counters = clients.map((client, i) => ({ client, key: `counter-${i}`, acknowledged: 0 }));
    this.#running = this.#counters.map((counter) => this.#count(counter, pauseMs));
    // Whoever waits next hears of a failure; until then it is not unhandled.
    for (const running of this.#running) running.catch(() => {});
  }

  /** Each client pauses for so long after each step: without a pause they take all the processors that there are. */
  static start(cluster: CountedCluster, clients: number, servers: readonly string[], pauseMs = 0): Counters {
    const create = () => createClient({ servers, timeoutMs: PATIENCE_MS });
    return Counters.startWith(cluster, Array.from({ length: clients }, create), pauseMs);
  }

  /** The same with these clients, which are closed in the end. */
  static startWith(cluster: CountedCluster, clients: readonly RaftClient[], pauseMs = 0): Counters {
    return new Counters(cluster, clients, pauseMs);
  }

  get acknowledged(): number {
    return this.#counters.reduce((sum, counter) => sum + counter.acknowledged, 0);
  }

  /** The longest time in which no client had a step acknowledged, in milliseconds. */
  get longestGapMs(): number {
    return this.#longestGapMs;
  }

  /** The longest time that one step took, in milliseconds. */
  get longestStepMs(): number {
    return this.#longestStepMs;
  }

  /** Resolves once `count` more steps are acknowledged; rejects where a client has failed. */
  async more(count: number): Promise<void> {
    const goal = this.acknowledged + count;
    const reached = eventually(
      `${count} more steps are acknowledged`,
      () => (this.acknowledged >= goal ? true : undefined),
      PATIENCE_MS,
    );
    await Promise.race([reached, Promise.all(this.#running)]);
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await Promise.all(this.#running);
  }

  /** What the cluster holds in all counters together. */
  async total(): Promise<number> {
    let total = 0;
    for (const { key } of this.#counters) {
      const answer = await ask(this.#cluster.client, { op: 'get', key });
      total += Number(answer.value ?? 0);
    }
    return total;
  }

  /** Reads the log of the first node. */
  async copies(): Promise<Copies> {
    const [node] = this.#cluster.nodes;
    const counts = new Map<string, number>();
    for await (const row of dumpLog(await locateLog(node?.dataDir ?? ''))) {
      if (!('kind' in row) || row.session === undefined) continue;
      const command = `${row.session}/${row.sequence}`;
      counts.set(command, (counts.get(command) ?? 0) + 1);
    }
    const repeated = [...counts.values()].filter((count) => count > 1).length;
    return { commands: counts.size, repeated };
  }

  async #count(counter: Counter, pauseMs: number): Promise<void> {
    try {
      while (!this.#isStopped) {
        await this.#step(counter);
        if (pauseMs > 0) await new Promise((resolve) => setTimeout(resolve, pauseMs));
      }
    } finally {
      counter.client.close();
    }
  }

  async #step(counter: Counter): Promise<void> {
    const { client, key, acknowledged } = counter;
    const expect = acknowledged === 0 ? null : String(acknowledged);
    const command = { op: 'cas', key, expect, value: String(acknowledged + 1) };
    const startMs = performance.now();
    const { response } = await client.command(Buffer.from(JSON.stringify(command)));
    const answer = JSON.parse(Buffer.from(response).toString());
    if (answer.swapped !== true) throw new Error(`${key} at ${acknowledged} was answered: ${JSON.stringify(answer)}`);
    counter.acknowledged++;
    const endMs = performance.now();
    this.#longestStepMs = Math.max(this.#longestStepMs, endMs - startMs);
    this.#longestGapMs = Math.max(this.#longestGapMs, endMs - this.#acknowledgedAtMs);
    this.#acknowledgedAtMs = endMs;
  }
}

async function ask(client: RaftClient, query: object): Promise<{ value?: string }> {
  const answer = await client.query(Buffer.from(JSON.stringify(query)), { timeoutMs: PATIENCE_MS });
  return JSON.parse(Buffer.from(answer).toString());
}
