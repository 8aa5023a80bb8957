import { lacksEntries } from '../../inspect/log/index/coverage.ts';
import { TAIL_POLL_INTERVAL_MS } from '../../inspect/log/tail-log.ts';
import { RaftError, toRaftError } from '../../lib/errors.ts';
import { CLIENT_TIMEOUT_MS } from '../../lib/limits.ts';
import { sleep } from '../../lib/sys/sleep.ts';
import type { LogMirror, MirrorOptions } from './log-mirror.ts';

const RETRY_MS = 1_000;
export const SILENT_MEMBER_ERROR = new RaftError(
  'unreachable',
  'The node does not answer, directly or through another one.',
);

/** Keeps the copy of one member's log current. Tells a member that fails from a link that does. */
export class MirroredMember {
  readonly id: string;
  /** The ID, until a name is known. */
  name: string;
  readonly mirror: LogMirror;
  isRemoved = false;
  /** Why the last request failed. */
  error: RaftError | undefined;
  readonly #listMembers: () => readonly MirroredMember[];
  /** When it last began to answer, or to fail. */
  #changedAtMs = 0;
  #failedFetchStartMs = 0;
  #failsAlone = false;
  #isFollowed = false;

  constructor(id: string, mirror: LogMirror, listMembers: () => readonly MirroredMember[] = () => []) {
    this.id = id;
    this.name = id;
    this.mirror = mirror;
    this.#listMembers = listMembers;
    mirror.getClusterLastIndex = () => Math.max(0, ...listMembers().map((each) => each.mirror.view?.lastIndex ?? 0));
  }

  /** `error` for a list of members, in which the client's message could blame the address of a healthy relay. */
  get failure(): RaftError | undefined {
    return this.error?.code === 'unreachable' ? SILENT_MEMBER_ERROR : this.error;
  }

  /** Why a view cannot use the copy. A failure that may be the link's leaves it in use. */
  get unknownReason(): string | undefined {
    if (this.isRemoved) return 'It was removed.';
    if (this.mirror.coverage !== undefined && !this.#failsAlone) return undefined;
    return this.failure?.message ?? 'Waiting for its log.';
  }

  /** Polls until the mirror stops, or `canRetry` refuses an error. Only the first call has an effect. */
  async follow(canRetry: (error: RaftError) => boolean = () => true): Promise<void> {
    if (this.#isFollowed) return;
    this.#isFollowed = true;
    while (!this.mirror.signal.aborted && (this.error === undefined || canRetry(this.error))) {
      await this.poll();
      if (!lacksEntries(this.mirror.coverage)) await sleep(TAIL_POLL_INTERVAL_MS, this.mirror.signal);
    }
  }

  /** One round of `follow`, for a reader that sets the pace itself. */
  async poll(): Promise<void> {
    if (this.isRemoved || this.error) await sleep(RETRY_MS, this.mirror.signal);
    if (!this.isRemoved && !this.mirror.signal.aborted) await this.fetch({ timeoutMs: CLIENT_TIMEOUT_MS });
  }

  /** Fetches what is new, and a page of the earlier entries. Sets `error` instead of throwing. */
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
      if (this.failure === undefined) this.#changedAtMs = Date.now();
      this.#failedFetchStartMs = startMs;
      this.error = toRaftError(error);
    }
  }

  #recordAnswer(): void {
    if (this.failure !== undefined) this.#changedAtMs = Date.now();
    this.error = undefined;
    this.#failsAlone = false;
    const askedAtMs = this.mirror.coverage?.atMs ?? 0;
    // The link worked before and after the other's failure.
    for (const other of this.#listMembers())
      if (other.failure && this.#changedAtMs < other.#failedFetchStartMs && other.#changedAtMs < askedAtMs)
        other.#failsAlone = true;
  }
}
