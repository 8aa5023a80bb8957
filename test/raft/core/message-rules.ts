// The rules about what a node may do on the strength of the messages that it has received. Each expected value comes
// from what the test has seen on the wire and on the disks, never from the core's state.

import type { Effects, StepEvent } from '../../../src/raft/core/effects.ts';
import type { Input } from '../../../src/raft/core/inputs.ts';
import { isRequest, type Message, type Request, type Response } from '../../../src/raft/core/messages.ts';
import type { NodeId } from '../../../src/raft/model/brands.ts';
import { type Configuration, listAllMembers, type VoterGroups } from '../../../src/raft/model/configuration.ts';
import type { Entry } from '../../../src/raft/model/entry.ts';
import { check } from './check.ts';
import { isMajorityOfAll } from './membership-invariants.ts';
import { findLastEntry } from './node-rules.ts';
import { ELECTION_TIMEOUT_MS_MIN, incarnationOf, type SandboxNode } from './sandbox.ts';

/** A node's log, durable or not, and what follows from it. */
export interface LogModel {
  readonly log: readonly Entry[];
  readonly configuration: Configuration;
  readonly commitIndex: number;
  readonly hasBeenMember: boolean;
}

/** What the test knows about a response that a core has made. */
interface Origin {
  readonly request: Request;
  readonly incarnation: string;
  /** The number of steps in the whole cluster until then. */
  readonly step: number;
}

/** What a leader has received from one peer in its term. */
interface Follower {
  readonly incarnation: string;
  acknowledged: number;
  /** When the peer made the latest of its responses. */
  confirmedAt: number;
  /** When it last said that its files are lost, unless it has stored entries since. */
  lostFilesAt: number | undefined;
}

/** What one run of a node has been told, and has decided. */
class NodeModel {
  readonly run: number;
  term: number;
  role = 'follower';
  nowMs = 0;
  hasLostFiles = false;
  isOutdated: boolean;
  abstainThrough: number;
  /** The peers that have found its data complete, with their voters. Null if it needs no such confirmation. */
  readonly confirmations: Map<NodeId, VoterGroups | undefined> | null;
  /** All else belongs to the current term. */
  leaderId: NodeId | null = null;
  leaderContactMs = Number.NEGATIVE_INFINITY;
  isTransferTarget = false;
  readonly preVotes = new Set<NodeId>();
  readonly votes = new Set<NodeId>();
  readonly followers = new Map<NodeId, Follower>();

  constructor({ runs, durable: { hardState }, isInDoubt }: SandboxNode) {
    this.run = runs;
    this.term = hardState.currentTerm;
    this.isOutdated = hardState.outdatedBy !== undefined;
    this.abstainThrough = hardState.abstainThrough;
    this.confirmations = isInDoubt ? new Map() : null;
  }

  protectsLeaderFrom(candidateId: NodeId): boolean {
    return this.hasRecentLeader && candidateId !== this.leaderId;
  }

  get hasRecentLeader(): boolean {
    return this.nowMs - this.leaderContactMs < ELECTION_TIMEOUT_MS_MIN;
  }

  enterTerm(term: number): void {
    this.term = term;
    this.leaderId = null;
    this.leaderContactMs = Number.NEGATIVE_INFINITY;
    this.isTransferTarget = false;
    for (const each of [this.preVotes, this.votes, this.followers]) each.clear();
  }
}

export class MessageRules {
  /** The number of steps in the whole cluster so far, which orders events on different nodes. */
  step = 0;
  readonly #models = new Map<NodeId, NodeModel>();
  readonly #origins = new WeakMap<Message, Origin>();

  /** Notes what a node learns from an input. */
  noteInput(node: SandboxNode, input: Input): void {
    this.step++;
    const model = this.#getModel(node);
    if (input.type === 'tick') {
      model.nowMs += input.elapsedMs;
      model.hasLostFiles = input.hasLostFiles === true;
    } else if (input.type === 'compared') {
      if (input.finding === 'outdated') model.isOutdated = true;
      else model.confirmations?.set(input.by, input.voters ?? model.confirmations.get(input.by));
    } else if (input.type === 'peerExited') {
      if (input.peer === model.leaderId) model.leaderContactMs = Number.NEGATIVE_INFINITY;
    } else if (input.type === 'receive' && !isRequest(input.message))
      this.#noteResponse(model, input.from, input.message);
  }

