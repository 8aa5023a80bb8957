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
import type { Batch, Tap } from '../taps.ts';
import { DurableState, isBehind, type LogPosition } from './durable-state.ts';
import type { Fail, TermCheck } from './term-check.ts';

/**
 * Compares what a node tells its peers with what is on its disk. A broken promise shows here at once. Clients would see it only
 * if several other things went wrong at the same moment.
 */
export class NodeCheck implements Tap {
  readonly #node: SimNode;
  readonly #terms: TermCheck;
  readonly #fail: Fail;
  /** Undefined before the first start. */
  durable: DurableState | undefined;
  /** How many requests of leaders it has received. */
  heard = 0;
  #dataLosses = 0;
  /** Where its log ended before it cut entries that were durable. */
  #cut: LogPosition | undefined;
  /** The last entry that it has acknowledged to the leader of a term. */
  #promise: { readonly toTerm: number; readonly entry: LogPosition } | undefined;
  /** The highest term in a response: until now, and until the last look. */
  #heardTerm = { now: 0, before: 0 };

  constructor(node: SimNode, terms: TermCheck, fail: Fail) {
    this.#node = node;
    this.#terms = terms;
    this.#fail = (property, clause) => fail(property, `node${node.id} ${clause}`);
  }

  get #durable(): DurableState {
    return requirePresent(this.durable, 'the state of a node that runs');
  }

  opened(store: OpenedStore): void {
    const before = this.#dataLosses === this.#node.dataLosses ? this.durable : undefined;
    const now = new DurableState(store);
    this.durable = now;
    this.#dataLosses = this.#node.dataLosses;
    this.#promise = undefined;
    this.#heardTerm = { now: 0, before: 0 };
    if (before === undefined) {
      this.#cut = undefined;
      this.#terms.lostData(this.#node.id);
      return;
    }
    const { currentTerm, votedFor, abstainThrough } = before.hardState;
    if (!this.#hasVote(currentTerm, votedFor))
      this.#fail('durability', `has forgotten term ${currentTerm} or its vote`);
    const { snapshot, truncateFrom = Number.POSITIVE_INFINITY, hardState } = before.writing ?? {};
    if (snapshot !== undefined && now.has(snapshot)) return;
    const kept = before.at(Math.min(before.lastIndex, truncateFrom - 1));
    const noted = now.hardState.abstainThrough;
    if (!now.has(kept)) this.#cut = kept;
    if ((!now.has(kept) && noted < kept.index) || noted < (hardState?.abstainThrough ?? abstainThrough))
      this.#fail(
        'durability',
        `has lost entry ${Math.max(kept.index, abstainThrough)}, and does not know it`,
      );
  }

  writing(batch: Batch): void {
    const durable = this.#durable;
    const { abstainThrough } = durable.hardState;
    durable.writing = batch;
    if (batch.entries.length > 0 || batch.snapshot !== undefined) this.#cut = undefined;
    if (batch.hardState?.abstainThrough === 0 && durable.lastIndex < abstainThrough)
      this.#fail('durability', `forgets that it has cut entry ${abstainThrough} before it has it again`);
    this.#terms.shown(this.#node.id, durable, batch.entries);
  }

  written(batch: Batch): void {
    this.#durable.apply(batch);
    if (!this.#keepsPromise())
      this.#fail('durability', `removes entry ${this.#promise?.entry.index}, which it has acknowledged`);
  }

  sent(_to: NodeId, { message }: Envelope<Request>): void {
    if (message.type === 'appendEntries') this.#terms.sent(this.#node.id, this.#durable, message);
    else if (message.type === 'requestVote') this.#votes(message, this.#durable.last);
  }

  received(request: Request): (response: Response) => void {
    if ('leaderId' in request) this.heard++;
    const last = request.type === 'requestVote' ? this.#durable.last : undefined;
    return (response) => {
      if (
        request.type === 'requestVote' &&
        last !== undefined &&
        'voteGranted' in response &&
        response.voteGranted
      )
        this.#votes(request, last);
      if (
        (request.type === 'appendEntries' || request.type === 'installSnapshot') &&
        'success' in response &&
        response.success
      )
        this.#acknowledges(request);
    };
  }

  answered(_from: NodeId, _requestId: number, { term }: Response): void {
    this.#heardTerm.now = Math.max(this.#heardTerm.now, term);
  }

  /** Called now and then while the node runs and is not paused. */
  look({ term, role, isOutdated, configuration }: ServiceStatus): void {
    const { now, before } = this.#heardTerm;
    this.#heardTerm.before = now;
    if (term < before) this.#fail('terms', `stays in term ${term} after a response of term ${before}`);
    const { writing, configuration: logged, hardState } = this.#durable;
    if (writing !== undefined) return;
    if (role !== 'follower' && (isOutdated || hardState.abstainThrough > 0))
      this.#fail('Election Safety', `has lost data, and is a ${role}`);
    if (configuration.index !== logged.index)
      this.#fail(
        'membership',
        `uses configuration ${configuration.index}, but the last one in its log is ${logged.index}`,
      );
  }

  #votes({ term, candidateId, lastLogIndex, lastLogTerm }: RequestVote, lastBefore: LogPosition): void {
    const votes = `votes for node${candidateId} in term ${term}`;
    if (!this.#hasVote(term, candidateId)) this.#fail('durability', `${votes} before that is on its disk`);
    const theirs = { index: lastLogIndex, term: lastLogTerm };
    const isOther = candidateId !== this.#node.id;
    if (isOther && isBehind(theirs, lastBefore) && isBehind(theirs, this.#durable.last))
      this.#fail('Leader Completeness', `${votes}, whose log is behind its own`);
    if (this.#cut !== undefined && isBehind(theirs, this.#cut))
      this.#fail('Leader Completeness', `${votes}, which lacks entry ${this.#cut.index} that it has cut`);
    this.#terms.voted(this.#node.id, term, candidateId);
  }

  #acknowledges(request: AppendEntries | InstallSnapshot): void {
    const { term } = request;
    const entry =
      request.type === 'installSnapshot'
        ? { index: request.lastIncludedIndex, term: request.lastIncludedTerm }
        : (request.entries.at(-1) ?? { index: request.prevLogIndex, term: request.prevLogTerm });
    if (this.#promise?.toTerm !== term || this.#promise.entry.index < entry.index)
      this.#promise = { toTerm: term, entry };
    if (!this.#keepsPromise())
      this.#fail(
        'durability',
        `acknowledges entry ${entry.index} of term ${entry.term}, which is not on its disk`,
      );
    this.#terms.acknowledged(this.#node.id, term, entry.index);
  }

  /** Only a later leader may take an acknowledged entry away. */
  #keepsPromise(): boolean {
    const promise = this.#promise;
    return (
      promise === undefined ||
      this.#durable.hardState.currentTerm > promise.toTerm ||
      this.#durable.has(promise.entry)
    );
  }

  #hasVote(term: number, candidate: NodeId | null): boolean {
    const { currentTerm, votedFor } = this.#durable.hardState;
    return currentTerm > term || (currentTerm === term && (candidate === null || votedFor === candidate));
  }
}
