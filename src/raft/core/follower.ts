import { type LogIndex, logIndex, type NodeId } from '../model/brands.ts';
import { type Entry, levelIn, unknownKindIn } from '../model/entry.ts';
import { followCommitIndex } from './commit.ts';
import { appendEntries, type Draft, reply, truncateLog } from './draft.ts';
import { containsEntry } from './install-snapshot.ts';
import { firstIndexOfRunAt, termAt } from './log.ts';
import type { AppendEntries, AppendEntriesResponse, Conflict, InstallSnapshot } from './messages.ts';
import { isScarce } from './proposals.ts';
import { becomeFollower } from './roles.ts';
import { type CoreState, resetElectionTimer } from './state.ts';

/**
 * Handles AppendEntries (figure 2). Every request gets a response, which waits until all entries accepted before it are
 * durable: a repeated request must not be acknowledged before its first copy.
 */
export function receiveAppendEntries(
  draft: Draft,
  from: NodeId,
  requestId: number,
  request: AppendEntries,
): void {
  const { state } = draft;
  if (!isWellFormed(request) || !acceptLeader(draft, request)) {
    reply(draft, from, requestId, refusal(state));
    return;
  }
  if (request.leaderCommit > state.leaderCommit) state.leaderCommit = request.leaderCommit;
  reply(draft, from, requestId, takeEntries(draft, request));
}

/**
 * Handles InstallSnapshot (figure 13). The leader sends parts until this node has what the snapshot contains: from
 * `installSnapshot`, or from log entries that arrived in the meantime.
 */
export function receiveInstallSnapshot(
  draft: Draft,
  from: NodeId,
  requestId: number,
  request: InstallSnapshot,
): void {
  const { state } = draft;
  const { lastIncludedIndex: index, lastIncludedTerm, offset, data } = request;
  const isWellFormed = index > 0 && lastIncludedTerm > 0 && lastIncludedTerm <= request.term;
  const success =
    isWellFormed && acceptLeader(draft, request) && containsEntry(state, index, lastIncludedTerm);
  if (success) followCommitIndex(draft, index, index);
  const { currentTerm: term } = state;
  const receivedBytes = offset + data.length;
  reply(draft, from, requestId, { type: 'installSnapshotResponse', term, success, receivedBytes });
}

/** Follows the sender of a request if it is the leader of the current term or a newer one. */
function acceptLeader(draft: Draft, { term, leaderId }: AppendEntries | InstallSnapshot): boolean {
  const { state } = draft;
  // There cannot be a second leader in one term (§5.2), so such a request is refused.
  const isSecondLeader = term === state.currentTerm && state.role === 'leader';
  if (term < state.currentTerm || isSecondLeader) return false;
  becomeFollower(draft, term, leaderId, term > state.currentTerm ? 'newer-term' : 'leader-found');
  resetElectionTimer(state);
  state.leaderContactMs = state.nowMs;
  state.lastLeaderMs = state.nowMs;
  state.removalReportedMs = null;
  state.blocksCandidate = false;
  return true;
}

function takeEntries(draft: Draft, request: AppendEntries): AppendEntriesResponse {
  const { state } = draft;
  const conflict = findConflict(state, request);
  if (conflict !== undefined) return refusal(state, conflict);
  const first = firstNew(state, request.entries);
  const fresh = request.entries.slice(first);
  const firstIndex = fresh[0]?.index;
  // The leader contradicts an entry that is committed here. This would violate Leader Completeness (§5.4.3), so refuse.
  if (firstIndex !== undefined && firstIndex <= state.commitIndex) return refusal(state);
  if (!knowsKinds(draft, fresh)) return refusal(state);
  if (firstIndex !== undefined && firstIndex <= state.log.lastIndex) truncateLog(draft, firstIndex);
  appendEntries(draft, fresh);
  const matchedThrough = logIndex(request.prevLogIndex + request.entries.length);
  followCommitIndex(draft, request.leaderCommit, matchedThrough);
  endAbstention(draft, matchedThrough);
  const { currentTerm: term, unapplied, spareBytes } = state;
  return {
    type: 'appendEntriesResponse',
    term,
    success: true,
    ...(unapplied === 0 ? {} : { unapplied }),
    ...(isScarce(state, spareBytes) ? { spareBytes: reported(spareBytes) } : {}),
  };
}

