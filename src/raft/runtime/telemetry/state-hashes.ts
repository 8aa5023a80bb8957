import type { Logger } from '../../../lib/logger.ts';
import type { SessionMachine } from '../../machine/session-machine.ts';
import { INDEX_ZERO, type LogIndex, type NodeId } from '../../model/brands.ts';
import type { Hello, StateHash } from '../../ports.ts';
import type { StateDifference } from '../../stats.ts';

/** The state is hashed after every entry whose index is a multiple of this. */
const HASH_INTERVAL = 1_024;

const RETAINED_HASHES_MAX = 1_024;
/** The number of recent hashes that a node sends to its peers, once a second. */
const SENT_HASHES_MAX = 32;

/**
 * Detects diverging state machines by comparing this node's state hashes with those of its peers. All nodes apply the
 * same commands, so their states differ only if a command behaves differently on one of them. A difference stops no
 * node, because the leader may be the one that is wrong.
 */
export class StateHashes {
  readonly #machine: Pick<SessionMachine, 'hash'>;
  readonly #logger: Logger;
  readonly #ownHashes = new Map<LogIndex, number>();
  readonly #lastHellos = new Map<NodeId, Hello>();
  /** The last index at which each peer's hash matched. */
  readonly #equalThrough = new Map<NodeId, LogIndex>();
  readonly #differences = new Map<NodeId, StateDifference>();
  #recentHashes: readonly StateHash[] = [];

  constructor(machine: Pick<SessionMachine, 'hash'>, logger: Logger) {
    this.#machine = machine;
    this.#logger = logger;
  }

  /** The most recent hashes, to send to the peers. */
  get recentHashes(): readonly StateHash[] {
    return this.#recentHashes;
  }

  get differences(): readonly StateDifference[] {
    return [...this.#differences.values()];
  }

  /** Hashes the state if `index`, which was just applied, is a multiple of `HASH_INTERVAL`. */
  onEntryApplied(index: LogIndex): void {
    if (index % HASH_INTERVAL !== 0) return;
    const hash = this.#machine.hash();
    if (hash === undefined) return;
    this.#ownHashes.set(index, hash);
    for (const oldest of this.#ownHashes.keys()) {
      if (this.#ownHashes.size <= RETAINED_HASHES_MAX) break;
      this.#ownHashes.delete(oldest);
    }
    this.#recentHashes = [...this.#recentHashes, [index, hash] as const].slice(-SENT_HASHES_MAX);
  }

  /**
   * Compares a peer's hashes with this node's. The first difference is retained until a later hash matches or the
   * peer restarts.
   */
  compare(hello: Hello): void {
    const { id, run, stateHashes } = hello;
    const last = this.#lastHellos.get(id);
    if (hello === last) return;
    this.#lastHellos.set(id, hello);
    if (run !== last?.run) this.#differences.delete(id);
    const comparable = stateHashes.filter(([index]) => this.#ownHashes.has(index));
    const different = comparable.filter(([index, hash]) => this.#ownHashes.get(index) !== hash);
    const [first] = different;
    const equal = comparable.findLast((each) => first === undefined || each[0] < first[0]);
    if (equal !== undefined) this.#equalThrough.set(id, equal[0]);
    // A later command may have made the states equal again.
    if (different.at(-1) !== comparable.at(-1)) this.#differences.delete(id);
    else if (first !== undefined && !this.#differences.has(id)) this.#reportDifference(id, first[0]);
  }

  #reportDifference(id: NodeId, through: LogIndex): void {
    const after = this.#equalThrough.get(id) ?? INDEX_ZERO;
    this.#differences.set(id, { id, after, through });
    this.#logger.warn(
      `The state of node ${id} differs from the state here: a command from ${after + 1} to ${through} behaved differently.`,
    );
  }
}
