import { INDEX_ZERO, type LogIndex, type NodeId, type Term, term } from '../model/brands.ts';
import { membersOf } from '../model/configuration.ts';
import { isComplete, mustAbstain } from './abstention.ts';
import { contains, isQuorum, voterIds } from './configuration.ts';
import { isConfigurationCommitted, latestConfiguration, removedAt } from './configuration-log.ts';
import { type Draft, reply } from './draft.ts';
import { lastTerm } from './log.ts';
import type { PreVote, PreVoteResponse, RequestVote, RequestVoteResponse, TimeoutNow } from './messages.ts';
import { isHeard } from './peers.ts';
import { becomeCandidate, becomeFollower, becomeLeader, becomePreCandidate } from './roles.ts';
import {
  type Ballot,
  type CoreState,
  hearsFromLeader,
  isMember,
  isVotingMember,
  mayCampaign,
  resetElectionTimer,
  takeRequestId,
} from './state.ts';

/**
 * Handles an election timeout. It starts with a pre-vote, so that a node that cannot win does not disturb the cluster.
 */
export function campaign(draft: Draft): void {
  const { state } = draft;
  if (!isComplete(state) || !mayCampaign(state)) {
    // Keep waiting for a leader. The last one is no longer known to lead.
    resetElectionTimer(state);
    state.leaderId = null;
    noticeRemoval(draft);
    // Ask for votes even though this node cannot be elected: the responses show whether it was removed.
    if (state.hasBeenMember) askForVotes(draft);
    return;
  }
  becomePreCandidate(draft);
  askForVotes(draft);
  countVotes(draft);
}

/** The node's own log may contain the committed configuration that removes it (§6). */
function noticeRemoval(draft: Draft): void {
  const index = removedAt(draft.state);
  if (index !== null) reportRemoval(draft, index);
}

/** A node accepts that it was removed if it hears from no leader for this many election timeouts afterwards. */
const REMOVAL_TIMEOUTS = 3;

/**
 * Reports the removal of this node after a delay. The node that sent the information may be behind: if a later
 * configuration added this node again, the leader sends it entries in the meantime.
 */
function reportRemoval(draft: Draft, index: LogIndex): void {
  const { state } = draft;
  state.removalReportedMs ??= state.nowMs;
  const timeoutMs = REMOVAL_TIMEOUTS * state.options.electionTimeoutMsMax;
  if (state.nowMs - state.removalReportedMs >= timeoutMs) draft.events.push({ type: 'removed', index });
}

/** Handles RequestVote (figure 2). */
export function receiveRequestVote(
  draft: Draft,
  from: NodeId,
  requestId: number,
  request: RequestVote,
): void {
  const { state } = draft;
  // While there is a leader, a newer term alone must not depose it (dissertation 4.2.3), unless the leader requested
  // this election (3.10).
  const isSettled = !request.isTransfer && (hearsFromLeader(state) || leadsWithQuorum(state));
  const disturbs = request.term > state.currentTerm && isSettled;
  if (request.term > state.currentTerm && !disturbs) becomeFollower(draft, request.term, null, 'newer-term');
  const voteGranted = !disturbs && mayVoteFor(state, request);
  if (voteGranted) {
    if (state.votedFor === null) {
      state.votedFor = request.candidateId;
      draft.hardStateChanged = true;
    }
    // Otherwise a late pre-vote response could make this node a candidate against the one that it just voted for.
    if (state.role === 'pre-candidate') becomeFollower(draft, state.currentTerm, null, 'voted-for-another');
    // Only a granted vote resets the election timer.
    resetElectionTimer(state);
  }
  reply(draft, from, requestId, { type: 'requestVoteResponse', term: state.currentTerm, voteGranted });
}

/**
 * After this many election timeouts without a leader, any leader is better than none: a candidate that this node cannot
 * connect to, or a learner.
 */
const LEADERLESS_TIMEOUTS = 3;

