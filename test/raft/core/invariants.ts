import { areBytesEqual } from '../../../src/lib/bytes.ts';
import type {
  CommittedRange,
  Effects,
  HardState,
  Outcome,
  OutgoingMessage,
  Persist,
} from '../../../src/raft/core/effects.ts';
import type { ChangeRequest, Input } from '../../../src/raft/core/inputs.ts';
import { getTermAt } from '../../../src/raft/core/log.ts';
import { type LogIndex, logIndex, type NodeId, type Term } from '../../../src/raft/model/brands.ts';
import type { Configuration } from '../../../src/raft/model/configuration.ts';
import { decodeConfigurationEntry, type Entry } from '../../../src/raft/model/entry.ts';
import type { SnapshotInfo } from '../../../src/raft/model/snapshot.ts';
import { check } from './check.ts';
import { describeEntries } from './describe.ts';
import {
  areSame,
  checkConfiguration,
  checkSuccession,
  expectedConfiguration,
  isMajorityOfAll,
  means,
} from './membership-invariants.ts';
import { MessageRules } from './message-rules.ts';
import type { PendingWrite, SandboxNode, SandboxObserver } from './sandbox.ts';

/** What was seen of one run of a node, from its start to its crash. */
interface Witness {
  readonly run: number;
  /** The log as the core has it, durable or not. */
  readonly log: Entry[];
  term: Term;
  commitIndex: LogIndex;
  sequence: number;
  appliedThrough: number;
  /** The input of the current step. */
  input: Input | undefined;
  /** The id of the transfer that it has accepted, and not ended yet. */
  transferId: number | undefined;
  /** In force at the end of the last step. */
  configuration: Configuration;
  /** In force before the first one in the log. */
  initial: Configuration;
  /** Whether any configuration that it has gone by means this node. */
  hasBeenMember: boolean;
}

/** What a client has asked of a run of a node, and has no answer to. */
interface Question {
  readonly node: NodeId;
  readonly run: number;
  readonly term: Term;
  /** When it was asked, and how much any leader had committed by then. */
  readonly step: number;
  readonly committedThrough: number;
  readonly change?: ChangeRequest;
}

interface CommittedEntry {
  readonly entry: Entry;
  /** The term in which a leader committed it first. */
  readonly term: Term;
}

/**
 * Watches every step of a sandbox and throws where a property of figure 3 of the paper, or one that clients rely on,
 * does not hold.
 */
export class Invariants implements SandboxObserver {
  /** How often something worth checking was seen: a walk on which nothing happens proves nothing. */
  readonly seen = { leaders: 0, acknowledged: 0, changes: 0, transfers: 0 };
  readonly committed = new Map<LogIndex, CommittedEntry>();
  readonly #messageRules = new MessageRules();
  readonly #witnesses = new Map<NodeId, Witness>();
  /** The leader of each term, and the log with which it was elected. */
  readonly #leaders = new Map<Term, { readonly id: NodeId; readonly log: readonly Entry[] }>();
  readonly #entries = new Map<string, { readonly command: Uint8Array; readonly previousTerm: Term }>();
  readonly #hardStates = new Map<string, HardState>();
  readonly #rejected: Uint8Array[] = [];
  readonly #proposed = new Map<number, Uint8Array>();
  /** For whom each data directory has sent a vote, by term. */
  readonly #votes = new Map<string, NodeId>();
  readonly #questions = new Map<number, Question>();

  receives(node: SandboxNode, input: Input): void {
    const witness = this.#witnessOf(node);
    witness.input = input;
    this.#messageRules.noteInput(node, input);
    const { step } = this.#messageRules;
    const question = { node: node.id, run: node.runs, term: witness.term, step, committedThrough: this.committed.size };
    if (input.type === 'readIndex') for (const readId of input.readIds) this.#questions.set(readId, question);
    if (input.type === 'transferLeadership') this.#questions.set(input.transferId, question);
    if (input.type === 'changeConfiguration')
      this.#questions.set(input.request.changeId, { ...question, change: input.request });
    // Commands differ from each other.
    for (const { proposalId, command } of input.type === 'propose' ? input.proposals : []) {
      this.#questions.set(proposalId, question);
      this.#proposed.set(proposalId, command);
    }
  }

