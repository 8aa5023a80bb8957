import { setTimeout as sleep } from 'node:timers/promises';
import { expect, it, onTestFinished } from 'vitest';
import { createClient } from '../../../src/client/client.ts';
import { requirePresent } from '../../../src/lib/assert.ts';
import { RaftError } from '../../../src/lib/errors.ts';
import { createPrng, nextInteger } from '../../../src/lib/prng.ts';
import { eventually } from '../../support/eventually.ts';
import { RealCluster } from '../../support/real-cluster.ts';
import { SEED, scaled } from '../../support/scale.ts';
import { Writers } from '../../support/writers.ts';

const KILLS = scaled(6, 200);
const CLIENTS = 4;

/** 300 of these are more log than a node writes between two snapshots, and the state takes several messages. */
const BULK_BYTES = 60_000;
const BULK_KEYS = 66;

it(`nodes that are killed while they take, send and install snapshots lose nothing, ${KILLS} times`, {
  timeout: KILLS * 100_000,
}, async () => {
  const again = `the choices were those of SEED=${SEED}`;
  const prng = createPrng(SEED);
  const cluster = await RealCluster.start(3);
  const writers = Writers.start(cluster, CLIENTS);
  const bulk = new Bulk(cluster);
  onTestFinished(() => bulk.stop());
  for (let kill = 0; kill < KILLS; kill++) {
    const node = requirePresent(cluster.nodes[nextInteger(prng, 0, 2)], 'node');
    await sleep(nextInteger(prng, 0, 300));
    await cluster.kill(node);
    // Every second time, the others delete the log that the node needs.
    await bulk.more((kill % 2) * 700);
    cluster.restart(node);
    await writers.more(1);
  }
  await bulk.stop();
  await writers.stop();
  await eventually('all nodes run', () => (cluster.running().length === 3 ? true : undefined));
  await cluster.settle();
  expect(await writers.missing(), again).toEqual([]);
  const outputs = cluster.nodes.map((node) => cluster.outputOf(node)).join('\n');
  expect(outputs).toContain('saved a snapshot at index');
  expect(outputs).toContain('received a snapshot at index');
});

/** Clients that write large values over each other, so that the log grows and the state does not. */
class Bulk {
  readonly #running: readonly Promise<void>[];
  #isStopped = false;
  #count = 0;

  constructor(cluster: RealCluster) {
    this.#running = Array.from({ length: CLIENTS }, () => this.#write(cluster));
  }

  /** Resolves when `count` more values are written. The time limit applies to each step, so slow progress is no failure. */
  async more(count: number): Promise<void> {
    const goal = this.#count + count;
    while (this.#count < goal) {
      const before = this.#count;
      await eventually('another large value is written', () => this.#count > before || undefined);
    }
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await Promise.all(this.#running);
  }

  async #write(cluster: RealCluster): Promise<void> {
    const raft = createClient({ servers: cluster.nodes.map((node) => node.url) });
    while (!this.#isStopped) {
      const n = this.#count;
      try {
        await raft.command(
          Buffer.from(`put bulk-${n % BULK_KEYS} ${String(n).repeat(BULK_BYTES).slice(0, BULK_BYTES)}`),
        );
        this.#count++;
      } catch (error) {
        if (!(error instanceof RaftError)) throw error;
      }
    }
    raft.close();
  }
}
