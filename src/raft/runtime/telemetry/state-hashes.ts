import type { Logger } from '../../../lib/logger.ts';
import type { SessionMachine } from '../../machine/session-machine.ts';
import { INDEX_ZERO, type LogIndex, type NodeId } from '../../model/brands.ts';
import type { Hello, StateHash } from '../../ports.ts';
import type { StateDifference } from '../../stats.ts';

const HASH_INTERVAL_ENTRIES = 1_024;

type HashedMachine = Pick<SessionMachine, 'hash'>;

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

  onEntryApplied(index: LogIndex): void {
    if (index % HASH_INTERVAL_ENTRIES === 0) this.record(index, this.#machine.hash());
  }

  record(index: LogIndex, hash: number | undefined): void {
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
  compare(hello: Hello, stateHashes = hello.stateHashes): void {
    const { id, run } = hello;
    const lastHello = this.#lastHellos.get(id);
    if (hello === lastHello) return;
    this.#lastHellos.set(id, hello);
    if (run !== lastHello?.run) {
      this.#differences.delete(id);
      this.#lastMatchingIndexes.delete(id);
    }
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
