import { nextInteger, type Prng } from '../../lib/prng.ts';
import { type LogIndex, logIndex, type NodeId, type Term } from '../model/brands.ts';
import { type Configuration, type Member, membersOf, type VoterGroups } from '../model/configuration.ts';
import type { SnapshotInfo } from '../model/snapshot.ts';
import type { MembershipChange } from './change-state.ts';
import { contains, type LoggedConfiguration } from './configuration.ts';
import type { Role } from './effects.ts';
import type { Delivered, Flow } from './flow.ts';
import type { Proposal } from './inputs.ts';
import type { CoreLog } from './log.ts';

/** Times are in milliseconds. */
export interface CoreOptions {
  readonly id: NodeId;
  /** Identifies this node's data directory, and so distinguishes it from an earlier node with the same id. */
  readonly incarnation: string;
  /** The highest level that this program knows: see `LEVEL_MAX`. */
  readonly levelMax: number;
  /** The initial configuration; empty if the node joins an existing cluster. */
  readonly configuration: Configuration;
  /** The seed for all random choices of this core. */
  readonly seed: number | string;
  /** Each election timeout is chosen at random from this range, both ends included (§5.2). */
  readonly electionTimeoutMsMin: number;
  readonly electionTimeoutMsMax: number;
  readonly heartbeatMs: number;
  /** A request without a response is dropped after this time. */
  readonly requestTimeoutMs: number;
  /** The maximum number of unanswered AppendEntries with entries to one peer. */
  readonly appendsInFlightMax: number;
  /**
   * The id of the first request. It differs for each start of the process, so that responses to earlier requests are
   * ignored.
   */
  readonly firstRequestId: number;
  readonly limits: CoreLimits;
}

export interface CoreLimits {
  readonly appendBytesMax: number;
  readonly appendEntriesMax: number;
  readonly windowBytesMax: number;
  readonly pendingProposalsMax: number;
  readonly pendingProposalBytesMax: number;
  readonly pendingReadsMax: number;
  /** A message whose term exceeds currentTerm by more than this is refused, so that no peer can use up the terms. */
  readonly termJumpMax: number;
}

/** An AppendEntries request that waits for its response. */
export interface Flight {
  readonly prevLogIndex: LogIndex;
  /** The last index that a success acknowledges: prevLogIndex plus the number of entries. */
  readonly lastIndex: LogIndex;
  readonly sentAtMs: number;
  readonly bytes: number;
  readonly delivered: Delivered;
  readonly isHeartbeat: boolean;
  /** The commit index that the follower learns from the request. */
  readonly leaderCommit: LogIndex;
  /**
   * Whether the peer had acknowledged prevLogIndex before this was sent. If so, a conflict there means that it has lost
   * entries.
   */
  readonly isPrevAcknowledged: boolean;
}

/** What the leader knows about a peer (figure 2: nextIndex[] and matchIndex[]). */
export interface PeerProgress {
  nextIndex: LogIndex;
  /** Entries up to this index are durable on the peer. */
  matchIndex: LogIndex;
  /** The peer knows that entries up to this index are committed. */
  knownCommitIndex: LogIndex;
  /**
   * The number of committed entries that its machine has not applied. As a leader, it could not serve reads before
   * that.
   */
  unapplied: number;
  /** The space on its disk for entries after `matchIndex`; infinite if it has plenty. */
  spareBytes: number;
  /**
   * `probe`: it is not known yet where the logs match, so one request at a time finds out. `replicate`: entries are
   * sent without waiting.
   */
  mode: 'probe' | 'replicate';
  readonly flights: Map<number, Flight>;
  readonly flow: Flow;
  /**
   * The highest request id that the peer has answered in this term. The peer still followed this leader when it was
   * sent.
   */
  confirmedRequestId: number;
  /** When the latest answered request was sent; null if not known. */
  contactMs: number | null;
  lastSentMs: number;
  /** Nothing is sent before this time, because the last request was lost. */
  pausedUntilMs: number;
  /** When entries for the peer were requested from the log store; null once they are there. */
  readingSinceMs: number | null;
  /**
   * The snapshot that the peer gets, because it needs entries that the log no longer has. Null again when the peer has
   * almost caught up.
   */
  snapshot: SnapshotProgress | null;
  /** Set if the peer was removed. It is informed, and then no longer contacted. */
  leaving: Leaving | null;
}

/** How far a peer is with a snapshot. */
export interface SnapshotProgress {
  readonly index: LogIndex;
  readonly term: Term;
  receivedBytes: number;
  /** When `receivedBytes` last changed. */
  progressMs: number;
}

/** The removal of a peer. */
export interface Leaving {
  /** The index of the configuration that removes it. */
  readonly index: LogIndex;
  readonly sinceMs: number;
}