  /** A leader gives its commit index to a follower as a read index, without a round of heartbeats. */
  confirmsRequest(leader: SandboxNode, from: SandboxNode, second: SandboxNode | undefined): void {
    const { term, log, commitIndex, configuration } = this.#witnessOf(leader);
    const what = `Reads (6.4): ${leader.id} confirms a read of ${from.id}`;
    const isLeader = this.#leaders.get(term)?.id === leader.id && this.#witnessOf(from).term === term;
    check(isLeader, `${what}, but does not lead its term`);
    check(log[commitIndex - 1]?.term === term, `${what} before anything of its term is committed`);
    const confirmers = new Set([leader.id, from.id, ...(second === undefined ? [] : [second.id])]);
    check(isMajorityOfAll(configuration, confirmers), `${what} with ${[...confirmers]} alone`);
    // The follower uses the index only if the second one tells it the same term.
    if (second !== undefined && this.#witnessOf(second).term !== term) return;
    check(commitIndex >= this.committed.size, `${what} at ${commitIndex}, but ${this.committed.size} is committed`);
  }

  /** What a node has been asked since it started, and has not answered. */
  unanswered({ id, runs }: SandboxNode): readonly number[] {
    const own = [...this.#questions].filter(([, { node, run }]) => node === id && run === runs);
    return own.map(([question]) => question);
  }

  stepped(node: SandboxNode, effects: Effects): void {
    const witness = this.#witnessOf(node);
    const { input, configuration } = witness;
    if (input === undefined) throw new Error('A step has no input');
    for (const event of effects.events)
      if (event.type === 'role' && event.role === 'leader') this.#checkLeader(node, witness, event.term, effects);
    if (effects.persist !== null) this.#checkPersist(node, witness, effects.persist);
    this.#checkProgress(node, witness);
    if (effects.committed !== null) this.#checkApplicable(node, witness, effects.committed);
    for (const outcome of effects.outcomes) this.#checkOutcome(node, witness, outcome, configuration);
    this.#checkTransfer(node, witness, input, effects);
    for (const event of effects.events) if (event.type === 'removed') this.#checkRemoval(node, event.index);
    this.#messageRules.checkStep(node, input, effects, configuration, witness);
  }

  /** During a transfer, a leader appends no command, or its target might never catch up (dissertation 3.10). */
  #checkTransfer(node: SandboxNode, witness: Witness, input: Input, { persist }: Effects): void {
    const isPending = witness.transferId !== undefined && this.#questions.has(witness.transferId);
    const appends = input.type === 'propose' && (persist?.entries.length ?? 0) > 0;
    check(!isPending || !appends, `Transfer (3.10): ${node.id} appends a command meanwhile`);
    if (input.type === 'transferLeadership' && this.#questions.has(input.transferId))
      witness.transferId = input.transferId;
  }

  #checkRemoval(node: SandboxNode, index: LogIndex): void {
    // If the entry that added a node is overwritten, the initial configuration can be the one without it.
    const command = this.committed.get(index)?.entry.command ?? new Uint8Array(0);
    const configuration = index === 0 ? node.core.options.configuration : decodeConfigurationEntry(command);
    const isRemoved = configuration !== undefined && !means(configuration, node);
    check(isRemoved, `Membership (§6): ${node.id} leaves, but ${index} is no committed removal`);
  }

  written(node: SandboxNode, write: PendingWrite): void {
    const after = write.persist?.hardState;
    if (after === undefined) return;
    const self = `${node.id}/${node.births}`;
    const before = this.#hardStates.get(self);
    this.#hardStates.set(self, after);
    if (before === undefined) return;
    check(after.currentTerm >= before.currentTerm, `The term of ${node.id} goes back on its disk`);
    const changesVote = before.votedFor !== null && before.votedFor !== after.votedFor;
    check(
      after.currentTerm > before.currentTerm || !changesVote,
      `${node.id} votes twice in term ${after.currentTerm}`,
    );
  }

  /** A vote that leaves a node is on its disk (figure 2: "updated on stable storage before responding"). */
  sent(node: SandboxNode, { to, message }: OutgoingMessage): void {
    if (message.type !== 'requestVoteResponse' || !message.voteGranted) return;
    const { currentTerm, votedFor } = node.durable.hardState;
    const isDurable = currentTerm > message.term || (currentTerm === message.term && votedFor === to);
    check(isDurable, `${node.id} grants ${to} a vote in term ${message.term} that is not on its disk`);
    const key = `${node.id}/${node.births}/${message.term}`;
    check((this.#votes.get(key) ?? to) === to, `Election Safety: ${node.id} votes twice in term ${message.term}`);
    this.#votes.set(key, to);
  }

  #witnessOf(node: SandboxNode): Witness {
    const known = this.#witnesses.get(node.id);
    if (known?.run === node.runs) return known;
    const { entries, hardState, snapshot } = node.durable;
    const ofSnapshot = snapshot?.configuration.index === 0 ? snapshot.configuration.configuration : undefined;
    const initial = ofSnapshot ?? node.core.options.configuration;
    const fresh = {
      run: node.runs,
      log: [...entries],
      term: hardState.currentTerm,
      commitIndex: logIndex(0),
      sequence: 0,
      appliedThrough: 0,
      input: undefined,
      transferId: undefined,
      configuration: expectedConfiguration(entries, initial).configuration,
      initial,
      hasBeenMember:
        means(node.core.options.configuration, node) ||
        entries.some(({ command }) => isMeantBy(node, decodeConfigurationEntry(command))),
    };
    for (const entry of entries) this.#checkLogMatching(node, entry, entries[entry.index - 2]);
    this.#witnesses.set(node.id, fresh);
    return fresh;
  }

  #checkPersist(node: SandboxNode, witness: Witness, persist: Persist): void {
    check(persist.sequence === witness.sequence + 1, `The persists of ${node.id} are out of order`);
    witness.sequence = persist.sequence;
    const { snapshot, truncateFrom, compactThrough = 0 } = persist;
    if (snapshot !== undefined) this.#checkInstall(node, witness, snapshot);
    check(
      compactThrough <= (node.durable.snapshot?.index ?? 0),
      `${node.id} deletes its log up to ${compactThrough}, which no snapshot covers`,
    );
    if (truncateFrom !== undefined) {
      check(node.core.role !== 'leader', `Leader Append-Only: ${node.id} leads and removes ${truncateFrom}`);
      for (const entry of witness.log.splice(truncateFrom - 1)) {
        const isCommitted = this.committed.get(entry.index)?.entry.term === entry.term;
        check(!isCommitted, `${node.id} removes ${describeEntries([entry])}, which is committed`);
      }
    }
    for (const entry of persist.entries) {
      check(entry.index === witness.log.length + 1, `${node.id} appends ${entry.index} with a gap`);
      if (!this.#entries.has(`${entry.index}/${entry.term}`)) this.#checkNewEntry(node, witness, entry);
      this.#checkLogMatching(node, entry, witness.log.at(-1));
      witness.log.push(entry);
      if (isMeantBy(node, decodeConfigurationEntry(entry.command))) witness.hasBeenMember = true;
    }
  }

  #checkNewEntry(node: SandboxNode, witness: Witness, entry: Entry): void {
    const what = describeEntries([entry]);
    check(this.#leaders.get(entry.term)?.id === node.id, `${node.id} creates ${what}, but does not lead that term`);
    const configuration = decodeConfigurationEntry(entry.command);
    if (configuration === undefined) return;
    const before = expectedConfiguration(witness.log, witness.initial);
    checkSuccession(node, before, entry, witness.log[node.core.commitIndex - 1]?.term ?? (0 as Term));
    // Dissertation 4.2.1. A new voter must also know that it is a member, or it would not vote.
    const ready = this.#messageRules.listCaughtUp(node, before.configuration, before.index);
    for (const { id } of configuration.voters) {
      const isVoter = before.configuration.voters.some((voter) => voter.id === id);
      check(isVoter || ready.includes(id), `${node.id} appends ${what} before ${id} has caught up as a learner`);
    }
  }

  /** A snapshot replaces a log that lacks what it contains, and nothing that is committed after it (§7). */
  #checkInstall(node: SandboxNode, witness: Witness, { index, configuration }: SnapshotInfo): void {
    check(node.core.role !== 'leader', `${node.id} leads and replaces its log by a snapshot`);
    check(index > witness.commitIndex, `A snapshot takes ${node.id} back to ${index}`);
    const history = Array.from({ length: index }, (_, i) => {
      const entry = this.committed.get(logIndex(i + 1))?.entry;
      if (entry === undefined) throw new Error(`A snapshot contains ${i + 1}, which is not committed`);
      return entry;
    });
    const isKept = witness.log[index - 1]?.term === history.at(-1)?.term;
    check(!isKept, `${node.id} replaces a log that has everything in snapshot ${index}`);
    witness.log.splice(0, witness.log.length, ...history);
    witness.hasBeenMember ||= means(configuration.configuration, node);
    if (configuration.index === 0) witness.initial = configuration.configuration;
  }

  /** Entries of one index and term are the same everywhere, and so are those before them; by induction, whole logs. */
  #checkLogMatching(node: SandboxNode, entry: Entry, previous: Entry | undefined): void {
    const key = `${entry.index}/${entry.term}`;
    const previousTerm = previous?.term ?? (0 as Term);
    const known = this.#entries.get(key);
    if (known === undefined) this.#entries.set(key, { command: entry.command, previousTerm });
    else {
      const same = areBytesEqual(known.command, entry.command) && known.previousTerm === previousTerm;
      check(same, `Log Matching: ${node.id} holds another ${key}`);
    }
  }