/**
 * Handles PreVote. A response is not a promise and changes no term (dissertation 9.6). Candidates that this node can
 * connect to are preferred: as a leader, an unreachable one could not get requests forwarded from here.
 */
export function receivePreVote(
  draft: Draft,
  from: NodeId,
  requestId: number,
  request: PreVote,
  isReachable: boolean,
): void {
  const { state } = draft;
  const voteGranted =
    request.nextTerm > state.currentTerm &&
    !mustAbstain(state, request.candidateId) &&
    state.hasBeenMember &&
    !hearsFromLeader(state) &&
    !leadsWithQuorum(state) &&
    (isReachable || isLongLeaderless(state)) &&
    isUpToDate(state, request);
  state.blocksCandidate ||= blocksCandidate(state, request);
  const removal = voteGranted ? undefined : removalOf(state, request);
  reply(draft, from, requestId, {
    type: 'preVoteResponse',
    term: state.currentTerm,
    voteGranted,
    ...(removal === undefined ? {} : { removedAt: removal }),
  });
}

/** Whether the election may be stuck on this node, which neither votes for the candidate nor campaigns itself. */
function blocksCandidate(state: CoreState, request: PreVote): boolean {
  return (
    state.role === 'follower' && !mayCampaign(state) && isLongLeaderless(state) && !isUpToDate(state, request)
  );
}

/**
 * The index of the committed configuration that excludes the candidate. Only a node in contact with the leader knows
 * that it is the latest.
 */
function removalOf(state: CoreState, request: PreVote): LogIndex | undefined {
  if (!isConfigurationCommitted(state) || !(hearsFromLeader(state) || leadsWithQuorum(state)))
    return undefined;
  const { index, configuration } = latestConfiguration(state);
  // The initial configuration cannot remove a node, and it is empty on a node that joins later.
  if (index === INDEX_ZERO || contains(membersOf(configuration), request.candidateId)) return undefined;
  return index;
}

/** Handles a response to RequestVote or PreVote. Responses to earlier rounds are ignored. */
export function receiveVoteResponse(
  draft: Draft,
  from: NodeId,
  requestId: number,
  response: RequestVoteResponse | PreVoteResponse,
): void {
  const { state } = draft;
  if (response.type === 'preVoteResponse' && response.removedAt !== undefined)
    receiveRemovalReport(draft, response.removedAt);
  if (response.term > state.currentTerm) {
    becomeFollower(draft, response.term, null, 'newer-term');
    return;
  }
  const expected = state.role === 'candidate' ? 'requestVoteResponse' : 'preVoteResponse';
  if (state.ballot?.requests.get(requestId) !== from || response.type !== expected) return;
  state.ballot.requests.delete(requestId);
  if (response.voteGranted) state.ballot.granted.add(from);
  countVotes(draft);
}

/**
 * Handles TimeoutNow: the leader transfers leadership to this node, which starts an election at once, without a
 * pre-vote (dissertation 3.10).
 */
export function receiveTimeoutNow(draft: Draft, from: NodeId, requestId: number, request: TimeoutNow): void {
  const { state } = draft;
  const isStale = request.term < state.currentTerm || state.role === 'leader';
  if (!isStale) {
    if (request.term > state.currentTerm) becomeFollower(draft, request.term, request.leaderId, 'newer-term');
    if (isVotingMember(state) && isComplete(state)) {
      becomeCandidate(draft, 'transfer');
      askForVotes(draft);
      countVotes(draft);
    }
  }
  reply(draft, from, requestId, { type: 'timeoutNowResponse', term: state.currentTerm });
}

/**
 * Handles a report that a committed configuration excludes this node. Reports that are older than its own configuration
 * are ignored.
 */
function receiveRemovalReport(draft: Draft, index: LogIndex): void {
  const { state } = draft;
  const latest = latestConfiguration(state);
  const isNews = index > latest.index || (index === latest.index && !isMember(state, latest.configuration));
  if (state.hasBeenMember && isNews) reportRemoval(draft, index);
}

