import { onAbort } from '../../lib/abort.ts';
import { RaftError, toRaftError } from '../../lib/errors.ts';
import { createBusyError, FairQueue, type Reader } from '../../lib/fair-queue.ts';
import { CALL_BATCH_CALLS_MAX, CALL_BATCH_RESPONSE_BYTES_MAX, FORWARD_CONNECTIONS_MAX } from '../../lib/limits.ts';
import type { TurnQueue } from '../../lib/turn-queue.ts';
import { type CoreState, hasRecentLeaderContact } from '../core/state.ts';
import type { NodeId } from '../model/brands.ts';
import type { Clock, Connection } from '../ports.ts';

interface ForwardedReadsDeps {
  readonly core: CoreState;
  readonly clock: Clock;
  readonly connection: Pick<Connection, 'forward'>;
  readonly queries: TurnQueue;
}

/** A full batch of such answers fits into its response. */
const SMALL_ANSWER_BYTES_MAX = CALL_BATCH_RESPONSE_BYTES_MAX / CALL_BATCH_CALLS_MAX;

/** A follower's backlog of reads for the leader. Clients take turns for the connections. */
export class ForwardedReads {
  readonly #deps: ForwardedReadsDeps;
  readonly #waiting: FairQueue;
  /** For each batch, resolves when its next query may start: with true, if it need not hold back the one after it. */
  readonly #batchGates = new WeakMap<object, Promise<boolean>>();
  #inFlightCount = 0;
  #answerCount = 0;

  constructor(deps: ForwardedReadsDeps) {
    this.#deps = deps;
    this.#waiting = new FairQueue(deps.clock);
  }

  /** `signal` must abort after `timeoutMs` at the latest. Errors: `too-many`, those of `Forwarder.query`. */
  async send(
    leader: NodeId,
    query: Uint8Array,
    caller: Reader,
    timeoutMs: number,
    signal: AbortSignal,
  ): Promise<Uint8Array> {
    const { clock, core, connection } = this.#deps;
    const deadlineMs = Math.min(caller.deadlineMs ?? Infinity, clock.nowMs() + timeoutMs);
    const reader = { ...caller, deadlineMs, signal };
    const earlierAnswerCount = this.#answerCount;
    const forward = () =>
      connection.forward.query(leader, query, signal, {
        client: reader.client ?? 'local',
        timeoutMs: deadlineMs - clock.nowMs(),
      });
    try {
      return await this.#paceBatch(reader, () => this.#enqueue(reader, forward));
    } catch (error) {
      const isTimedOut = (signal.aborted && caller.signal?.aborted !== true) || clock.nowMs() >= deadlineMs;
      if (!isTimedOut || !['unreachable', 'too-many', 'stopping'].includes(toRaftError(error).code)) throw error;
      const isLeaderServing = this.#answerCount > earlierAnswerCount || toRaftError(error).code === 'too-many';
      if (isLeaderServing && hasRecentLeaderContact(core)) throw createBusyError();
      throw toRaftError(error).code === 'unreachable' ? error : createUnsentError();
    }
  }

  /** Sends the queries of a batch one by one until an answer is small, because large ones may not fit. */
  #paceBatch({ batch }: Reader, send: () => Promise<Uint8Array>): Promise<Uint8Array> {
    if (batch === undefined) return send();
    const gate = this.#batchGates.get(batch) ?? Promise.resolve(false);
    const answer = gate.then(send);
    const isSmall = answer.then(
      ({ length }) => length <= SMALL_ANSWER_BYTES_MAX,
      () => false,
    );
    this.#batchGates.set(
      batch,
      gate.then((isOpen) => isOpen || isSmall),
    );
    return answer;
  }

  #enqueue(reader: Reader, forward: () => Promise<Uint8Array>): Promise<Uint8Array> {
    return new Promise((resolve, reject) => {
      if (reader.signal?.aborted === true) return reject(createUnsentError());
      const isFull = this.#inFlightCount >= FORWARD_CONNECTIONS_MAX;
      const unsubscribe = onAbort(isFull ? reader.signal : undefined, () => reject(createUnsentError()));
      this.#waiting.add({
        reader,
        start: () => {
          unsubscribe();
          return this.#run(reader, forward).then(resolve, reject);
        },
        reject: (error) => {
          unsubscribe();
          reject(error);
        },
      });
      this.#fillConnections();
    });
  }

  async #run(reader: Reader, forward: () => Promise<Uint8Array>): Promise<Uint8Array> {
    this.#inFlightCount++;
    try {
      const answer = await forward();
      this.#answerCount++;
      this.#waiting.charge(reader, /* computeMs */ 0, answer.length);
      if (answer.length <= SMALL_ANSWER_BYTES_MAX) return answer;
      // Many large answers can arrive in one turn of the event loop, and passing them on takes time too.
      return await this.#deps.queries.run(
        () => answer,
        { client: reader.client },
        ({ length }) => length,
      );
    } finally {
      this.#inFlightCount--;
      this.#fillConnections();
    }
  }

  #fillConnections(): void {
    while (this.#waiting.size > 0 && this.#inFlightCount < FORWARD_CONNECTIONS_MAX) this.#waiting.serveNext();
  }
}

function createUnsentError(): RaftError {
  return new RaftError('unreachable', 'The read was not forwarded: the leader has not answered earlier ones.');
}
