import type { AppendEntries } from '../../../raft/core/messages.ts';
import type { LoggedConfiguration } from '../../../raft/core/quorum.ts';
import type { NodeId } from '../../../raft/model/brands.ts';
import type { Entry } from '../../../raft/model/entry.ts';
import { collectLoggedConfigurations, type DurableState, hasJointMajority } from './durable-state.ts';

/** Reports a violated safety property, with a description of the violation. */
export type ReportViolation = (property: string, detail: string) => void;

interface TermRecord {
  /** The candidate that each voter voted for. */
  readonly votes: Map<NodeId, NodeId>;
  /** The highest index that each follower has acknowledged. */
  readonly acknowledged: Map<NodeId, number>;
  /** The configuration that the leader started with and those that it appended, by log index. */
  readonly configurations: Map<number, LoggedConfiguration>;
  /** The leader of the term, and the index of its first entry in that term. */
  leader?: { readonly id: NodeId; readonly firstIndex: number };
  /** The highest commit index in any message from the leader. */
  commitIndex?: number;
}

/**
 * Checks the properties of figure 3 that involve several nodes: that each leader was properly elected, and that it
 * commits only what it may.
 */
export class TermCheck {
  readonly #terms = new Map<number, TermRecord>();
  readonly #fail: ReportViolation;

  constructor(fail: ReportViolation) {
    this.#fail = fail;
  }

  onVote(voter: NodeId, term: number, candidate: NodeId): void {
    const { votes } = this.#getTermRecord(term);
    const earlierVote = votes.get(voter) ?? candidate;
    if (earlierVote !== candidate)
      this.#fail(
        'Election Safety',
        `node${voter} votes for node${earlierVote} and node${candidate} in term ${term}`,
      );
    votes.set(voter, candidate);
  }

  /**
   * Forgets the votes that a node cast for itself, because its candidacy is lost with its data. No other node counts
   * those votes, so the node may vote again in the same term when it returns with a new disk.
   */
  onDataLoss(id: NodeId): void {
    for (const { votes } of this.#terms.values()) if (votes.get(id) === id) votes.delete(id);
  }

  onAcknowledged(follower: NodeId, term: number, index: number): void {
    const { acknowledged } = this.#getTermRecord(term);
    acknowledged.set(follower, Math.max(index, acknowledged.get(follower) ?? 0));
  }

  /**
   * Records that a node writes or sends entries. The first node seen with an entry of a term is the leader of that
   * term.
   */
  onEntries(id: NodeId, durable: DurableState, entries: readonly Entry[]): void {
    const term = entries.at(-1)?.term;
    if (term === undefined) return;
    const record = this.#getTermRecord(term);
    if (record.leader === undefined) {
      record.leader = { id, firstIndex: entries.find((entry) => entry.term === term)?.index ?? 0 };
      this.#checkElection(id, durable, term);
    }
    if (record.leader.id === id)
      for (const loggedConfiguration of collectLoggedConfigurations(entries))
        record.configurations.set(loggedConfiguration.index, loggedConfiguration);
  }

  onAppendEntriesSent(
    id: NodeId,
    durable: DurableState,
    { term, entries, leaderCommit }: AppendEntries,
  ): void {
    this.onEntries(id, durable, entries);
    const record = this.#getTermRecord(term);
    const { leader, commitIndex = leaderCommit } = record;
    if (leader === undefined) return;
    if (leader.id !== id)
      this.#fail('Election Safety', `node${leader.id} and node${id} both lead term ${term}`);
    record.commitIndex = Math.max(commitIndex, leaderCommit);
    if (leaderCommit <= commitIndex) return;
    const commitText = `node${id} commits entry ${leaderCommit} in term ${term}`;
    if (leaderCommit < leader.firstIndex)
      this.#fail('commit rule', `${commitText}, which is of an earlier term`);
    const hasEntry = (node: NodeId) =>
      node === id
        ? durable.has({ index: leaderCommit, term })
        : (record.acknowledged.get(node) ?? 0) >= leaderCommit;
    if (!this.#isQuorum(record, leaderCommit, hasEntry))
      this.#fail('commit rule', `${commitText}, which no majority has on disk`);
  }

  /**
   * Checks the election of a new leader. Its vote, and the log that it had when it voted, were durable before it
   * became leader.
   */
  #checkElection(id: NodeId, durable: DurableState, term: number): void {
    const { votes, configurations } = this.#getTermRecord(term);
    const { configuration, hardState } = durable;
    configurations.set(configuration.index, configuration);
    if (hardState.currentTerm < term)
      this.#fail('durability', `node${id} leads term ${term} before that is on its disk`);
    if (hardState.currentTerm !== term) return;
    this.onVote(id, term, id);
    if (!hasJointMajority(configuration.configuration, (voter) => votes.get(voter) === id))
      this.#fail(
        'Election Safety',
        `node${id} leads term ${term} without a majority of configuration ${configuration.index}`,
      );
    for (const [earlierTerm, { leader, commitIndex: index = 0 }] of this.#terms)
      if (
        earlierTerm < term &&
        leader !== undefined &&
        index >= leader.firstIndex &&
        !durable.has({ index, term: earlierTerm })
      )
        this.#fail(
          'Leader Completeness',
          `node${id} leads term ${term} without the committed entry ${index}`,
        );
  }

  /**
   * Whether the nodes that `includes` selects are a quorum. The leader may have used the configuration in effect at
   * `index`, or any later one.
   */
  #isQuorum({ configurations }: TermRecord, index: number, includes: (id: NodeId) => boolean): boolean {
    const oldestConfigurationIndex = Math.max(
      ...[...configurations.keys()].filter((configurationIndex) => configurationIndex <= index),
    );
    return [...configurations.values()].some(
      (each) => each.index >= oldestConfigurationIndex && hasJointMajority(each.configuration, includes),
    );
  }

  #getTermRecord(term: number): TermRecord {
    const record = this.#terms.get(term) ?? {
      votes: new Map(),
      acknowledged: new Map(),
      configurations: new Map(),
    };
    this.#terms.set(term, record);
    return record;
  }
}