  #noteResponse(model: NodeModel, from: NodeId, response: Response): void {
    const origin = this.#origins.get(response);
    if (origin === undefined) return;
    const { request, incarnation, step } = origin;
    if (request.type === 'preVote') {
      if (isGranted(response) && request.nextTerm === model.term + 1) model.preVotes.add(from);
    } else if (response.term !== model.term || request.term !== model.term) {
      // A response of another term shows nothing about this one.
    } else if (request.type === 'requestVote') {
      if (isGranted(response)) model.votes.add(from);
    } else if ('success' in response) {
      const known = model.followers.get(from);
      const follower =
        known?.incarnation === incarnation
          ? known
          : { incarnation, acknowledged: 0, confirmedAt: 0, lostFilesAt: undefined };
      model.followers.set(from, follower);
      follower.confirmedAt = Math.max(follower.confirmedAt, step);
      if (response.success) follower.acknowledged = Math.max(follower.acknowledged, findLastEntry(request)?.index ?? 0);
      if ('hasLostFiles' in response) follower.lostFilesAt = Math.max(follower.lostFilesAt ?? 0, step);
      else if (response.success && step > (follower.lostFilesAt ?? 0)) follower.lostFilesAt = undefined;
    }
  }

  /** The nodes that a leader knows to have an entry on disk. A later loss of that disk changes nothing about it. */
  listHolders(node: SandboxNode, configuration: Configuration, { index, term }: Entry): ReadonlySet<NodeId> {
    const isOnOwnDisk = node.durable.entries[index - 1]?.term === term && !this.#getModel(node).hasLostFiles;
    const hasStored = ({ acknowledged, lostFilesAt }: Follower) => acknowledged >= index && lostFilesAt === undefined;
    return new Set([...this.#listFollowers(node, configuration, hasStored), ...(isOnOwnDisk ? [node.id] : [])]);
  }

  /** The peers that have acknowledged a leader's log up to `index`. */
  listCaughtUp(node: SandboxNode, configuration: Configuration, index: number): readonly NodeId[] {
    return this.#listFollowers(node, configuration, ({ acknowledged }) => acknowledged >= index);
  }

  /** The nodes that a leader knows to have been in its term after `step`. */
  listConfirmers(node: SandboxNode, configuration: Configuration, step: number): ReadonlySet<NodeId> {
    return new Set([node.id, ...this.#listFollowers(node, configuration, ({ confirmedAt }) => confirmedAt > step)]);
  }

  /** What an earlier data directory has answered does not count for a later one under the same id. */
  #listFollowers(node: SandboxNode, configuration: Configuration, passes: (follower: Follower) => boolean): NodeId[] {
    const { followers } = this.#getModel(node);
    return listAllMembers(configuration).flatMap(({ id, incarnation }) => {
      const follower = followers.get(id);
      const isMeant = follower !== undefined && (incarnation ?? follower.incarnation) === follower.incarnation;
      return isMeant && passes(follower) ? id : [];
    });
  }

  /** Checks one step. `before` is the configuration in which it began, and `after` is the log that it leaves. */
  checkStep(node: SandboxNode, input: Input, effects: Effects, before: Configuration, after: LogModel): void {
    const model = this.#getModel(node);
    const received = input.type === 'receive' ? input.message : undefined;
    const hardState = effects.persist?.hardState;
    const term = hardState?.currentTerm ?? model.term;
    const roles = effects.events.filter((event) => event.type === 'role');
    const wasLeader = model.role === 'leader' || roles.some(({ role }) => role === 'leader');
    checkTerm(node, model, received, term, roles);
    for (const event of roles) checkRole(node, model, event, received, before, after);
    if (term !== model.term) {
      model.enterTerm(term);
      model.isTransferTarget = received?.type === 'timeoutNow';
    }
    model.role = roles.at(-1)?.role ?? model.role;
    model.abstainThrough = hardState?.abstainThrough ?? model.abstainThrough;
    const isOutdatedLeader = model.isOutdated && model.role !== 'follower';
    check(!isOutdatedLeader, `Abstention: ${node.id} is ${model.role}, although its data is outdated`);
    if (received !== undefined && 'leaderId' in received && received.type !== 'timeoutNow' && received.term === term) {
      check(model.role === 'follower', `Figure 2: ${node.id} stays ${model.role} beside the leader of its term`);
      model.leaderId = received.leaderId;
      model.leaderContactMs = model.nowMs;
    }
    for (const { to, message } of [...effects.sendBeforePersist, ...effects.sendAfterPersist]) {
      if (isRequest(message)) checkRequest(node, model, message, after, wasLeader);
      else if (received !== undefined && isRequest(received)) this.#checkResponse(node, received, message, after);
      // A leader that steps down asks its best successor, whatever that has. One that stays may append afterward.
      if (message.type !== 'timeoutNow' || model.role !== 'leader') continue;
      const earlierCount = after.log.length - (effects.persist?.entries.length ?? 0);
      const isCaughtUp = (model.followers.get(to)?.acknowledged ?? 0) >= earlierCount;
      check(isCaughtUp, `Transfer (3.10): ${node.id} tells ${to} to campaign before that has its log`);
    }
  }

  #checkResponse(node: SandboxNode, request: Request, response: Response, after: LogModel): void {
    const { id } = node;
    const model = this.#getModel(node);
    const incarnation = incarnationOf(id, node.births);
    this.#origins.set(response, { request, incarnation, step: this.step });
    check(response.term === model.term, `Terms (§5.1): ${id} answers with another term than its own`);
    if (!isGranted(response) || !('candidateId' in request)) return;
    const { candidateId, lastLogIndex, lastLogTerm } = request;
    const { index = 0, term = 0 } = after.log.at(-1) ?? {};
    const isUpToDate = lastLogTerm > term || (lastLogTerm === term && lastLogIndex >= index);
    check(isUpToDate, `Election restriction (§5.4.1): ${id} supports ${candidateId}, whose log is older`);
    check(
      !mustAbstain(node, model, candidateId, after),
      `Abstention: ${id} supports ${candidateId}, but may have lost data`,
    );
    if (request.type === 'preVote') {
      check(
        request.nextTerm > model.term,
        `Pre-vote (9.6): ${id} supports ${candidateId} for a term that it has reached`,
      );
      check(
        !model.protectsLeaderFrom(candidateId),
        `Pre-vote (9.6): ${id} supports ${candidateId} beside a live leader`,
      );
    }
  }

  #getModel(node: SandboxNode): NodeModel {
    const known = this.#models.get(node.id);
    const model = known?.run === node.runs ? known : new NodeModel(node);
    this.#models.set(node.id, model);
    return model;
  }
}