/**
 * The log must contain the entry before the new ones (§5.3). If it does not, the result tells the leader where to
 * continue.
 */
function findConflict(state: CoreState, request: AppendEntries): Conflict | undefined {
  // A snapshot replaces this entry, so it is committed, and the same on every leader.
  if (request.prevLogIndex < state.log.baseIndex) return undefined;
  const term = termAt(state.log, request.prevLogIndex);
  if (term === request.prevLogTerm) return undefined;
  if (term === undefined) return { index: logIndex(state.log.lastIndex + 1) };
  return { index: firstIndexOfRunAt(state.log, request.prevLogIndex), term };
}

/**
 * The number of entries that the log already has. Entries are truncated only on a real conflict, because an older,
 * shorter request may arrive late.
 */
function firstNew(state: CoreState, entries: readonly Entry[]): number {
  const first = entries.findIndex(
    ({ index, term }) => index >= state.log.baseIndex && termAt(state.log, index) !== term,
  );
  return first === -1 ? entries.length : first;
}

/**
 * Checks that this version knows the kinds and the level of these entries. If not, the node must stop before it
 * acknowledges them.
 */
function knowsKinds(draft: Draft, entries: readonly Entry[]): boolean {
  for (const entry of entries) {
    const kindByte = unknownKindIn(entry.command);
    const level = levelIn(entry.command) ?? 0;
    const { levelMax } = draft.state.options;
    if (kindByte === undefined && level <= levelMax) continue;
    const what =
      kindByte === undefined
        ? `an entry that raises the level of the cluster to ${level}, and this program knows ${levelMax},`
        : `an entry of an unknown kind (${kindByte})`;
    draft.halt = {
      reason: 'unknown-entry-kind',
      message: `The leader sent ${what} at index ${entry.index}`,
    };
    return false;
  }
  return true;
}

/** Checks that indexes are consecutive, and that terms neither decrease nor exceed the leader's term. */
function isWellFormed(request: AppendEntries): boolean {
  let index: number = request.prevLogIndex;
  let term: number = request.prevLogTerm;
  if ((index === 0) !== (term === 0)) return false;
  for (const entry of request.entries) {
    if (entry.index !== index + 1 || entry.term < term || entry.term < 1) return false;
    index = entry.index;
    term = entry.term;
  }
  return term <= request.term;
}

/**
 * Ends the abstention when the log again has all entries that this node may have acknowledged before they were cut.
 * They must already be durable: hard state is written before entries, and after a crash between the two writes the node
 * would vote without the entries. So the abstention ends with the next heartbeat after that write.
 */
function endAbstention(draft: Draft, matchedThrough: LogIndex): void {
  const { state } = draft;
  const caughtUpThrough = Math.min(matchedThrough, state.durableIndex);
  if (state.abstainThrough === 0 || caughtUpThrough < state.abstainThrough) return;
  draft.events.push({ type: 'caughtUp', index: state.abstainThrough });
  state.abstainThrough = logIndex(0);
  draft.hardStateChanged = true;
}

function refusal(state: CoreState, conflict?: Conflict): AppendEntriesResponse {
  const refused = { type: 'appendEntriesResponse', term: state.currentTerm, success: false } as const;
  return conflict === undefined ? refused : { ...refused, conflict };
}

/** 0 if the disk can take nothing more, and at least 1 while it can take what needs little space. */
function reported(spareBytes: number): number {
  return spareBytes === Number.NEGATIVE_INFINITY ? 0 : Math.max(1, Math.floor(spareBytes));
}
