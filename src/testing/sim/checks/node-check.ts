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

/**
 * Checks that what a node tells its peers matches what is on its disk. This catches a violation immediately, whereas
 * clients would see it only if several other things went wrong at the same time.
 */
export class NodeCheck implements Tap {
  readonly #node: SimNode;
  readonly #terms: TermCheck;
  readonly #fail: ReportViolation;
  /** What the node has on disk. Undefined before its first start. */
  durable: DurableState | undefined;
  /** The number of requests that the node has received from leaders. */
  leaderRequestCount = 0;
  #dataLosses = 0;
  /** Where the node's log ended before it truncated durable entries at startup. */
  #endBeforeTruncation: LogPosition | undefined;
  /** The last entry that the node acknowledged, and the term of the leader that received the acknowledgement. */
  #lastAcknowledged: { readonly toTerm: number; readonly entry: LogPosition } | undefined;
  /** The highest term in any response that the node has received: up to now, and up to the previous `checkStatus`. */
  #responseTerm = { now: 0, before: 0 };

  constructor(node: SimNode, terms: TermCheck, fail: ReportViolation) {
    this.#node = node;
    this.#terms = terms;
    this.#fail = (property, clause) => fail(property, `node${node.id} ${clause}`);
  }

  get #durable(): DurableState {
    return requirePresent(this.durable, 'the state of a node that runs');
  }

  onStoreOpened(store: OpenedStore): void {
    const before = this.#dataLosses === this.#node.dataLosses ? this.durable : undefined;
    const now = new DurableState(store);
    this.durable = now;
    this.#dataLosses = this.#node.dataLosses;
    this.#lastAcknowledged = undefined;
    this.#responseTerm = { now: 0, before: 0 };
    if (before === undefined) {
      this.#endBeforeTruncation = undefined;
      this.#terms.onDataLoss(this.#node.id);
      return;
    }
    const { currentTerm, votedFor, abstainThrough } = before.hardState;
    if (!this.#hasVote(currentTerm, votedFor))
      this.#fail('durability', `has forgotten term ${currentTerm} or its vote`);
    const { snapshot, truncateFrom = Number.POSITIVE_INFINITY, hardState } = before.pendingWrite ?? {};
    if (snapshot !== undefined && now.has(snapshot)) return;
    const kept = before.getPosition(Math.min(before.lastIndex, truncateFrom - 1));
    const abstainIndex = now.hardState.abstainThrough;
    if (!now.has(kept)) this.#endBeforeTruncation = kept;
    if (
      (!now.has(kept) && abstainIndex < kept.index) ||
      abstainIndex < (hardState?.abstainThrough ?? abstainThrough)
    )
      this.#fail(
        'durability',
        `has lost entry ${Math.max(kept.index, abstainThrough)}, and does not know it`,
      );
  }

  onWriteStarted(batch: PersistBatch): void {
    const durable = this.#durable;
    const { abstainThrough } = durable.hardState;
    durable.pendingWrite = batch;
    if (batch.entries.length > 0 || batch.snapshot !== undefined) this.#endBeforeTruncation = undefined;
    if (batch.hardState?.abstainThrough === 0 && durable.lastIndex < abstainThrough)
      this.#fail('durability', `forgets that it has cut entry ${abstainThrough} before it has it again`);
    this.#terms.onEntries(this.#node.id, durable, batch.entries);
  }

  onWriteDurable(batch: PersistBatch): void {
    this.#durable.apply(batch);
    if (!this.#keepsAcknowledgedEntry())
      this.#fail(
        'durability',
        `removes entry ${this.#lastAcknowledged?.entry.index}, which it has acknowledged`,
      );
  }

  onRequestSent(_to: NodeId, { message }: Envelope<Request>): void {
    if (message.type === 'appendEntries')
      this.#terms.onAppendEntriesSent(this.#node.id, this.#durable, message);
    else if (message.type === 'requestVote') this.#checkVote(message, this.#durable.last);
  }

  onRequestReceived(request: Request): (response: Response) => void {
    if ('leaderId' in request) this.leaderRequestCount++;
    const last = request.type === 'requestVote' ? this.#durable.last : undefined;
    return (response) => {
      if (
        request.type === 'requestVote' &&
        last !== undefined &&
        'voteGranted' in response &&
        response.voteGranted
      )
        this.#checkVote(request, last);
      if (
        (request.type === 'appendEntries' || request.type === 'installSnapshot') &&
        'success' in response &&
        response.success
      )
        this.#checkAcknowledgement(request);
    };
  }

  onResponseReceived(_from: NodeId, _requestId: number, { term }: Response): void {
    this.#responseTerm.now = Math.max(this.#responseTerm.now, term);
  }

  /** Checks the node's status. Called periodically while the node is running and not paused. */
  checkStatus({ term, role, isOutdated, configuration }: ServiceStatus): void {
    const { now, before } = this.#responseTerm;
    this.#responseTerm.before = now;
    if (term < before) this.#fail('terms', `stays in term ${term} after a response of term ${before}`);
    const { pendingWrite, configuration: logged, hardState } = this.#durable;
    if (pendingWrite !== undefined) return;
    if (role !== 'follower' && (isOutdated || hardState.abstainThrough > 0))
      this.#fail('Election Safety', `has lost data, and is a ${role}`);
    if (configuration.index !== logged.index)
      this.#fail(
        'membership',
        `uses configuration ${configuration.index}, but the last one in its log is ${logged.index}`,
      );
  }

  #checkVote({ term, candidateId, lastLogIndex, lastLogTerm }: RequestVote, lastBefore: LogPosition): void {
    const voteText = `votes for node${candidateId} in term ${term}`;
    if (!this.#hasVote(term, candidateId)) this.#fail('durability', `${voteText} before that is on its disk`);
    const candidateLast = { index: lastLogIndex, term: lastLogTerm };
    const isOther = candidateId !== this.#node.id;
    if (isOther && isLogBehind(candidateLast, lastBefore) && isLogBehind(candidateLast, this.#durable.last))
      this.#fail('Leader Completeness', `${voteText}, whose log is behind its own`);
    if (this.#endBeforeTruncation !== undefined && isLogBehind(candidateLast, this.#endBeforeTruncation))
      this.#fail(
        'Leader Completeness',
        `${voteText}, which lacks entry ${this.#endBeforeTruncation.index} that it has cut`,
      );
    this.#terms.onVote(this.#node.id, term, candidateId);
  }

  #checkAcknowledgement(request: AppendEntries | InstallSnapshot): void {
    const { term } = request;
    const entry =
      request.type === 'installSnapshot'
        ? { index: request.lastIncludedIndex, term: request.lastIncludedTerm }
        : (request.entries.at(-1) ?? { index: request.prevLogIndex, term: request.prevLogTerm });
    if (this.#lastAcknowledged?.toTerm !== term || this.#lastAcknowledged.entry.index < entry.index)
      this.#lastAcknowledged = { toTerm: term, entry };
    if (!this.#keepsAcknowledgedEntry())
      this.#fail(
        'durability',
        `acknowledges entry ${entry.index} of term ${entry.term}, which is not on its disk`,
      );
    this.#terms.onAcknowledged(this.#node.id, term, entry.index);
  }

  /**
   * Whether the last acknowledged entry is still on disk, or the term has advanced: only a later leader may remove
   * that entry.
   */
  #keepsAcknowledgedEntry(): boolean {
    const acknowledged = this.#lastAcknowledged;
    return (
      acknowledged === undefined ||
      this.#durable.hardState.currentTerm > acknowledged.toTerm ||
      this.#durable.has(acknowledged.entry)
    );
  }

  #hasVote(term: number, candidate: NodeId | null): boolean {
    const { currentTerm, votedFor } = this.#durable.hardState;
    return currentTerm > term || (currentTerm === term && (candidate === null || votedFor === candidate));
  }
}
