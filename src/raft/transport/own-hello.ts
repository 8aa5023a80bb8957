import type { Clock, Hello, NetworkNode } from '../ports.ts';
import { HELLO_TEXT_LENGTH_MAX } from './hello-header.ts';

/** How long a hello is reused, in milliseconds. */
const HELLO_REUSE_MS = 1_000;

export interface OwnHelloOptions
  extends Pick<NetworkNode, 'self' | 'name' | 'levelMax' | 'startCount' | 'progress'>,
    Pick<Hello, 'format' | 'machine' | 'run'> {
  readonly clock: Clock;
}

/**
 * Builds and caches the hello of this process. Peers save it to disk, so it changes at most once a second, except for
 * a new term, a new address or a data loss.
 */
export class OwnHelloCache {
  readonly #options: OwnHelloOptions;
  #hello: Hello;
  #builtMs = Number.NEGATIVE_INFINITY;

  constructor(options: OwnHelloOptions) {
    const { self, startCount, format, machine, run, levelMax } = options;
    const { id, clusterId, incarnation } = self;
    const name = options.name.slice(0, HELLO_TEXT_LENGTH_MAX);
    const node = { id, clusterId, incarnation, format, machine, startCount, run, name, levelMax };
    const progress = options.progress();
    const atStart = { term: progress.term, lastIndex: progress.lastIndex };
    this.#options = options;
    this.#hello = { ...node, url: null, ...progress, atStart };
  }

  /** Returns the current hello. It is the same object until it changes, so that a stream can tell when to resend it. */
  get(url: string | null, hasMoved: boolean): Hello {
    const nowMs = this.#options.clock.nowMs();
    const progress = this.#options.progress();
    const last = this.#hello;
    const isCurrent =
      last.term === progress.term && last.url === url && last.isOutdated === progress.isOutdated;
    if (isCurrent && nowMs - this.#builtMs < HELLO_REUSE_MS) return last;
    this.#builtMs = nowMs;
    this.#hello = { ...last, ...progress, url, hasMoved };
    return this.#hello;
  }
}
