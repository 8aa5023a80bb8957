import { type LogIndex, logIndex, type NodeId } from '../model/brands.ts';
import { type Configuration, configurationOf, type Member, quorumSize } from '../model/configuration.ts';
import { encodePayload } from '../model/entry.ts';
import { followCatchUp, hasStalled } from './catch-up.ts';
import type { MembershipChange } from './change-state.ts';
import { areSameIds, areSameMembers, contains, voterIds } from './configuration.ts';
import { isConfigurationCommitted, latestConfiguration } from './configuration-log.ts';
import { appendEntries, type Draft } from './draft.ts';
import type { ChangeRefusal } from './effects.ts';
import type { ChangeRequest } from './inputs.ts';
import { alignPeers, isHeard } from './peers.ts';
import { replicateToAll } from './replication.ts';
import { becomeFollower } from './roles.ts';
import { type CoreState, hasCommittedInTerm, isVotingMember } from './state.ts';
import { handOver } from './transfer.ts';

/** Handles a request to change the members. Only one change runs at a time; `advanceChange` takes its steps. */
export function receiveChange(draft: Draft, request: ChangeRequest): void {
  const { state } = draft;
  const refusal = refusalOf(state, request);
  if (refusal !== null) {
    draft.outcomes.push({ type: 'changeRejected', changeId: request.changeId, ...refusal });
    return;
  }
  state.change = newChange(state, request);
  advanceChange(draft);
}

/** Returns why a change would be refused now, or null if it would start. Does not change the state. */
export function previewChange(state: CoreState, request: ChangeRequest): ChangeRefusal | null {
  const refusal = refusalOf(state, request);
  if (refusal !== null) return refusal;
  const step = nextStep(state, newChange(state, request));
  return step.type === 'fail' ? step.refusal : null;
}

function newChange(state: CoreState, request: ChangeRequest): MembershipChange {
  const { changeId, isForced, reserved = [] } = request;
  return {
    changeId,
    isForced,
    reserved,
    target: configurationOf(request),
    before: state.configuration,
    catchUps: new Map(),
    refusal: null,
  };
}

function refusalOf(state: CoreState, request: ChangeRequest): ChangeRefusal | null {
  const { index, configuration } = latestConfiguration(state);
  if (state.role !== 'leader') return { reason: 'not-leader' };
  const isExpected = request.expectIndex === null || request.expectIndex === index;
  if (!isExpected || replacesVoter(configuration, request)) return { reason: 'expectation-failed', index };
  const isUnderWay =
    state.change !== null || configuration.oldVoters !== null || !isConfigurationCommitted(state);
  // An elected learner only clears up an interrupted change, and would abandon this one.
  return isUnderWay || !isVotingMember(state) ? { reason: 'change-in-progress' } : null;
}

/**
 * Whether the request keeps a voter's id but changes its incarnation. One id would then stand for two nodes, whose
 * votes and acknowledgements could not be told apart, so the voter must be removed first. Such a request is based on an
 * older configuration in which the node was not a voter.
 */
function replacesVoter({ voters }: Configuration, wanted: ChangeRequest): boolean {
  return [...wanted.voters, ...wanted.learners].some(({ id, incarnation }) =>
    voters.some((voter) => voter.id === id && voter.incarnation !== incarnation),
  );
}

/**
 * Takes the next step of a change if it is possible now. Called after a commit, a response or a timeout. A new leader
 * completes the joint configuration of an earlier leader, even if it did not receive the request.
 */
export function advanceChange(draft: Draft): void {
  const { state } = draft;
  // Until an entry of its own term is committed, a leader may not know the latest configuration.
  if (state.role !== 'leader' || !hasCommittedInTerm(state) || !isConfigurationCommitted(state)) return;
  const { configuration } = state;
  if (configuration.oldVoters !== null) {
    appendConfiguration(draft, { ...configuration, oldVoters: null });
    return;
  }
  if (state.change !== null) advanceOwnChange(draft, state.change);
  if (state.role === 'leader' && !isVotingMember(state)) stepAside(draft);
}

function advanceOwnChange(draft: Draft, change: MembershipChange): void {
  const { configuration } = draft.state;
  const { target, before, refusal } = change;
  if (refusal !== null) {
    if (isSame(configuration, before)) refuse(draft, change, refusal);
    else appendConfiguration(draft, before);
    return;
  }
  if (isSame(configuration, target)) {
    draft.state.change = null;
    const { index } = latestConfiguration(draft.state);
    draft.outcomes.push({ type: 'changed', changeId: change.changeId, index });
    return;
  }
  const next = nextStep(draft.state, change);
  switch (next.type) {
    case 'append':
      appendConfiguration(draft, next.configuration);
      return;
    case 'wait':
      return;
    case 'fail':
      change.refusal = next.refusal;
      advanceOwnChange(draft, change);
  }
}

type ChangeStep =
  | { readonly type: 'append'; readonly configuration: Configuration }
  | { readonly type: 'wait' }
  | { readonly type: 'fail'; readonly refusal: ChangeRefusal };

