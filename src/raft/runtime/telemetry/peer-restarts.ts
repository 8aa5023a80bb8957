import type { Hello } from '../../ports.ts';
import type { Restarts } from '../../stats.ts';

/** Only restarts within this window are reported. */
const RESTART_WINDOW_MS = 300_000;

/** The maximum number of restarts retained for one peer. */
const RESTARTS_MAX = 256;

/** A restart of the peer: the gap between the last message of its old process and the first of its new one. */
interface ObservedRestart {
  readonly newProcessHeardMs: number;
  readonly oldProcessHeardMs: number;
  /** The number of restarts. Above 1 if this node missed some: a process that exits immediately sends no `Hello`. */
  readonly count: number;
}

/**
 * Counts the restarts of one peer. It detects them from the `Hello` header of the peer's messages, in which `run` is
 * a random id of the process, and `incarnation` is that of the data directory.
 */
export class PeerRestarts {
  #currentProcess: Pick<Hello, 'run' | 'incarnation' | 'startCount'>;
  #lastHeardMs: number;
  readonly #restarts: ObservedRestart[] = [];

  constructor(firstHello: Hello, nowMs: number) {
    this.#currentProcess = firstHello;
    this.#lastHeardMs = nowMs;
  }

  onHello(hello: Hello, nowMs: number): void {
    if (hello.run !== this.#currentProcess.run) {
      const isSameDataDirectory = hello.incarnation === this.#currentProcess.incarnation;
      const count = isSameDataDirectory ? hello.startCount - this.#currentProcess.startCount : 1;
      this.#restarts.push({ newProcessHeardMs: nowMs, oldProcessHeardMs: this.#lastHeardMs, count });
      if (this.#restarts.length > RESTARTS_MAX) this.#restarts.shift();
      this.#currentProcess = hello;
    }
    this.#lastHeardMs = nowMs;
  }

  report(nowMs: number): Restarts {
    const recent = this.#restarts.filter(
      ({ oldProcessHeardMs }) => nowMs - oldProcessHeardMs <= RESTART_WINDOW_MS,
    );
    const [first, last] = [recent[0], recent.at(-1)];
    return {
      count: recent.reduce((sum, { count }) => sum + count, 0),
      withinMs: first === undefined ? null : nowMs - first.oldProcessHeardMs,
      lastMs: last === undefined ? null : nowMs - last.newProcessHeardMs,
      ...(last === undefined ? {} : { lastAwayMs: last.newProcessHeardMs - last.oldProcessHeardMs }),
    };
  }
}