  #checkLeader(node: SandboxNode, witness: Witness, term: Term, { persist }: Effects): void {
    this.seen.leaders++;
    const other = this.#leaders.get(term);
    check(other === undefined, `Election Safety: ${other?.id} and ${node.id} lead term ${term}`);
    this.#leaders.set(term, { id: node.id, log: [...witness.log] });
    const { currentTerm, votedFor } = node.durable.hardState;
    check(currentTerm === term && votedFor === node.id, `${node.id} leads term ${term} without its own vote on disk`);
    check(persist?.entries[0]?.term === term, `${node.id} begins term ${term} without an entry (§8)`);
    for (const { entry, term: committedIn } of this.committed.values()) {
      const holds = witness.log[entry.index - 1]?.term === entry.term;
      check(
        holds || committedIn >= term,
        `Leader Completeness: ${node.id} leads term ${term} without ${describeEntries([entry])}`,
      );
    }
  }

  #checkProgress(node: SandboxNode, witness: Witness): void {
    const { currentTerm, commitIndex, log } = node.core;
    check(currentTerm >= witness.term, `The term of ${node.id} goes back`);
    check(commitIndex >= witness.commitIndex, `The commit index of ${node.id} goes back`);
    check(log.lastIndex === witness.log.length, `The log of ${node.id} is not what it persisted`);
    check(
      getTermAt(log, log.lastIndex) === (witness.log.at(-1)?.term ?? 0),
      `The last term of ${node.id} is not what it persisted`,
    );
    const countsOwnTerm = witness.log[commitIndex - 1]?.term === currentTerm;
    const leaderCommits = node.core.role === 'leader' && commitIndex > witness.commitIndex;
    check(!leaderCommits || countsOwnTerm, `${node.id} commits ${commitIndex} of an older term by counting`);
    if (commitIndex > Math.max(witness.commitIndex, this.committed.size))
      this.#checkMajority(node, witness, commitIndex);
    for (let index = witness.commitIndex + 1; index <= commitIndex; index++) {
      this.#checkCommitted(node, witness, logIndex(index));
    }
    // A leader commits first and takes the next step of a change then, in one step of the core.
    const expected = expectedConfiguration(witness.log, witness.initial);
    checkConfiguration(node, expected, commitIndex);
    witness.configuration = expected.configuration;
    witness.term = currentTerm;
    witness.commitIndex = commitIndex;
  }

  /** Only a leader commits what no node has committed before, once it knows that a majority has stored it. */
  #checkMajority(node: SandboxNode, { log, configuration }: Witness, index: LogIndex): void {
    const entry = log[index - 1];
    if (entry === undefined) throw new Error(`${node.id} commits ${index}, which it does not hold`);
    const holders = this.#messageRules.listHolders(node, configuration, entry);
    const what = describeEntries([entry]);
    check(
      isMajorityOfAll(configuration, holders),
      `${node.id} commits ${what}, which only ${[...holders]} have stored`,
    );
    for (const [term, leader] of this.#leaders) {
      const isKept = term <= entry.term || leader.log[index - 1]?.term === entry.term;
      check(isKept, `Leader Completeness: ${node.id} commits ${what}, which the leader of term ${term} lacks`);
    }
  }

  #checkCommitted(node: SandboxNode, witness: Witness, index: LogIndex): void {
    const entry = witness.log[index - 1];
    if (entry === undefined) throw new Error(`${node.id} commits ${index}, which it does not hold`);
    const known = this.committed.get(index);
    if (known !== undefined) {
      check(known.entry.term === entry.term, `State Machine Safety: ${node.id} commits another ${index}`);
      return;
    }
    this.committed.set(index, { entry, term: node.core.currentTerm });
    check(
      !this.#rejected.some((command) => areBytesEqual(command, entry.command)),
      `${index} was reported as not done`,
    );
  }

  /** What may be applied is on the own disk. */
  #checkApplicable(node: SandboxNode, witness: Witness, { from, through, entries }: CommittedRange): void {
    check(from === witness.appliedThrough + 1, `${node.id} may apply ${from} after ${witness.appliedThrough}`);
    witness.appliedThrough = through;
    const own = node.durable.entries[through - 1];
    const agreed = this.committed.get(through)?.entry;
    check(own !== undefined && own.term === agreed?.term, `${node.id} may apply ${through}, which is not on its disk`);
    if (entries === null) return;
    check(entries.length === through - from + 1, `${node.id} may apply ${from} to ${through}, but not all`);
    for (const [position, { index, term }] of entries.entries()) {
      const isAgreed = index === from + position && this.committed.get(index)?.entry.term === term;
      check(isAgreed, `${node.id} may apply ${index}/${term}, which is not what is committed there`);
    }
  }

  #checkOutcome(node: SandboxNode, witness: Witness, outcome: Outcome, before: Configuration): void {
    const id = questionOf(outcome);
    const question = this.#questions.get(id);
    if (question?.node !== node.id || question.run !== node.runs)
      throw new Error(`${node.id} answers ${id}, which nobody asks of it or which it has answered`);
    this.#questions.delete(id);
    switch (outcome.type) {
      case 'committed': {
        this.seen.acknowledged++;
        const entry = this.committed.get(outcome.index)?.entry;
        const command = this.#proposed.get(outcome.proposalId);
        const isOwn = entry !== undefined && command !== undefined && areBytesEqual(entry.command, command);
        check(isOwn, `Proposal ${outcome.proposalId} is answered with another's entry`);
        break;
      }
      case 'rejected': {
        const command = this.#proposed.get(outcome.proposalId) ?? new Uint8Array(0);
        this.#rejected.push(command);
        for (const { entry } of this.committed.values()) {
          check(
            !areBytesEqual(entry.command, command),
            `Proposal ${outcome.proposalId} is committed, and reported as not done`,
          );
        }
        break;
      }
      case 'readReady': {
        const what = `Reads (6.4): ${node.id} answers read ${outcome.readId} at ${outcome.readIndex}`;
        const { committedThrough, step } = question;
        check(outcome.readIndex >= committedThrough, `${what}, but ${committedThrough} was committed before it began`);
        check(outcome.readIndex <= witness.commitIndex, `${what}, which it has not committed`);
        // One step can append the next configuration before or after it confirms a read.
        const isConfirmed = [before, witness.configuration].some((configuration) =>
          isMajorityOfAll(configuration, this.#messageRules.listConfirmers(node, configuration, step)),
        );
        check(isConfirmed, `${what} before a majority of each configuration has confirmed it`);
        break;
      }
      case 'changed': {
        this.seen.changes++;
        const { index, configuration } = expectedConfiguration(witness.log, witness.initial);
        const { voters = [], learners = [] } = question.change ?? {};
        const isWanted = areSame(configuration.voters, voters) && areSame(configuration.learners, learners);
        const isDone = index === outcome.index && index <= witness.commitIndex && configuration.oldVoters === null;
        check(isWanted && isDone, `Membership (§6): ${node.id} reports change ${id} as done, but has not committed it`);
        break;
      }
      case 'transferred': {
        this.seen.transfers++;
        const leads = [...this.#leaders].some(([term, { id }]) => term >= question.term && id === outcome.leaderId);
        check(leads, `Transfer (3.10): ${node.id} reports ${outcome.leaderId} as the leader, which was not elected`);
        break;
      }
      case 'unknown': {
        const command = this.#proposed.get(outcome.proposalId) ?? new Uint8Array(0);
        const isAppended = [...this.#entries.values()].some((entry) => areBytesEqual(entry.command, command));
        check(isAppended, `Proposal ${outcome.proposalId} is in no log, and reported as unknown`);
        break;
      }
      case 'readRejected':
      case 'changeRejected':
      case 'changeUnknown':
      case 'transferRejected':
        break;
    }
  }
}

function isMeantBy(node: SandboxNode, configuration: Configuration | undefined): boolean {
  return configuration !== undefined && means(configuration, node);
}

/** The id of what an outcome answers: no two questions share one. */
function questionOf(outcome: Outcome): number {
  if ('proposalId' in outcome) return outcome.proposalId;
  if ('readId' in outcome) return outcome.readId;
  return 'changeId' in outcome ? outcome.changeId : outcome.transferId;
}
