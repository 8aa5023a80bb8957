import type { Hello } from '../../ports.ts';
import type { Restarts } from '../../stats.ts';

/** Only restarts within this window are reported. */
const RESTART_WINDOW_MS = 300_000;

/** The maximum number of restarts retained for one peer. */
const RESTARTS_MAX = 256;

/** A new process of the peer, first heard from at `atMs`. */
interface ObservedRestart {
  readonly atMs: number;
  /** When the previous process was last heard from. */
  readonly sinceMs: number;
  /** The number of restarts. Above 1 if this node missed some: a process that exits immediately sends no `Hello`. */
  readonly count: number;
}

/** Counts the restarts of one peer, which it detects from the peer's `Hello` headers. */
export class PeerRestarts {
  #currentProcess: Pick<Hello, 'run' | 'incarnation' | 'startCount'>;
  #lastHeardMs: number;
  readonly #restarts: ObservedRestart[] = [];

  constructor(first: Hello, nowMs: number) {
    this.#currentProcess = first;
    this.#lastHeardMs = nowMs;
  }

  onHello(hello: Hello, nowMs: number): void {
    if (hello.run !== this.#currentProcess.run) {
      const isSameDataDirectory = hello.incarnation === this.#currentProcess.incarnation;
      const count = isSameDataDirectory ? hello.startCount - this.#currentProcess.startCount : 1;
      this.#restarts.push({ atMs: nowMs, sinceMs: this.#lastHeardMs, count });
      if (this.#restarts.length > RESTARTS_MAX) this.#restarts.shift();
      this.#currentProcess = hello;
    }
    this.#lastHeardMs = nowMs;
  }

  report(nowMs: number): Restarts {
    const recent = this.#restarts.filter(({ sinceMs }) => nowMs - sinceMs <= RESTART_WINDOW_MS);
    const [first, last] = [recent[0], recent.at(-1)];
    return {
      count: recent.reduce((sum, { count }) => sum + count, 0),
      withinMs: first === undefined ? null : nowMs - first.sinceMs,
      lastMs: last === undefined ? null : nowMs - last.atMs,
      ...(last === undefined ? {} : { lastAwayMs: last.atMs - last.sinceMs }),
    };
  }
}
