import type { LoggedConfiguration } from '../../../raft/core/configuration.ts';
import type { AppendEntries } from '../../../raft/core/messages.ts';
import type { NodeId } from '../../../raft/model/brands.ts';
import type { Entry } from '../../../raft/model/entry.ts';
import { areMajorities, configurationsIn, type DurableState } from './durable-state.ts';

/** Reports a safety property that does not hold, and why. */
export type Fail = (property: string, detail: string) => void;

interface TermRecord {
  /** By voter. */
  readonly votes: Map<NodeId, NodeId>;
  /** By follower, the highest index that it has acknowledged. */
  readonly acknowledged: Map<NodeId, number>;
  /** By index, those that the leader began with and has appended. */
  readonly configurations: Map<number, LoggedConfiguration>;
  leader?: { readonly id: NodeId; readonly firstIndex: number };
  /** The highest one in a message of the leader. */
  commitIndex?: number;
}

/** The properties of figure 3 that take more than one node to check: who was elected by whom, and what is committed. */
export class TermCheck {
  readonly #terms = new Map<number, TermRecord>();
  readonly #fail: Fail;

  constructor(fail: Fail) {
    this.#fail = fail;
  }

  voted(voter: NodeId, term: number, candidate: NodeId): void {
    const { votes } = this.#record(term);
    const before = votes.get(voter) ?? candidate;
    if (before !== candidate)
      this.#fail(
        'Election Safety',
        `node${voter} votes for node${before} and node${candidate} in term ${term}`,
      );
    votes.set(voter, candidate);
  }

  /** A candidacy ends with the data of its node. Nobody else counts that vote, so its successor may vote in the same term. */
  lostData(id: NodeId): void {
    for (const { votes } of this.#terms.values()) if (votes.get(id) === id) votes.delete(id);
  }

  acknowledged(follower: NodeId, term: number, index: number): void {
    const { acknowledged } = this.#record(term);
    acknowledged.set(follower, Math.max(index, acknowledged.get(follower) ?? 0));
  }

  /** A node writes or sends entries. The first one to show an entry of a term is its leader. */
  shown(id: NodeId, durable: DurableState, entries: readonly Entry[]): void {
    const term = entries.at(-1)?.term;
    if (term === undefined) return;
    const record = this.#record(term);
    if (record.leader === undefined) {
      record.leader = { id, firstIndex: entries.find((entry) => entry.term === term)?.index ?? 0 };
      this.#elected(id, durable, term);
    }
    if (record.leader.id === id)
      for (const logged of configurationsIn(entries)) record.configurations.set(logged.index, logged);
  }

  sent(id: NodeId, durable: DurableState, { term, entries, leaderCommit }: AppendEntries): void {
    this.shown(id, durable, entries);
    const record = this.#record(term);
    const { leader, commitIndex = leaderCommit } = record;
    if (leader === undefined) return;
    if (leader.id !== id)
      this.#fail('Election Safety', `node${leader.id} and node${id} both lead term ${term}`);
    record.commitIndex = Math.max(commitIndex, leaderCommit);
    if (leaderCommit <= commitIndex) return;
    const commits = `node${id} commits entry ${leaderCommit} in term ${term}`;
    if (leaderCommit < leader.firstIndex)
      this.#fail('commit rule', `${commits}, which is of an earlier term`);
    const has = (node: NodeId) =>
      node === id
        ? durable.has({ index: leaderCommit, term })
        : (record.acknowledged.get(node) ?? 0) >= leaderCommit;
    if (!this.#isQuorum(record, leaderCommit, has))
      this.#fail('commit rule', `${commits}, which no majority has on disk`);
  }

  /** Its vote was durable before it led, and so was the log that it had then. */
  #elected(id: NodeId, durable: DurableState, term: number): void {
    const { votes, configurations } = this.#record(term);
    const { configuration, hardState } = durable;
    configurations.set(configuration.index, configuration);
    if (hardState.currentTerm < term)
      this.#fail('durability', `node${id} leads term ${term} before that is on its disk`);
    if (hardState.currentTerm !== term) return;
    this.voted(id, term, id);
    if (!areMajorities(configuration.configuration, (voter) => votes.get(voter) === id))
      this.#fail(
        'Election Safety',
        `node${id} leads term ${term} without a majority of configuration ${configuration.index}`,
      );
    for (const [earlier, { leader, commitIndex: index = 0 }] of this.#terms)
      if (
        earlier < term &&
        leader !== undefined &&
        index >= leader.firstIndex &&
        !durable.has({ index, term: earlier })
      )
        this.#fail(
          'Leader Completeness',
          `node${id} leads term ${term} without the committed entry ${index}`,
        );
  }

  /** The leader has counted by the configuration at this index, or by a later one. */
  #isQuorum({ configurations }: TermRecord, index: number, includes: (id: NodeId) => boolean): boolean {
    const oldest = Math.max(...[...configurations.keys()].filter((at) => at <= index));
    return [...configurations.values()].some(
      (each) => each.index >= oldest && areMajorities(each.configuration, includes),
    );
  }

  #record(term: number): TermRecord {
    const record = this.#terms.get(term) ?? {
      votes: new Map(),
      acknowledged: new Map(),
      configurations: new Map(),
    };
    this.#terms.set(term, record);
    return record;
  }
}
