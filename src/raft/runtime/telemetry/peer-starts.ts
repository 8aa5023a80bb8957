import type { Hello } from '../../ports.ts';
import type { Restarts } from '../../stats.ts';

/** How far back restarts count, in milliseconds. */
const COUNTED_MS = 300_000;

/** Restarts that this node noticed, at most. */
const RESTARTS_MAX = 256;

/** A new process of the peer. */
interface SeenRestart {
  readonly atMs: number;
  /** When the process before it was last heard. */
  readonly sinceMs: number;
  /** More than 1 if this node has missed some: processes that end at once do not greet the others. */
  readonly count: number;
}

/** Counts how often one peer comes back as a new process. */
export class PeerStarts {
  #last: Pick<Hello, 'run' | 'incarnation' | 'startCount'>;
  #lastMs: number;
  /** Oldest first. */
  readonly #restarts: SeenRestart[] = [];

  constructor(first: Hello, nowMs: number) {
    this.#last = first;
    this.#lastMs = nowMs;
  }

  heard(hello: Hello, nowMs: number): void {
    if (hello.run !== this.#last.run) {
      const isSameData = hello.incarnation === this.#last.incarnation;
      const count = isSameData ? hello.startCount - this.#last.startCount : 1;
      this.#restarts.push({ atMs: nowMs, sinceMs: this.#lastMs, count });
      if (this.#restarts.length > RESTARTS_MAX) this.#restarts.shift();
      this.#last = hello;
    }
    this.#lastMs = nowMs;
  }

  report(nowMs: number): Restarts {
    const counted = this.#restarts.filter(({ sinceMs }) => nowMs - sinceMs <= COUNTED_MS);
    const [first, last] = [counted[0], counted.at(-1)];
    return {
      count: counted.reduce((sum, { count }) => sum + count, 0),
      withinMs: first === undefined ? null : nowMs - first.sinceMs,
      lastMs: last === undefined ? null : nowMs - last.atMs,
      ...(last === undefined ? {} : { lastAwayMs: last.atMs - last.sinceMs }),
    };
  }
}
