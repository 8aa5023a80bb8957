// The rules that one node must keep whatever it is sent. Unlike those of invariants.ts, they also hold for forged
// messages. They throw during a replay, so `UPDATE_TRANSCRIPTS` cannot write a violation into a transcript.

import type { CommittedRange, Effects, OutgoingMessage, Persist } from '../../../src/raft/core/effects.ts';
import type { Input } from '../../../src/raft/core/inputs.ts';
import { getTermAt } from '../../../src/raft/core/log.ts';
import type { Message, RequestVote } from '../../../src/raft/core/messages.ts';
import type { CoreView } from '../../../src/raft/core/state.ts';
import { step } from '../../../src/raft/core/step.ts';
import type { NodeId } from '../../../src/raft/model/brands.ts';
import type { Entry } from '../../../src/raft/model/entry.ts';
import { check } from './check.ts';
import { applyPersist, type DurableState } from './disk.ts';
import { isMajorityOfAll } from './membership-invariants.ts';
import type { SandboxNode } from './sandbox.ts';

/** A core, its disk, and the writes that the disk has not finished. */
export type CheckedNode = Pick<SandboxNode, 'id' | 'core' | 'durable' | 'writes'>;

/** The request that each response answers. */
const requests = new WeakMap<OutgoingMessage, Message>();
/** The commit index of each core when its term was last on disk. */
const commitsInDurableTerm = new WeakMap<CoreView, number>();

/** The term on each core's disk when it started. No entry that it had cut by then has a later one. */
const startTerms = new WeakMap<CoreView, number>();

/** Steps the core of a node, and throws if that breaks a rule. The caller carries out the effects. */
export function stepNode(node: CheckedNode, input: Input): Effects {
  const { core } = node;
  if (!startTerms.has(core)) startTerms.set(core, node.durable.hardState.currentTerm);
  const before = captureBefore(node, input);
  const effects = step(core, input);
  if (effects.halt !== null) return effects;
  const promised = predictDisk(node, effects.persist);
  checkHardState(node, promised);
  if (effects.persist?.hardState !== undefined) checkAbstention(node, promised, input);
  if (effects.persist !== null) checkLog(node, promised);
  checkDurableProgress(node, promised);
  checkOldestConfiguration(core);
  if (core.commitIndex > before.commitIndex) checkCommit(node, promised, before, input);
  if (core.disk.durableTerm === core.currentTerm) commitsInDurableTerm.set(core, core.commitIndex);
  if (effects.committed !== null) checkApplicable(node, promised, effects.committed);
  if (input.type === 'receive')
    for (const outgoing of [...effects.sendBeforePersist, ...effects.sendAfterPersist])
      if (outgoing.message.type === `${input.message.type}Response`) requests.set(outgoing, input.message);
  return effects;
}

/** A truncation falls back to the oldest configuration that a core keeps, so that one must be committed (§6). */
export function checkOldestConfiguration({ options, membership, commitIndex }: CoreView): void {
  const [{ index }] = membership.configurations;
  check(index <= commitIndex, `Membership (§6): ${options.id} cannot roll back the uncommitted configuration ${index}`);
}

/** Figure 2: what a message promises is on the disk before it leaves. */
export function checkSent(node: CheckedNode, outgoing: OutgoingMessage): void {
  const { id, durable } = node;
  const { currentTerm } = durable.hardState;
  const { message } = outgoing;
  if (message.type === 'requestVote' || message.type === 'appendEntries')
    check(message.term <= currentTerm, `Durability: ${id} acts in a term that is not on its disk`);
  const request = requests.get(outgoing);
  const agrees = ('success' in message && message.success) || ('voteGranted' in message && message.voteGranted);
  if (request === undefined || request.type === 'preVote' || !agrees) return;
  check(request.term === currentTerm, `Terms (§5.1): ${id} agrees to a request of another term`);
  if (request.type === 'requestVote') checkVote(node, request);
  const last = findLastEntry(request);
  if (last === undefined || last.index <= durable.baseIndex) return;
  const isStored = durable.entries[last.index - 1]?.term === last.term;
  check(isStored, `Durability: ${id} acknowledges ${last.index}/${last.term}, which is not on its disk`);
}