/** A term changes only by a later one in a message (figure 2), or by the node's own candidacy. */
function checkTerm(
  { id }: SandboxNode,
  model: NodeModel,
  received: Message | undefined,
  term: number,
  roles: readonly RoleEvent[],
): void {
  const seenTerm = received === undefined || received.type === 'preVote' ? 0 : received.term;
  const isDisruptive = received?.type === 'requestVote' && !received.isTransfer;
  // A leader ignores such a request only while it hears from a majority.
  if (isDisruptive && model.role === 'leader' && term === model.term) return;
  const adopted =
    isDisruptive && model.protectsLeaderFrom(received.candidateId) ? model.term : Math.max(model.term, seenTerm);
  const expected = adopted + roles.filter(({ role }) => role === 'candidate').length;
  check(term === expected, `Terms (§5.1, dissertation 4.2.3): ${id} is in term ${term} instead of ${expected}`);
  const staysInRole = term > model.term && model.role !== 'follower' && roles.length === 0;
  check(!staysInRole, `Terms (§5.1): ${id} stays ${model.role} in a later term`);
}

type RoleEvent = Extract<StepEvent, { type: 'role' }>;

function checkRole(
  node: SandboxNode,
  model: NodeModel,
  { role }: RoleEvent,
  received: Message | undefined,
  configuration: Configuration,
  after: LogModel,
): void {
  const { id } = node;
  if (role === 'leader') {
    const votes = new Set([id, ...model.votes]);
    check(isMajorityOfAll(configuration, votes), `Election Safety: ${id} leads with the votes of ${[...votes]} alone`);
  } else if (role === 'pre-candidate') {
    check(!model.hasRecentLeader, `Figure 2: ${id} campaigns before its election timeout`);
  } else if (role === 'candidate') {
    const abstains = model.abstainThrough > 0 || mustAbstain(node, model, id, after);
    check(!abstains, `Abstention: ${id} votes for itself, but may have lost data`);
    if (received?.type === 'timeoutNow') {
      check(received.term >= model.term, `Transfer (3.10): ${id} obeys the leader of an earlier term`);
      const isVoter = [...configuration.voters, ...(configuration.oldVoters ?? [])].some((voter) => voter.id === id);
      check(isVoter, `Transfer (3.10): ${id} campaigns, but is no voter`);
    } else {
      const preVotes = new Set([id, ...model.preVotes]);
      check(isMajorityOfAll(configuration, preVotes), `Pre-vote (9.6): ${id} campaigns with ${[...preVotes]} alone`);
    }
  }
}

