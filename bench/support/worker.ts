import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { killOnExit, killProcess } from './cleanup.ts';

/** A child process that uses the library of `checkout`. It sends a message when it is ready, and one for each job. */
export class Worker<Job extends object> implements AsyncDisposable {
  readonly #process: ChildProcess;
  readonly #ready: Promise<unknown>;

  constructor(file: string, checkout: string, args: readonly string[] = []) {
    const env = { ...process.env, RAFT_DIR: checkout };
    this.#process = killOnExit(fork(join(import.meta.dirname, file), args, { env }));
    this.#ready = once(this.#process, 'message');
    this.#process.once('exit', () => {
      if (!this.#process.killed) throw new Error(`${file} exited.`);
    });
  }

  async run<Result>(job: Job): Promise<Result> {
    await this.#ready;
    this.#process.send(job);
    const [result] = await once(this.#process, 'message');
    return result;
  }

  kill(): Promise<void> {
    return killProcess(this.#process);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.kill();
  }
}
