import type { Clock, Hello, NetworkNode } from '../ports.ts';
import { HELLO_TEXT_LENGTH_MAX } from './hello-header.ts';

/** How long a hello is reused, in milliseconds. */
const REUSE_MS = 1_000;

export interface OwnHelloParts
  extends Pick<NetworkNode, 'self' | 'name' | 'levelMax' | 'startCount' | 'progress'>,
    Pick<Hello, 'format' | 'machine' | 'run'> {
  readonly clock: Clock;
}

/**
 * The hello of this process. It changes at most once a second, except for a new term, address or loss of data, because peers
 * remember it and save it to disk.
 */
export class OwnHello {
  readonly #parts: OwnHelloParts;
  #hello: Hello;
  #builtMs = Number.NEGATIVE_INFINITY;

  constructor(parts: OwnHelloParts) {
    const { self, startCount, format, machine, run, levelMax } = parts;
    const { id, clusterId, incarnation } = self;
    const name = parts.name.slice(0, HELLO_TEXT_LENGTH_MAX);
    const node = { id, clusterId, incarnation, format, machine, startCount, run, name, levelMax };
    const progress = parts.progress();
    const atStart = { term: progress.term, lastIndex: progress.lastIndex };
    this.#parts = parts;
    this.#hello = { ...node, url: null, ...progress, atStart };
  }

  /** Returns the same object until the hello changes, so that connections send it only then. */
  get(url: string | null, hasMoved: boolean): Hello {
    const nowMs = this.#parts.clock.nowMs();
    const now = this.#parts.progress();
    const last = this.#hello;
    const isCurrent = last.term === now.term && last.url === url && last.isOutdated === now.isOutdated;
    if (isCurrent && nowMs - this.#builtMs < REUSE_MS) return last;
    this.#builtMs = nowMs;
    this.#hello = { ...last, ...now, url, hasMoved };
    return this.#hello;
  }
}