function checkVote({ id, core, durable: { hardState, entries } }: CheckedNode, request: RequestVote): void {
  const covers = (index: number, term: number) =>
    request.lastLogTerm > term || (request.lastLogTerm === term && request.lastLogIndex >= index);
  check(hardState.votedFor === request.candidateId, `Durability: the vote of ${id} is not on its disk`);
  check(
    covers(entries.length, entries.at(-1)?.term ?? 0),
    `Election restriction (§5.4.1): ${id} votes for a candidate with an older log`,
  );
  check(
    hardState.abstainThrough === 0 || covers(hardState.abstainThrough, startTerms.get(core) ?? 0),
    `Election restriction (§5.4.1): ${id} votes for a candidate that may lack what it has cut`,
  );
}

/** Returns the entry up to which a follower that accepts this request has the leader's log. */
export function findLastEntry(message: Message): Pick<Entry, 'index' | 'term'> | undefined {
  if (message.type === 'installSnapshot') return { index: message.lastIncludedIndex, term: message.lastIncludedTerm };
  if (message.type !== 'appendEntries') return undefined;
  return message.entries.at(-1) ?? { index: message.prevLogIndex, term: message.prevLogTerm };
}

interface Before extends Pick<CoreView, 'role' | 'currentTerm' | 'commitIndex' | 'configuration'> {
  /** How much of the log each peer has acknowledged, including by this step's input. */
  readonly acknowledged: ReadonlyMap<NodeId, number>;
}

function captureBefore({ core }: CheckedNode, input: Input): Before {
  const { role, currentTerm, commitIndex, configuration, peers } = core;
  const acknowledged = new Map<NodeId, number>();
  for (const [id, { matchIndex, flights }] of peers) {
    const isResponse = input.type === 'receive' && input.from === id;
    const isAccepted = isResponse && 'success' in input.message && input.message.success;
    const request = isAccepted && input.message.term === currentTerm ? flights.get(input.requestId) : undefined;
    acknowledged.set(id, Math.max(matchIndex, request?.lastIndex ?? 0));
  }
  return { role, currentTerm, commitIndex, configuration, acknowledged };
}

/** Figure 2 has two ways to raise the commit index: a leader counts, and a follower is told. */
function checkCommit({ id, core, durable }: CheckedNode, promised: DurableState, before: Before, input: Input): void {
  const { commitIndex } = core;
  if (before.role !== 'leader' || core.currentTerm !== before.currentTerm) {
    const isTold = commitIndex <= findAnnouncedCommit(promised, input);
    check(isTold, `State Machine Safety: ${id} commits ${commitIndex}, which no leader has told it to`);
    return;
  }
  const isOwnTerm = promised.entries[commitIndex - 1]?.term === core.currentTerm;
  check(isOwnTerm, `Leader Completeness (§5.4.2): ${id} commits ${commitIndex} of an older term by counting`);
  const holders = [...before.acknowledged].filter(([, index]) => index >= commitIndex).map(([peer]) => peer);
  if (durable.entries[commitIndex - 1]?.term === core.currentTerm) holders.push(id);
  const hasMajority = isMajorityOfAll(before.configuration, new Set(holders));
  check(hasMajority, `Leader Completeness: ${id} commits ${commitIndex}, which only ${holders} have stored`);
}

/** Returns how far an input shows that this log is committed; 0 if it shows nothing. */
function findAnnouncedCommit({ entries }: DurableState, input: Input): number {
  if (input.type === 'snapshotReceived') return input.snapshot.index;
  if (input.type !== 'receive') return 0;
  const { message } = input;
  const last = findLastEntry(message);
  if (last === undefined || entries[last.index - 1]?.term !== last.term) return 0;
  return message.type === 'appendEntries' ? Math.min(message.leaderCommit, last.index) : last.index;
}

