import type { Target } from './clients.ts';
import type { Cluster, Node } from './compared-cluster.ts';
import { readCpuMs, readProcessCpuMs } from './cpu-time.ts';
import type { Job, MixedResult } from './library-worker.ts';
import { CHECKOUT } from './raft.ts';
import { Worker } from './worker.ts';
import type { Load, Measurement, MixedLoad, Throughput } from './workload.ts';

/** A client library in a process of its own, so that it stays warm and shares no heap with the other library. */
export class LibraryLoad implements AsyncDisposable {
  readonly #cluster: Cluster;
  readonly #worker: Worker<Job>;

  constructor(cluster: Cluster, checkout = CHECKOUT) {
    this.#cluster = cluster;
    this.#worker = new Worker('library-worker.ts', checkout);
  }

  run(load: Load): Promise<Throughput> {
    return this.#send({ load });
  }

  /** The client can reach only the nodes of `target`. */
  async runAt(leader: Node, target: Target, mixedLoad: MixedLoad): Promise<Measurement> {
    const startCpuMs = readCpuMs(this.#cluster);
    const leaderStartCpuMs = readProcessCpuMs(leader.pid);
    const result = await this.#worker.run<MixedResult>({ target, mixedLoad });
    return {
      ...result,
      nodeCpuMs: readCpuMs(this.#cluster) - startCpuMs,
      leaderCpuMs: readProcessCpuMs(leader.pid) - leaderStartCpuMs,
    };
  }

  /** Returns the milliseconds from creating a client until it has completed `count` concurrent writes. */
  timeFirstCalls(count: number): Promise<number> {
    return this.#send({ firstCalls: count });
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#worker.kill();
  }

  async #send<T>(task: { load: Load } | { firstCalls: number }): Promise<T> {
    return this.#worker.run({ target: await this.#cluster.findTarget(), ...task });
  }
}
