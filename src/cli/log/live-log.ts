import { isTransientClusterError } from '../../client/coordination/kv-connection.ts';
import { type Backlog, computeBacklog } from '../../inspect/log/index/coverage.ts';
import type { LogLocation } from '../../inspect/log/locate.ts';
import { toRaftError } from '../../lib/errors.ts';
import { sleep } from '../../lib/sys/sleep.ts';
import type { MirroredMember } from '../../operate/staging/mirrored-member.ts';
import type { FollowedNode } from './followed-node.ts';

const RETRY_MS = 500;

/** What `raft log inspect` shows about the copy of one member's log. Disposing of it stops the copy. */
export class LiveLog {
  /** Resolves with a text if the copy may lack writes that were acknowledged before the view opened. */
  warning: Promise<string | undefined> | undefined;
  /** The progress or the failure of the snapshot's download; undefined if a new one may start. */
  #snapshotStatus: string | undefined;
  readonly node: FollowedNode | undefined;
  readonly #member: MirroredMember;
  #viewSignal: AbortSignal | undefined;

  constructor(member: MirroredMember, node?: FollowedNode) {
    this.node = node;
    this.#member = member;
  }

  /** Why the copy is not being updated. The next page ends that, long before a large download does. */
  get problem(): string | undefined {
    const { error, isRemoved } = this.#member;
    if (isRemoved) return 'No longer updated. The node was removed.';
    return error && `${isOutage(error) ? 'Lost contact, retrying.' : 'No longer updated.'} ${error.message}`;
  }

  /** Changes whenever a view has a new text to show. */
  get status(): string {
    return [this.problem, this.#snapshotStatus].join();
  }

  get backlog(): Backlog {
    const { coverage } = this.#member.mirror;
    return computeBacklog(coverage ? [coverage] : [], this.problem !== undefined);
  }

  /** Fetches what is new. Returns a message if contact was lost or restored. Throws if waiting would not help. */
  async poll(): Promise<string | undefined> {
    const wasLost = this.problem !== undefined;
    await this.#member.poll();
    const { error } = this.#member;
    if (error === undefined) return wasLost ? 'Reconnected.' : undefined;
    if (!isOutage(error)) throw error;
    return wasLost ? undefined : this.problem;
  }

  /** Has the copy kept current. `viewSignal` cancels only the snapshot, because a table may still show the entries. */
  follow(viewSignal: AbortSignal): void {
    this.#viewSignal = viewSignal;
    void this.#member.follow(isOutage);
  }

  /** Returns undefined if the log can be replayed. Otherwise fetches the snapshot, and returns what to show meanwhile. */
  requestSnapshot({ segments: [{ firstIndex = 1n }], snapshotIndex = 0n }: LogLocation): string | undefined {
    if (firstIndex <= snapshotIndex + 1n) return undefined;
    if (this.backlog.earlierCount > 0) return 'Waiting for the earlier entries.';
    if (this.#snapshotStatus === undefined) void this.#fetchSnapshot();
    return this.#snapshotStatus;
  }

  [Symbol.dispose](): void {
    this.#member.mirror.stop();
  }

  async #fetchSnapshot(): Promise<void> {
    const onProgress = (done: number, total: number) => {
      this.#snapshotStatus = `Fetching the snapshot: ${done < total ? Math.floor((100 * done) / total) : 100}%`;
    };
    onProgress(0, 1);
    try {
      await this.#member.mirror.fetchSnapshot({ onProgress }, this.#viewSignal);
    } catch (error) {
      this.#snapshotStatus = toRaftError(error).message;
      if (!isOutage(error)) return;
    }
    await sleep(RETRY_MS, this.#viewSignal);
    this.#snapshotStatus = undefined;
  }
}

/** While a node is down, a proxy in front of it answers like another program: `unsupported`. */
export function isOutage(error: unknown): boolean {
  return isTransientClusterError(error) || toRaftError(error).code === 'unsupported';
}
