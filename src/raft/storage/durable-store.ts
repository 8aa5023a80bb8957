import { assert } from '../../lib/assert.ts';
import { RaftError, toRaftError } from '../../lib/errors.ts';
import { encodeState, type StateRecord } from '../../logfmt/records.ts';
import type { HardState } from '../core/effects.ts';
import { INDEX_ZERO, type LogIndex, logIndex } from '../model/brands.ts';
import type { Entry } from '../model/entry.ts';
import type { LogStore } from '../ports.ts';
import type { CommitHint } from './commit-hint.ts';
import type { Disk } from './disk.ts';
import { STATE_FILE } from './layout.ts';
import type { HeldLock } from './lock.ts';
import type { OutdatedMark } from './outdated-mark.ts';
import type { DiskPeerMemory } from './peer-memory.ts';
import type { SegmentedLog } from './segmented-log.ts';
import { replaceFile } from './small-file.ts';
import type { SnapshotFiles } from './snapshots.ts';

type Batch = Parameters<LogStore['persist']>[0];

export interface DurableStoreParts {
  readonly disk: Disk;
  readonly log: SegmentedLog;
  readonly hint: CommitHint;
  readonly peerMemory: DiskPeerMemory;
  readonly outdatedMark: OutdatedMark;
  readonly snapshots: SnapshotFiles;
  /** The lock on the data directory, which `close` releases. */
  readonly lock: HeldLock | undefined;
}

/**
 * A `LogStore` on a `Disk`. After the first failure of the log or the hard state, it rejects all operations, because
 * the content of the disk is no longer known.
 */
export class DurableStore implements LogStore {
  readonly #parts: DurableStoreParts;
  #state: StateRecord & HardState;
  #persisting: Promise<void> | undefined;
  #failure: RaftError | undefined;
  #isClosed = false;

  constructor(parts: DurableStoreParts, state: StateRecord & HardState) {
    this.#parts = parts;
    this.#state = state;
  }

  firstIndex(): LogIndex {
    return this.#parts.log.firstIndex;
  }

  logBytes(): number {
    return this.#parts.log.bytes;
  }

  isFindable(): Promise<boolean> {
    return this.#parts.log.hasAllFiles();
  }

  async persist(batch: Batch): Promise<void> {
    assert(this.#persisting === undefined, 'persist was called before the previous call had finished');
    this.#persisting = this.#runOrMarkFailed(() => this.#persistInOrder(batch));
    try {
      await this.#persisting;
    } finally {
      this.#persisting = undefined;
    }
  }

  async read(from: LogIndex, bytesMax: number, entriesMax: number): Promise<readonly Entry[]> {
    return await this.#runOrMarkFailed(() => this.#parts.log.read(from, bytesMax, entriesMax));
  }

  async saveCommitHint(index: LogIndex): Promise<void> {
    this.#throwIfUnusable();
    const durable = logIndex(Math.min(index, this.#parts.log.lastIndex));
    // A failed hint write is not fatal to the store: the log is still intact.
    if (durable > INDEX_ZERO) await this.#parts.hint.save(durable);
  }

  async writeAgain(): Promise<void> {
    this.#throwIfUnusable();
    await this.#parts.hint.rewrite();
  }

  async close(): Promise<void> {
    if (this.#isClosed) return;
    this.#isClosed = true;
    try {
      // If the lock was lost, another process may be using the files, so leave them alone.
      if ((await this.#parts.lock?.isHeld()) !== false) await this.#closeFiles();
    } finally {
      await this.#parts.lock?.release();
    }
  }

  async #closeFiles(): Promise<void> {
    await Promise.allSettled([this.#persisting]);
    try {
      // After a failure, leave the files unchanged: trimming them could fail again or hide what happened.
      await this.#parts.log.close(this.#failure === undefined ? 'cleanly' : 'as it is');
    } finally {
      await this.#parts.snapshots.close();
      await this.#parts.peerMemory.close();
      await this.#parts.hint.close();
    }
  }

  /**
   * Writes the parts of a batch in order, each durable before the next starts. See `Effects` for why this order is
   * safe.
   */
  async #persistInOrder(batch: Batch): Promise<void> {
    // Avoid an `await` if the lock was verified recently: it would delay the write until the caller has done all its
    // other work.
    if (this.#parts.lock?.isTrusted === false) await this.#parts.lock.require();
    if (batch.hardState !== undefined) {
      assertValidTransition(this.#state, batch.hardState);
      const next = { ...this.#state, ...batch.hardState };
      if (next.outdatedBy !== undefined && this.#state.outdatedBy === undefined)
        await this.#parts.outdatedMark.save(next.outdatedBy);
      await replaceFile(this.#parts.disk, STATE_FILE, encodeState(next));
      this.#state = next;
    }
    if (batch.snapshot !== undefined) await this.#parts.log.install(batch.snapshot);
    if (batch.truncateFrom !== undefined) {
      assert(
        batch.truncateFrom > this.#parts.hint.index,
        `Entry ${batch.truncateFrom} is committed and must not be cut`,
      );
      await this.#parts.log.truncateFrom(batch.truncateFrom);
    }
    const lastTerm = batch.entries.at(-1)?.term ?? 0;
    assert(lastTerm <= this.#state.currentTerm, `Term ${lastTerm} is not durable before its entries`);
    await this.#parts.log.append(batch.entries);
    if (batch.compactThrough !== undefined) await this.#parts.log.compactThrough(batch.compactThrough);
  }

  async #runOrMarkFailed<T>(action: () => Promise<T>): Promise<T> {
    this.#throwIfUnusable();
    try {
      return await action();
    } catch (error) {
      this.#failure ??= toRaftError(error);
      throw error;
    }
  }

  #throwIfUnusable(): void {
    assert(!this.#isClosed, 'The store is closed');
    if (this.#failure !== undefined) throw createStoppedError(this.#failure);
  }
}

/** Asserts that the term never decreases, and that a vote never changes within a term (§5.2). */
function assertValidTransition(before: HardState, after: HardState): void {
  assert(
    after.currentTerm >= before.currentTerm,
    `currentTerm goes back from ${before.currentTerm} to ${after.currentTerm}`,
  );
  const keepsVote = before.votedFor === null || after.votedFor === before.votedFor;
  assert(
    after.currentTerm > before.currentTerm || keepsVote,
    `The vote of term ${after.currentTerm} changes`,
  );
}

function createStoppedError(failure: RaftError): RaftError {
  const message = `The storage has stopped after an earlier failure: ${failure.message}`;
  return new RaftError(failure.code, message, { cause: failure, suggestions: failure.suggestions });
}
