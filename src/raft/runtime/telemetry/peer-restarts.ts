import type { Hello } from '../../ports.ts';
import type { Restarts } from '../../stats.ts';

const REPORT_WINDOW_MS = 300_000;

const RESTARTS_MAX = 256;

/** A restart of the peer: the gap between the last message of its old process and the first of its new one. */
interface ObservedRestart {
  readonly heardAgainAtMs: number;
  readonly lastHeardAtMs: number;
  /** Above 1 if this node missed some restarts: a process that exits immediately sends no message. */
  readonly count: number;
}

/**
 * Counts the restarts of one peer. It detects them from the `Hello` header of the peer's messages: `run` changes with
 * each process, and `incarnation` with each new data directory.
 */
export class PeerRestarts {
  #currentProcess: Pick<Hello, 'run' | 'incarnation' | 'startCount'>;
  #lastHeardAtMs: number;
  readonly #restarts: ObservedRestart[] = [];

  constructor(firstHello: Hello, nowMs: number) {
    this.#currentProcess = firstHello;
    this.#lastHeardAtMs = nowMs;
  }

  onHello(hello: Hello, nowMs: number): void {
    if (hello.run !== this.#currentProcess.run) {
      const isSameDataDirectory = hello.incarnation === this.#currentProcess.incarnation;
      const count = isSameDataDirectory ? hello.startCount - this.#currentProcess.startCount : 1;
      this.#restarts.push({ heardAgainAtMs: nowMs, lastHeardAtMs: this.#lastHeardAtMs, count });
      if (this.#restarts.length > RESTARTS_MAX) this.#restarts.shift();
      this.#currentProcess = hello;
    }
    this.#lastHeardAtMs = nowMs;
  }

  report(nowMs: number): Restarts {
    const recent = this.#restarts.filter(({ lastHeardAtMs }) => nowMs - lastHeardAtMs <= REPORT_WINDOW_MS);
    const [first, last] = [recent[0], recent.at(-1)];
    return {
      count: recent.reduce((sum, { count }) => sum + count, 0),
      withinMs: first === undefined ? null : nowMs - first.lastHeardAtMs,
      lastMs: last === undefined ? null : nowMs - last.heardAgainAtMs,
      ...(last === undefined ? {} : { lastAwayMs: last.heardAgainAtMs - last.lastHeardAtMs }),
    };
  }
}