/** Decision 17. The entries that a node has cut are a matter for node-rules.ts. */
function mustAbstain({ id }: SandboxNode, model: NodeModel, candidate: NodeId, own: LogModel): boolean {
  if (!own.hasBeenMember || model.isOutdated) return true;
  if (model.confirmations === null) return false;
  const confirmers = new Set([id, ...model.confirmations.keys()]);
  if (isMajorityOfAll(own.configuration, confirmers)) return false;
  const groups = own.log.length === 0 ? undefined : model.confirmations.get(candidate);
  return groups?.every((ids) => 2 * ids.filter((each) => confirmers.has(each)).length > ids.length) !== true;
}

/** A request tells the truth about its sender's term, role and log. */
function checkRequest(
  { id }: SandboxNode,
  model: NodeModel,
  request: Request,
  { log, commitIndex }: LogModel,
  wasLeader: boolean,
): void {
  const term = request.type === 'preVote' ? request.nextTerm - 1 : request.term;
  check(term === model.term, `Terms (§5.1): ${id} sends ${request.type} for another term than its own`);
  if ('candidateId' in request) {
    const { index = 0, term: lastTerm = 0 } = log.at(-1) ?? {};
    const isTrue = request.lastLogIndex === index && request.lastLogTerm === lastTerm;
    check(isTrue, `Election restriction (§5.4.1): ${id} claims a log that it does not have`);
    if (request.type === 'preVote') return;
    check(model.role === 'candidate', `Figure 2: ${id} asks for votes as ${model.role}`);
    check(request.isTransfer === model.isTransferTarget, `Transfer (3.10): ${id} misstates why it campaigns`);
    return;
  }
  check(wasLeader, `Figure 2: ${id} sends ${request.type}, but does not lead`);
  const has = ({ index, term: entryTerm }: { index: number; term: number }) =>
    (log[index - 1]?.term ?? 0) === entryTerm;
  if (request.type === 'appendEntries') {
    const { prevLogIndex, prevLogTerm, entries, leaderCommit } = request;
    const isOwn = entries.every((entry, i) => entry.index === prevLogIndex + 1 + i && has(entry));
    check(isOwn && has({ index: prevLogIndex, term: prevLogTerm }), `Log Matching: ${id} sends what is not in its log`);
    check(
      leaderCommit <= commitIndex,
      `State Machine Safety: ${id} announces ${leaderCommit}, which it has not committed`,
    );
  } else if (request.type === 'installSnapshot') {
    const { lastIncludedIndex: index, lastIncludedTerm } = request;
    check(
      has({ index, term: lastIncludedTerm }) && index <= commitIndex,
      `Snapshots (§7): ${id} sends an uncommitted one`,
    );
  }
}

function isGranted(response: Response): boolean {
  return 'voteGranted' in response && response.voteGranted;
}
