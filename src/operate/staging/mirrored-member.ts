import { RaftError, toRaftError } from '../../lib/errors.ts';
import type { LogMirror, MirrorOptions } from './log-mirror.ts';

const SILENT = new RaftError('unreachable', 'The node does not answer, directly or through another one.');

/** The copy of one member's log. Tells a member that fails from a link that does. */
export class MirroredMember {
  readonly id: string;
  /** The ID, until a name is known. */
  name: string;
  readonly mirror: LogMirror;
  isRemoved = false;
  /** Why the last request failed. */
  failure: RaftError | undefined;
  readonly #listMembers: () => readonly MirroredMember[];
  /** When it last began to answer, or to fail. */
  #changedAtMs = 0;
  #failedFetchStartMs = 0;
  #failsAlone = false;

  constructor(id: string, mirror: LogMirror, listMembers: () => readonly MirroredMember[]) {
    this.id = id;
    this.name = id;
    this.mirror = mirror;
    this.#listMembers = listMembers;
    mirror.getClusterLastIndex = () => Math.max(...listMembers().map((each) => each.mirror.view?.lastIndex ?? 0));
  }

  /** Why a view cannot use the copy. A failure that may be the link's leaves it in use. */
  get unknownReason(): string | undefined {
    if (this.isRemoved) return 'It was removed.';
    if (this.mirror.coverage !== undefined && !this.#failsAlone) return undefined;
    return this.failure?.message ?? 'Waiting for its log.';
  }

  /** Fetches what is new, and a page of the earlier entries. Sets `failure` instead of throwing. */
  async fetch(options: MirrorOptions): Promise<void> {
    const startMs = Date.now();
    const onProgress = (done: number, total: number) => {
      this.#recordAnswer();
      options.onProgress?.(done, total);
    };
    try {
      // A mirror is pinned to one incarnation.
      if (this.failure?.code === 'configuration') this.mirror.clear();
      await this.mirror.update({ ...options, onProgress });
      this.#recordAnswer();
      await this.mirror.fetchEarlier(options);
    } catch (error) {
      // The view of this log alone shares the update, and aborts it when it closes.
      if (error instanceof Error && error.name === 'AbortError') return;
      if (this.failure === undefined) this.#changedAtMs = Date.now();
      this.#failedFetchStartMs = startMs;
      const failure = toRaftError(error);
      // The client's message may name the address of a healthy relay.
      this.failure = failure.code === 'unreachable' ? SILENT : failure;
    }
  }

  #recordAnswer(): void {
    if (this.failure !== undefined) this.#changedAtMs = Date.now();
    this.failure = undefined;
    this.#failsAlone = false;
    const askedAtMs = this.mirror.coverage?.atMs ?? 0;
    // The link worked before and after the other's failure.
    for (const other of this.#listMembers())
      if (other.failure && this.#changedAtMs < other.#failedFetchStartMs && other.#changedAtMs < askedAtMs)
        other.#failsAlone = true;
  }
}