/** Returns the disk as it will be after all pending writes, and then `last`. */
function predictDisk({ durable, writes }: CheckedNode, last: Persist | null): DurableState {
  const disk = { ...durable };
  for (const { persist } of writes) if (persist !== null) applyPersist(disk, persist);
  if (last !== null) applyPersist(disk, last);
  return disk;
}

function checkHardState({ id, core, durable }: CheckedNode, { hardState }: DurableState): void {
  check(core.currentTerm === hardState.currentTerm, `Durability: ${id} does not write its term`);
  check(core.votedFor === hardState.votedFor, `Durability: ${id} does not write its vote`);
  const { abstainThrough, outdatedBy } = core.dataLoss;
  const isLossWritten = abstainThrough === hardState.abstainThrough && outdatedBy === hardState.outdatedBy;
  check(isLossWritten, `Durability: ${id} does not write what it knows of its lost data`);
  const leadsEarly = core.role === 'leader' && durable.hardState.currentTerm < core.currentTerm;
  check(!leadsEarly, `Election Safety: ${id} leads before its own vote is on its disk`);
}

/** A node that has cut entries abstains until its disk again has a leader's log up to there. */
function checkAbstention(node: CheckedNode, promised: DurableState, input: Input): void {
  const { abstainThrough } = predictDisk(node, null).hardState;
  if (promised.hardState.abstainThrough >= abstainThrough) return;
  const matched = input.type === 'receive' ? findLastEntry(input.message) : undefined;
  const isMatched = matched !== undefined && matched.index >= abstainThrough;
  const isOnDisk = isSameEntry(node.durable.entries[abstainThrough - 1], promised.entries[abstainThrough - 1]);
  check(isMatched && isOnDisk, `Abstention: ${node.id} ends it before it has regained ${abstainThrough}`);
}

function checkLog({ id, core: { log } }: CheckedNode, { entries }: DurableState): void {
  const isWritten =
    log.lastIndex === entries.length &&
    entries.slice(log.baseIndex).every(({ index, term }) => getTermAt(log, index) === term) &&
    log.windowFirstIndex + log.window.length === log.lastIndex + 1 &&
    log.window.every((entry, i) => isSameEntry(entry, entries[log.windowFirstIndex + i - 1]));
  check(isWritten, `Log Matching: the log that ${id} has in memory is not the one that it writes`);
}

function checkDurableProgress({ id, core, durable }: CheckedNode, promised: DurableState): void {
  const { durableIndex: index, durableTerm: term } = core.disk;
  const isOnDisk = index === 0 || isSameEntry(durable.entries[index - 1], promised.entries[index - 1]);
  check(isOnDisk, `Durability: ${id} counts entry ${index} as durable, but it is not on its disk`);
  check(term <= durable.hardState.currentTerm, `Durability: ${id} counts term ${term} as durable too early`);
}

function checkApplicable(node: CheckedNode, promised: DurableState, { from, through, entries }: CommittedRange): void {
  const { id, core, durable } = node;
  const isOnDisk = isSameEntry(durable.entries[through - 1], promised.entries[through - 1]);
  check(isOnDisk, `Durability: ${id} may apply ${through}, which is not on its disk`);
  const isTermOnDisk = through <= (commitsInDurableTerm.get(core) ?? 0);
  check(isTermOnDisk, `Durability: ${id} may apply ${through} before the term that committed it is on its disk`);
  if (entries === null) return;
  const stored = durable.entries.slice(from - 1, through);
  const areStored = entries.length === stored.length && entries.every((entry, i) => isSameEntry(entry, stored[i]));
  check(areStored, `State Machine Safety: ${id} may apply other entries than ${from} to ${through} of its log`);
}

function isSameEntry(a: Entry | undefined, b: Entry | undefined): boolean {
  return a !== undefined && a.index === b?.index && a.term === b.term;
}
