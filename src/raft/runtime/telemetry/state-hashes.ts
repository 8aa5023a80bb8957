import { toRaftError } from '../../../lib/errors.ts';
import { hashBytes, INITIAL_HASH } from '../../../lib/hash.ts';
import type { Logger } from '../../../lib/logger.ts';
import type { SessionMachine } from '../../machine/session-machine.ts';
import { INDEX_ZERO, type LogIndex, type NodeId } from '../../model/brands.ts';
import type { Hello, StateHash } from '../../ports.ts';
import type { StateDifference } from '../../stats.ts';

const HASH_INTERVAL_ENTRIES = 1_024;

/** The hashing budget. Hashing a blocking snapshot reads the whole state, so a larger state is hashed less often. */
const HASHED_BYTES_PER_ENTRY = 16;

type HashedMachine = Pick<SessionMachine, 'hash'> & Partial<Pick<SessionMachine, 'listBlockingChunks'>>;

/** Reads the chunks of a blocking snapshot, and pauses applying meanwhile so that the state does not change. */
interface BlockingSnapshotReader {
  readBlockingSnapshot(chunks: Iterable<Uint8Array>, onChunk: (chunk: Uint8Array) => void): Promise<void>;
}

const RETAINED_HASHES_MAX = 1_024;
/** The number of recent hashes that a node sends to its peers, once a second. */
const SENT_HASHES_MAX = 32;

/**
 * Detects diverging state machines by comparing this node's state hashes with those of its peers. All nodes apply the
 * same commands, so their states differ only if a command behaves differently on one of them. No node stops over a
 * difference, because the leader's state may be the wrong one.
 */
export class StateHashes {
  readonly #machine: HashedMachine;
  readonly #logger: Logger;
  readonly #localHashes = new Map<LogIndex, number>();
  readonly #lastHellos = new Map<NodeId, Hello>();
  readonly #lastMatchingIndexes = new Map<NodeId, LogIndex>();
  readonly #differences = new Map<NodeId, StateDifference>();
  #recentHashes: readonly StateHash[] = [];
  /** A power of two, so that nodes with different intervals still have indexes in common. */
  #intervalEntries = HASH_INTERVAL_ENTRIES;

  constructor(machine: HashedMachine, logger: Logger) {
    this.#machine = machine;
    this.#logger = logger;
  }

  get recentHashes(): readonly StateHash[] {
    return this.#recentHashes;
  }

  get differences(): readonly StateDifference[] {
    return [...this.#differences.values()];
  }

  onEntryApplied(index: LogIndex, reader?: BlockingSnapshotReader): void {
    if (index % this.#intervalEntries !== 0) return;
    const blockingChunks = this.#machine.listBlockingChunks?.();
    if (blockingChunks === undefined || reader === undefined) this.#record(index, this.#machine.hash());
    else void this.#hashBlockingSnapshot(index, blockingChunks, reader);
  }

  async #hashBlockingSnapshot(
    index: LogIndex,
    chunks: Iterable<Uint8Array>,
    reader: BlockingSnapshotReader,
  ): Promise<void> {
    let hash = INITIAL_HASH;
    let bytes = 0;
    try {
      await reader.readBlockingSnapshot(chunks, (chunk) => {
        hash = hashBytes(hash, chunk);
        bytes += chunk.length;
      });
      this.#record(index, hash);
      this.#intervalEntries = Math.max(
        HASH_INTERVAL_ENTRIES,
        2 ** Math.ceil(Math.log2(bytes / HASHED_BYTES_PER_ENTRY)),
      );
    } catch (error) {
      const { code, message } = toRaftError(error);
      if (code !== 'stopping') this.#logger.warn(`The state after entry ${index} cannot be saved: ${message}`);
      this.#intervalEntries *= 2;
    }
  }

  #record(index: LogIndex, hash: number | undefined): void {
    if (hash === undefined) return;
    this.#localHashes.set(index, hash);
    for (const oldestIndex of this.#localHashes.keys()) {
      if (this.#localHashes.size <= RETAINED_HASHES_MAX) break;
      this.#localHashes.delete(oldestIndex);
    }
    this.#recentHashes = [...this.#recentHashes, [index, hash] as const].slice(-SENT_HASHES_MAX);
  }

  /**
   * Compares the hashes in a peer's message header (`Hello`) with this node's. The first difference is retained until
   * a later hash matches or the peer restarts (its `run` id changes).
   */
  compare(hello: Hello): void {
    const { id, run, stateHashes } = hello;
    const lastHello = this.#lastHellos.get(id);
    if (hello === lastHello) return;
    this.#lastHellos.set(id, hello);
    if (run !== lastHello?.run) this.#differences.delete(id);
    const comparableHashes = stateHashes.filter(([index]) => this.#localHashes.has(index));
    const mismatches = comparableHashes.filter(([index, hash]) => this.#localHashes.get(index) !== hash);
    const [firstMismatch] = mismatches;
    const lastMatchBeforeMismatch = comparableHashes.findLast(
      (stateHash) => firstMismatch === undefined || stateHash[0] < firstMismatch[0],
    );
    if (lastMatchBeforeMismatch !== undefined) this.#lastMatchingIndexes.set(id, lastMatchBeforeMismatch[0]);
    // If the newest comparable hash matches, a later command has made the states equal again.
    if (mismatches.at(-1) !== comparableHashes.at(-1)) this.#differences.delete(id);
    else if (firstMismatch !== undefined && !this.#differences.has(id)) this.#reportDifference(id, firstMismatch[0]);
  }

  #reportDifference(peerId: NodeId, firstMismatchIndex: LogIndex): void {
    const lastMatchIndex = this.#lastMatchingIndexes.get(peerId) ?? INDEX_ZERO;
    this.#differences.set(peerId, { id: peerId, after: lastMatchIndex, through: firstMismatchIndex });
    this.#logger.warn(
      `The state of node ${peerId} has diverged from this node's: a command between index ${lastMatchIndex + 1} and ${firstMismatchIndex} behaved differently.`,
    );
  }
}