/** Counts the candidate's own vote once it is durable. */
export function countOwnVote(draft: Draft, durableSequence: number): void {
  const { ballot, options } = draft.state;
  const sequence = ballot?.ownVoteSequence ?? null;
  if (ballot === null || sequence === null || sequence > durableSequence) return;
  ballot.granted.add(options.id);
  countVotes(draft);
}

function countVotes(draft: Draft): void {
  const { state } = draft;
  const ballot = state.ballot;
  if (ballot === null || !isQuorum(state.configuration, (id) => ballot.granted.has(id))) return;
  if (state.role === 'pre-candidate') {
    becomeCandidate(draft, 'pre-vote-won');
    askForVotes(draft);
  } else if (isOwnVoteDurable(ballot, state)) {
    becomeLeader(draft);
  }
}

/** A candidate must not lead before its new term is durable, even if it has a majority of other votes. */
function isOwnVoteDurable(ballot: Ballot, state: CoreState): boolean {
  return ballot.granted.has(state.options.id);
}

/**
 * Sends PreVote or RequestVote to the other voters. RequestVote is sent after the new term and the candidate's own vote
 * are durable. Without a ballot, no response counts as a vote.
 */
function askForVotes(draft: Draft): void {
  const { state } = draft;
  const shared = {
    candidateId: state.options.id,
    lastLogIndex: state.log.lastIndex,
    lastLogTerm: lastTerm(state.log),
  };
  for (const to of voterIds(state.configuration)) {
    if (to === state.options.id) continue;
    const requestId = takeRequestId(state);
    state.ballot?.requests.set(requestId, to);
    const message =
      state.role === 'candidate'
        ? ({
            type: 'requestVote',
            term: state.currentTerm,
            ...shared,
            isTransfer: state.ballot?.isTransfer ?? false,
          } as const)
        : ({ type: 'preVote', nextTerm: nextTerm(state), ...shared } as const);
    draft.sendAfterPersist.push({ to, requestId, message });
  }
}

function mayVoteFor(state: CoreState, request: RequestVote): boolean {
  if (request.term !== state.currentTerm || mustAbstain(state, request.candidateId) || !state.hasBeenMember)
    return false;
  if (state.votedFor !== null && state.votedFor !== request.candidateId) return false;
  return isUpToDate(state, request);
}

/** The log with the later last term is more up to date; if the terms are equal, the longer one (§5.4.1). */
function isUpToDate(state: CoreState, request: RequestVote | PreVote): boolean {
  if (!coversCutEntries(state, request)) return false;
  const ownTerm = lastTerm(state.log);
  if (request.lastLogTerm !== ownTerm) return request.lastLogTerm > ownTerm;
  return request.lastLogIndex >= state.log.lastIndex;
}

/**
 * A node that has cut entries votes as if it still had them, and as if they were of the latest possible term. So it grants no
 * vote that it would have refused with them.
 */
function coversCutEntries({ abstainThrough, startTerm }: CoreState, request: RequestVote | PreVote): boolean {
  if (abstainThrough === 0 || request.lastLogTerm > startTerm) return true;
  return request.lastLogTerm === startTerm && request.lastLogIndex >= abstainThrough;
}

/** A leader in contact with a quorum counts as having heard from a leader. */
function leadsWithQuorum(state: CoreState): boolean {
  if (state.role !== 'leader') return false;
  return isQuorum(state.configuration, (id) => isHeard(state, id, state.options.electionTimeoutMsMin));
}

function isLongLeaderless(state: CoreState): boolean {
  return state.nowMs - state.lastLeaderMs >= LEADERLESS_TIMEOUTS * state.options.electionTimeoutMsMax;
}

function nextTerm(state: CoreState): Term {
  return term(state.currentTerm + 1);
}