/** The votes of one election or pre-vote round. */
export interface Ballot {
  readonly requests: Map<number, NodeId>;
  readonly granted: Set<NodeId>;
  readonly beganMs: number;
  /** The persist after which the node's own vote counts; null in a pre-vote. */
  readonly ownVoteSequence: number | null;
  /** Whether the leader requested this election. */
  readonly isTransfer: boolean;
}

/** A proposal whose entry is neither committed nor overwritten yet. The index and term identify the entry. */
export interface PendingProposal {
  readonly proposalId: number;
  readonly index: LogIndex;
  readonly term: Term;
  readonly bytes: number;
}

/** Reads that one round of AppendEntries confirms together (dissertation 6.4). */
export interface ReadRound {
  readonly readIds: readonly number[];
  readonly readIndex: LogIndex;
  /** Requests with a higher id were sent after the reads arrived. */
  readonly sentAfterRequestId: number;
}

/** A leadership transfer in progress (dissertation 3.10). */
export interface Transfer {
  readonly transferId: number;
  readonly target: NodeId;
  /** The transfer fails at this time. */
  readonly deadlineMs: number;
  /** When TimeoutNow was last sent; null while the target lacks entries. */
  sentMs: number | null;
}

/** A write that is not durable yet. */
export interface PendingPersist {
  readonly sequence: number;
  /**
   * When the write started, or when the process last resumed after a pause, so that a pause does not look like a slow
   * disk.
   */
  sinceMs: number;
  /** Entries up to this index are durable after the write. Lowered when a later step truncates the log. */
  lastIndex: LogIndex;
  readonly term: Term;
}

/** The whole protocol state, as plain data that only the core changes. Names follow figure 2 of the paper. */
export interface CoreState {
  readonly options: CoreOptions;
  readonly prng: Prng;

  /** The current configuration: the latest of `configurations` (§6). */
  configuration: Configuration;
  /** The latest committed configuration and all later ones: those that a truncation can restore. */
  readonly configurations: [LoggedConfiguration, ...LoggedConfiguration[]];
  /**
   * Whether this node has ever been a member with its current data. Only then can it be removed, and only then may it
   * vote: before that, a request for its vote is meant for an earlier node with its id, whose votes are lost. A new
   * voter always has the entry that made it a learner before its vote is needed.
   */
  hasBeenMember: boolean;
  /**
   * When another node first reported that this node was removed. Null again after contact with a leader, after winning
   * an election, or after a pause of the process.
   */
  removalReportedMs: number | null;
  /** Whether this learner has refused a candidate with an older log, long after the last leader. A leader ends that. */
  blocksCandidate: boolean;

  // Persistent. Changes are written with the next persist.
  currentTerm: Term;
  votedFor: NodeId | null;
  abstainThrough: LogIndex;
  /** See `HardState`. */
  outdatedBy: NodeId | undefined;
  readonly log: CoreLog;

  /** The term with which this node started. Entries that it has cut are of no later one. */
  readonly startTerm: Term;

  // Durability.
  lastSequence: number;
  readonly pendingPersists: PendingPersist[];
  /** Entries up to this index are on this node's disk. */
  durableIndex: LogIndex;
  durableTerm: Term;

  /** Whether no process has run on this data directory before. */
  readonly isFirstStart: boolean;
  /**
   * The nodes that have confirmed since the start that this node's data is complete, each with its voters if it has named
   * them. Null if no confirmation is needed.
   */
  readonly provenBy: Map<NodeId, VoterGroups | undefined> | null;

  // Volatile.
  role: Role;
  leaderId: NodeId | null;
  commitIndex: LogIndex;
  /** The highest commit index received from a leader, which may be beyond the end of this node's log. */
  leaderCommit: LogIndex;
  /** The last index that the runtime was told to apply: the lower of commitIndex and durableIndex. */
  reportedCommitIndex: LogIndex;
  /** The number of committed entries that the machine had not applied at the last tick. */
  unapplied: number;
  /** The space on this node's disk for entries at the last tick. */
  spareBytes: number;
  /** The wall clock at the last tick. It only goes into entries, and no decision depends on it. */
  wallMs: number;
  /** The newest snapshot of this node. */
  snapshot: SnapshotInfo | null;
  nowMs: number;
  electionDeadlineMs: number;
  /** When this node last heard from the current leader; null if not known. */
  leaderContactMs: number | null;
  /** When this node last heard from any leader, stepped aside, or started. */
  lastLeaderMs: number;
  nextRequestId: number;

  // Candidate.
  ballot: Ballot | null;

