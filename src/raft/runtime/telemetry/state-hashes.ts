import type { Logger } from '../../../lib/logger.ts';
import type { SessionMachine } from '../../machine/sessions.ts';
import { INDEX_ZERO, type LogIndex, type NodeId } from '../../model/brands.ts';
import type { Hello, StateHash } from '../../ports.ts';
import type { StateDifference } from '../../stats.ts';

/** The state is hashed after every entry whose index is a multiple of this. */
const HASH_INTERVAL = 1_024;

const KEPT_MAX = 1_024;
/** How many a node sends to the others, once a second. */
const SENT_MAX = 32;

/**
 * Compares the state of this node with that of the others. Nodes apply the same commands, so their states are equal unless
 * a command behaves differently on one of them. No node stops because of a difference: the wrong one may be the leader.
 */
export class StateHashes {
  readonly #machine: Pick<SessionMachine, 'hash'>;
  readonly #logger: Logger;
  readonly #own = new Map<LogIndex, number>();
  readonly #heard = new Map<NodeId, Hello>();
  /** Where the state of each peer was last seen to be equal. */
  readonly #equalThrough = new Map<NodeId, LogIndex>();
  readonly #differences = new Map<NodeId, StateDifference>();
  #sent: readonly StateHash[] = [];

  constructor(machine: Pick<SessionMachine, 'hash'>, logger: Logger) {
    this.#machine = machine;
    this.#logger = logger;
  }

  /** The last ones, for the other nodes. */
  get sent(): readonly StateHash[] {
    return this.#sent;
  }

  get differences(): readonly StateDifference[] {
    return [...this.#differences.values()];
  }

  /** The machine has applied the entry at `index`. */
  applied(index: LogIndex): void {
    if (index % HASH_INTERVAL !== 0) return;
    const hash = this.#machine.hash();
    if (hash === undefined) return;
    this.#own.set(index, hash);
    for (const oldest of this.#own.keys()) {
      if (this.#own.size <= KEPT_MAX) break;
      this.#own.delete(oldest);
    }
    this.#sent = [...this.#sent, [index, hash] as const].slice(-SENT_MAX);
  }

  /** Compares the hashes of a peer. The first difference stays until a later state is equal, or the peer has started again. */
  compare(hello: Hello): void {
    const { id, run, stateHashes } = hello;
    const last = this.#heard.get(id);
    if (hello === last) return;
    this.#heard.set(id, hello);
    if (run !== last?.run) this.#differences.delete(id);
    const known = stateHashes.filter(([index]) => this.#own.has(index));
    const different = known.filter(([index, hash]) => this.#own.get(index) !== hash);
    const [first] = different;
    const equal = known.findLast((each) => first === undefined || each[0] < first[0]);
    if (equal !== undefined) this.#equalThrough.set(id, equal[0]);
    // A later command may have made the states equal again.
    if (different.at(-1) !== known.at(-1)) this.#differences.delete(id);
    else if (first !== undefined && !this.#differences.has(id)) this.#report(id, first[0]);
  }

  #report(id: NodeId, through: LogIndex): void {
    const after = this.#equalThrough.get(id) ?? INDEX_ZERO;
    this.#differences.set(id, { id, after, through });
    this.#logger.warn(
      `The state of node ${id} differs from the state here: a command from ${after + 1} to ${through} behaved differently.`,
    );
  }
}