function nextStep(state: CoreState, change: MembershipChange): ChangeStep {
  const { configuration } = state;
  const { target } = change;
  // The voters stay the same, so any two majorities overlap and a single entry is enough.
  if (areSameIds(configuration.voters, target.voters)) return { type: 'append', configuration: target };
  const newcomers = target.voters.filter(({ id }) => !contains(configuration.voters, id));
  // New voters are excused here: they are checked after they have caught up.
  const risk = checkQuorum(state, change, newcomers);
  if (risk !== undefined) return risk;
  // A voter with an empty log would delay commits until it has caught up (dissertation 4.2.1).
  if (!newcomers.every((member) => isLearner(configuration, member))) {
    return { type: 'append', configuration: withLearners(configuration, newcomers) };
  }
  const progress = followCatchUp(state, change.catchUps, newcomers);
  switch (progress.type) {
    case 'under-way':
      return { type: 'wait' };
    case 'failed':
      return { type: 'fail', refusal: { reason: 'catch-up-failed', behind: progress.behind } };
    case 'done':
      return (
        checkQuorum(state, change, []) ??
        checkNewcomers(state, change) ?? {
          type: 'append',
          configuration: { ...target, oldVoters: configuration.voters },
        }
      );
  }
}

/** Delays and then stops the change if a new voter is silent. In an idle cluster, a dead one still has the whole log. */
function checkNewcomers(state: CoreState, { catchUps, isForced }: MembershipChange): ChangeStep | undefined {
  const isExcused = (id: NodeId) => isForced && (state.peers.get(id)?.matchIndex ?? 0) >= state.commitIndex;
  const silent = [...catchUps].filter(([id]) => !isHeard(state, id) && !isExcused(id));
  if (silent.length === 0) return undefined;
  const behind = silent.filter(([, catchUp]) => hasStalled(state, catchUp)).map(([id]) => id);
  return behind.length === 0
    ? { type: 'wait' }
    : { type: 'fail', refusal: { reason: 'catch-up-failed', behind } };
}

function isLearner(configuration: Configuration, member: Member): boolean {
  const learner = configuration.learners.find(({ id }) => id === member.id);
  return learner !== undefined && areSameMembers([learner], [member]);
}

function withLearners(configuration: Configuration, newcomers: readonly Member[]): Configuration {
  const others = configuration.learners.filter(({ id }) => !contains(newcomers, id));
  return configurationOf({ voters: configuration.voters, learners: [...others, ...newcomers] });
}

/**
 * Stops or delays the change if it would leave C_new without a responsive majority. A forced change continues anyway.
 */
function checkQuorum(
  state: CoreState,
  change: MembershipChange,
  excused: readonly Member[],
): ChangeStep | undefined {
  const risk = change.isForced ? undefined : quorumRisk(state, change, excused);
  if (risk === undefined) return undefined;
  // A new leader may not have heard from all nodes yet.
  return state.nowMs < state.quorumGraceUntilMs ? { type: 'wait' } : { type: 'fail', refusal: risk };
}

/** Returns the future voters that do not respond or are reserved to stop, if the others are not a majority. */
function quorumRisk(
  state: CoreState,
  change: MembershipChange,
  excused: readonly Member[],
): ChangeRefusal | undefined {
  const { voters } = change.target;
  const silent = voters.map(({ id }) => id).filter((id) => !isHeard(state, id) && !contains(excused, id));
  const quorum = quorumSize(voters.length);
  if (voters.length - silent.length < quorum) return { reason: 'quorum-at-risk', silent, quorum };
  const reserved = voters
    .map(({ id }) => id)
    .filter((id) => change.reserved.includes(id) && !silent.includes(id));
  return voters.length - silent.length - reserved.length < quorum
    ? { reason: 'stop-reserved', reserved }
    : undefined;
}

function refuse(draft: Draft, { changeId }: MembershipChange, refusal: ChangeRefusal): void {
  draft.state.change = null;
  draft.outcomes.push({ type: 'changeRejected', changeId, ...refusal });
}

/** Appends a configuration. It is used at once, also to decide its own commitment (§6). */
function appendConfiguration(draft: Draft, configuration: Configuration): void {
  const { state } = draft;
  const index: LogIndex = logIndex(state.log.lastIndex + 1);
  const command = encodePayload({ kind: 'configuration', configuration });
  appendEntries(draft, [{ index, term: state.currentTerm, command }]);
  alignPeers(state, index);
  replicateToAll(draft);
}

/**
 * A leader that is not in C_new leads until C_new is committed, without counting itself, and then steps down (§6). An elected
 * learner does so after its no-op.
 */
function stepAside(draft: Draft): void {
  draft.state.lastLeaderMs = draft.state.nowMs;
  handOver(draft);
  becomeFollower(draft, draft.state.currentTerm, null, 'removed');
}

function isSame(a: Configuration, b: Configuration): boolean {
  if (!areSameMembers(a.voters, b.voters) || !areSameMembers(a.learners, b.learners)) return false;
  return a.oldVoters === null && b.oldVoters === null;
}

/** The voters that the change in progress waits for: those that do not have the latest configuration entry yet. */
export function blockingVoters(state: CoreState): readonly NodeId[] {
  const { index, configuration } = latestConfiguration(state);
  if (state.role !== 'leader' || isConfigurationCommitted(state)) return [];
  return [...voterIds(configuration)].filter(
    (id) => id !== state.options.id && (state.peers.get(id)?.matchIndex ?? 0) < index,
  );
}