  // Leader.
  readonly peers: Map<NodeId, PeerProgress>;
  /**
   * Until this time, a leader without contact to a majority does not step down, because it is new or the process was
   * paused.
   */
  quorumGraceUntilMs: number;
  /** The index of the no-op entry that started this leader's term. */
  termStartIndex: LogIndex;
  /** In the order in which they were appended. */
  proposals: PendingProposal[];
  pendingProposalBytes: number;
  waitingReads: number[];
  readRound: ReadRound | null;
  /** The membership change that this leader is carrying out. */
  change: MembershipChange | null;
  transfer: Transfer | null;
  /**
   * Proposals that arrived during a transfer. They are not in the log, so they can be rejected safely if it succeeds.
   */
  heldProposals: Proposal[];
  heldProposalBytes: number;
}

/** The other members, voters and learners, in the order of their ids. */
export function otherMembers(state: CoreState): readonly NodeId[] {
  return membersOf(state.configuration)
    .map(({ id }) => id)
    .filter((id) => id !== state.options.id);
}

/** Whether this node, with its current data, is a member of a configuration. */
export function isMember(state: CoreState, configuration: Configuration): boolean {
  return membersOf(configuration).some((member) => isSelf(state, member));
}

/** Whether a configuration names this node's data directory. It names none of an initial member. */
export function hasIncarnation({ options }: CoreState, configuration: Configuration): boolean {
  return membersOf(configuration).some(
    ({ id, incarnation }) => id === options.id && incarnation === options.incarnation,
  );
}

/** Whether this node is a voter in the current configuration. */
export function isVotingMember(state: CoreState): boolean {
  return isVoterIn(state, state.configuration);
}

/**
 * Whether this node may start an election. It may even if an uncommitted configuration removes it, because its log may
 * be the only one that can win and commit that configuration (dissertation 4.2.2). For the same reason, a learner may
 * if it blocks a candidate that takes it for a voter (docs/decisions/0012-membership.md).
 */
export function mayCampaign(state: CoreState): boolean {
  const isEligible = state.blocksCandidate ? isMember : isVoterIn;
  return state.configurations.some(({ configuration }) => isEligible(state, configuration));
}

function isVoterIn(state: CoreState, { voters, oldVoters }: Configuration): boolean {
  return [...voters, ...(oldVoters ?? [])].some((member) => isSelf(state, member));
}

/**
 * Whether a member is this node, and not an earlier node with the same id whose data is lost. Members without an
 * incarnation are from the initial configuration, so they match only a node that was created with it.
 */
function isSelf({ options }: CoreState, { id, incarnation }: Member): boolean {
  if (id !== options.id) return false;
  return incarnation === null
    ? contains(options.configuration.voters, id)
    : incarnation === options.incarnation;
}

/** Chooses a new random election timeout, which makes split votes rare (§5.2). */
export function resetElectionTimer(state: CoreState): void {
  const { electionTimeoutMsMin, electionTimeoutMsMax } = state.options;
  state.electionDeadlineMs =
    state.nowMs + nextInteger(state.prng, electionTimeoutMsMin, electionTimeoutMsMax);
}

/** A pre-candidate asks again after a random number of heartbeat intervals from this range. */
const PRE_VOTE_HEARTBEATS_MIN = 2;
const PRE_VOTE_HEARTBEATS_MAX = 6;

/**
 * Chooses when a pre-candidate asks again. This is sooner than an election timeout, because asking disturbs nobody, and
 * nodes that refused because they recently heard from the leader will soon grant the vote.
 */
export function resetPreVoteTimer(state: CoreState): void {
  const { heartbeatMs } = state.options;
  const delayMs = nextInteger(
    state.prng,
    PRE_VOTE_HEARTBEATS_MIN * heartbeatMs,
    PRE_VOTE_HEARTBEATS_MAX * heartbeatMs,
  );
  state.electionDeadlineMs = state.nowMs + delayMs;
}

export function takeRequestId(state: CoreState): number {
  return state.nextRequestId++;
}

/**
 * Whether this node heard from a leader within the minimum election timeout. If so, it grants no votes (dissertation
 * 4.2.3).
 */
export function hearsFromLeader(state: CoreState): boolean {
  return (
    state.leaderId !== null &&
    state.leaderContactMs !== null &&
    state.nowMs - state.leaderContactMs < state.options.electionTimeoutMsMin
  );
}

/** The last index that is both committed and durable on this node. */
export function applicableIndex(state: CoreState): LogIndex {
  return logIndex(Math.min(state.commitIndex, state.durableIndex));
}

/** Whether this leader has committed an entry of its own term. Before that, it does not know what is committed (§8). */
export function hasCommittedInTerm(state: CoreState): boolean {
  return state.role === 'leader' && state.commitIndex >= state.termStartIndex;
}
