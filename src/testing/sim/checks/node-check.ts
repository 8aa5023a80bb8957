import { requirePresent } from '../../../lib/assert.ts';
import type {
  AppendEntries,
  Envelope,
  InstallSnapshot,
  Request,
  RequestVote,
  Response,
} from '../../../raft/core/messages.ts';
import type { NodeId } from '../../../raft/model/brands.ts';
import type { OpenedStore } from '../../../raft/ports.ts';
import type { ServiceStatus } from '../../../raft/service.ts';
import type { SimNode } from '../node.ts';
import type { PersistBatch, Tap } from '../taps.ts';
import { DurableState, isLogBehind, type LogPosition } from './durable-state.ts';
import type { ReportViolation, TermCheck } from './term-check.ts';

/** Checks that a node's messages match its disk. Clients would notice a mismatch only after further faults. */
export class NodeCheck implements Tap {
  readonly #node: SimNode;
  readonly #termCheck: TermCheck;
  readonly #fail: ReportViolation;
  /** What the node has on disk. Undefined before its first start. */
  durable: DurableState | undefined;
  leaderRequestCount = 0;
  readRequestCount = 0;
  termRequestCount = 0;
  #dataLossCountAtStart = 0;
  /** Where the node's log ended before it truncated durable entries at startup. */
  #lastPositionBeforeTruncation: LogPosition | undefined;
  /** The last entry that the node acknowledged, and the term of the leader that received the acknowledgement. */
  #lastAcknowledged: { readonly leaderTerm: number; readonly entry: LogPosition } | undefined;
  /** The highest term in any response that the node has received: now, and at the last call of `checkStatus`. */
  #highestResponseTerm = { current: 0, atLastCheck: 0 };

  constructor(node: SimNode, termCheck: TermCheck, fail: ReportViolation) {
    this.#node = node;
    this.#termCheck = termCheck;
    this.#fail = (property, detail) => fail(property, `node${node.id} ${detail}`);
  }

