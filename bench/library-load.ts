import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { killOnExit, killProcess } from './cleanup.ts';
import type { Cluster } from './compared-cluster.ts';
import type { Job } from './library-worker.ts';
import type { Load, Throughput } from './workload.ts';

/** A client library in a process of its own, so that it stays warm and shares no heap with the other library. */
export class LibraryLoad implements AsyncDisposable {
  readonly #cluster: Cluster;
  readonly #worker: ChildProcess;
  readonly #ready: Promise<unknown>;

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
    this.#worker = killOnExit(fork(join(import.meta.dirname, 'library-worker.ts')));
    this.#ready = once(this.#worker, 'message');
    this.#worker.once('exit', () => {
      if (!this.#worker.killed) throw new Error(`The client of ${cluster.system} exited.`);
    });
  }

  run(load: Load): Promise<Throughput> {
    return this.#send({ load });
  }

  /** Returns the milliseconds from creating a client until it has completed `count` concurrent writes. */
  timeFirstCalls(count: number): Promise<number> {
    return this.#send({ firstCalls: count });
  }

  [Symbol.asyncDispose](): Promise<void> {
    return killProcess(this.#worker);
  }

  async #send<T>(task: { load: Load } | { firstCalls: number }): Promise<T> {
    await this.#ready;
    const { system, nodes, tls } = this.#cluster;
    const leader = await this.#cluster.waitForLeader();
    const urls = [leader, ...nodes.filter((node) => node !== leader)].map(({ url }) => url);
    this.#worker.send({ target: { system, urls, tls }, ...task } satisfies Job);
    const [result] = await once(this.#worker, 'message');
    return result;
  }
}