  get #requiredDurable(): DurableState {
    return requirePresent(this.durable, 'the state of a node that runs');
  }

  onStoreOpened(store: OpenedStore): void {
    // Undefined at the first start and after a disk replacement: then nothing has to survive.
    const previous = this.#dataLossCountAtStart === this.#node.dataLosses ? this.durable : undefined;
    const current = new DurableState(store);
    this.durable = current;
    this.#dataLossCountAtStart = this.#node.dataLosses;
    this.#lastAcknowledged = undefined;
    this.#highestResponseTerm = { current: 0, atLastCheck: 0 };
    if (previous === undefined) {
      this.#lastPositionBeforeTruncation = undefined;
      this.#termCheck.onDataLoss(this.#node.id);
      return;
    }
    const { currentTerm, votedFor, abstainThrough } = previous.hardState;
    if (!this.#isVoteDurable(currentTerm, votedFor))
      this.#fail('durability', `has forgotten term ${currentTerm} or its vote`);
    const { snapshot, truncateFrom = Number.POSITIVE_INFINITY, hardState } = previous.pendingWrite ?? {};
    // If the node stopped during a snapshot's installation and has that snapshot now, the old log need not survive.
    if (snapshot !== undefined && current.hasEntry(snapshot)) return;
    const lastRequiredEntry = previous.getPosition(Math.min(previous.lastIndex, truncateFrom - 1));
    // A node may drop a durable entry at startup only if it records the loss in `abstainThrough`, to restrict its vote.
    const abstainIndex = current.hardState.abstainThrough;
    if (!current.hasEntry(lastRequiredEntry)) this.#lastPositionBeforeTruncation = lastRequiredEntry;
    if (
      (!current.hasEntry(lastRequiredEntry) && abstainIndex < lastRequiredEntry.index) ||
      abstainIndex < (hardState?.abstainThrough ?? abstainThrough)
    )
      this.#fail(
        'durability',
        `has lost entry ${Math.max(lastRequiredEntry.index, abstainThrough)}, and does not know it`,
      );
  }

  onWriteStarted(batch: PersistBatch): void {
    const durable = this.#requiredDurable;
    const { abstainThrough } = durable.hardState;
    durable.pendingWrite = batch;
    if (batch.entries.length > 0 || batch.snapshot !== undefined) this.#lastPositionBeforeTruncation = undefined;
    if (batch.hardState?.abstainThrough === 0 && durable.lastIndex < abstainThrough)
      this.#fail('durability', `forgets that it truncated entry ${abstainThrough} before it has recovered it`);
    this.#termCheck.onEntries(this.#node.id, durable, batch.entries);
  }

  onWriteDurable(batch: PersistBatch): void {
    this.#requiredDurable.recordDurableWrite(batch);
    if (!this.#honorsLastAcknowledgement())
      this.#fail('durability', `removes entry ${this.#lastAcknowledged?.entry.index}, which it has acknowledged`);
  }

  onRequestSent(_to: NodeId, { message }: Envelope<Request>): void {
    if (message.type === 'appendEntries')
      this.#termCheck.onAppendEntriesSent(this.#node.id, this.#requiredDurable, message);
    else if (message.type === 'requestVote') this.#checkVote(message, this.#requiredDurable.lastPosition);
  }

  onRequestReceived(request: Request): ((response: Response) => void) | undefined {
    if ('leaderId' in request) this.leaderRequestCount++;
    if (request.type === 'requestVote') {
      const { lastPosition } = this.#requiredDurable;
      return (response) => {
        if ('voteGranted' in response && response.voteGranted) this.#checkVote(request, lastPosition);
      };
    }
    if (request.type !== 'appendEntries' && request.type !== 'installSnapshot') return undefined;
    return (response) => {
      if ('success' in response && response.success) this.#checkAcknowledgement(request);
    };
  }

  onReadRequestSent(): void {
    this.readRequestCount++;
  }

  onTermRequested(): void {
    this.termRequestCount++;
  }

  onResponseReceived(_from: NodeId, _requestId: number, { term }: Response): void {
    this.#highestResponseTerm.current = Math.max(this.#highestResponseTerm.current, term);
  }

  /** Call it periodically while the node is running and not paused. */
  checkStatus({ term, role, isOutdated, configuration }: ServiceStatus): void {
    const { current: highestTerm, atLastCheck: highestTermAtLastCheck } = this.#highestResponseTerm;
    this.#highestResponseTerm.atLastCheck = highestTerm;
    // The node may not yet have processed a response that arrived since the last check.
    if (term < highestTermAtLastCheck)
      this.#fail('terms', `stays in term ${term} after a response of term ${highestTermAtLastCheck}`);
    const { pendingWrite, latestConfiguration: loggedConfiguration, hardState } = this.#requiredDurable;
    if (pendingWrite !== undefined) return;
    if (role !== 'follower' && (isOutdated || hardState.abstainThrough > 0))
      this.#fail('Election Safety', `has lost data, and is a ${role}`);
    if (configuration.index !== loggedConfiguration.index)
      this.#fail(
        'membership',
        `uses configuration ${configuration.index}, but the last one in its log is ${loggedConfiguration.index}`,
      );
  }

  #checkVote({ term, candidateId, lastLogIndex, lastLogTerm }: RequestVote, lastPositionAtRequest: LogPosition): void {
    const voteText = `votes for node${candidateId} in term ${term}`;
    if (!this.#isVoteDurable(term, candidateId)) this.#fail('durability', `${voteText} before the vote is on its disk`);
    const candidateLastPosition = { index: lastLogIndex, term: lastLogTerm };
    const isForOtherNode = candidateId !== this.#node.id;
    if (
      isForOtherNode &&
      isLogBehind(candidateLastPosition, lastPositionAtRequest) &&
      isLogBehind(candidateLastPosition, this.#requiredDurable.lastPosition)
    )
      this.#fail('Leader Completeness', `${voteText}, whose log is behind its own`);
    if (
      this.#lastPositionBeforeTruncation !== undefined &&
      isLogBehind(candidateLastPosition, this.#lastPositionBeforeTruncation)
    )
      this.#fail(
        'Leader Completeness',
        `${voteText}, whose log lacks entry ${this.#lastPositionBeforeTruncation.index}, which the voter truncated`,
      );
    this.#termCheck.onVote(this.#node.id, term, candidateId);
  }

  #checkAcknowledgement(request: AppendEntries | InstallSnapshot): void {
    const { term } = request;
    const entry =
      request.type === 'installSnapshot'
        ? { index: request.lastIncludedIndex, term: request.lastIncludedTerm }
        : (request.entries.at(-1) ?? { index: request.prevLogIndex, term: request.prevLogTerm });
    if (this.#lastAcknowledged?.leaderTerm !== term || this.#lastAcknowledged.entry.index < entry.index)
      this.#lastAcknowledged = { leaderTerm: term, entry };
    if (!this.#honorsLastAcknowledgement())
      this.#fail('durability', `acknowledges entry ${entry.index} of term ${entry.term}, which is not on its disk`);
    this.#termCheck.onAcknowledged(this.#node.id, term, entry.index);
  }

  /** Whether the last acknowledged entry is still on disk, or the term has advanced: a later leader may remove it. */
  #honorsLastAcknowledgement(): boolean {
    const acknowledged = this.#lastAcknowledged;
    return (
      acknowledged === undefined ||
      this.#requiredDurable.hardState.currentTerm > acknowledged.leaderTerm ||
      this.#requiredDurable.hasEntry(acknowledged.entry)
    );
  }

  /** Whether the disk has a later term, or has `term` and a vote for `candidate` (any or no vote, if that is null). */
  #isVoteDurable(term: number, candidate: NodeId | null): boolean {
    const { currentTerm, votedFor } = this.#requiredDurable.hardState;
    return currentTerm > term || (currentTerm === term && (candidate === null || votedFor === candidate));
  }
}
