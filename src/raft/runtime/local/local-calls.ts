import { RaftError, toRaftError } from '../../../lib/errors.ts';
import { PENDING_READS_MAX } from '../../../lib/limits.ts';
import { suggest } from '../../../lib/text/suggestion.ts';
import type { CoreState } from '../../core/state.ts';
import type { SessionMachine } from '../../machine/session-machine.ts';
import type { LogIndex } from '../../model/brands.ts';
import type { Clock } from '../../ports.ts';
import type { CommandOptions, CommandResult, LocalService, QueryWatch, RequestOptions } from '../../service.ts';
import type { Applier } from '../applier.ts';
import type { ClientRequests } from '../client-requests.ts';
import { createRejectionError } from '../rejection-errors.ts';
import { toWaitLimits, Waiters, type WaitLimits } from '../waiting.ts';
import { LiveQueries } from './live-queries.ts';

export interface LocalCallsDeps {
  readonly core: CoreState;
  readonly clock: Clock;
  readonly machine: Pick<SessionMachine, 'query'>;
  readonly applier: Pick<Applier, 'lastApplied' | 'waitUntilApplied'>;
  readonly requests: Pick<ClientRequests, 'submitCommand' | 'readIndex' | 'readLinearizable' | 'runQuery'>;
}

/** Serves the program that embeds this node. A follower answers its queries itself (dissertation 6.4). */
export class LocalCalls implements LocalService {
  readonly #deps: LocalCallsDeps;
  readonly #liveQueries: LiveQueries;
  readonly #reads: Waiters<LogIndex>;
  /** The reads that will share the next request for a read index. */
  readonly #queuedReadIds: number[] = [];

  constructor(deps: LocalCallsDeps) {
    this.#deps = deps;
    this.#reads = new Waiters(deps.clock);
    this.#liveQueries = new LiveQueries({ ...deps, catchUp: (options) => this.#catchUp(options) });
  }

  command(command: Uint8Array, options: CommandOptions): Promise<CommandResult> {
    return this.#deps.requests.submitCommand(command, { isBatched: true, ...options });
  }

  query(query: Uint8Array, options: RequestOptions): Promise<Uint8Array> {
    const { core, requests } = this.#deps;
    return core.role === 'leader' ? requests.readLinearizable(query, options) : this.#queryAsFollower(query, options);
  }

  readIndex(options: RequestOptions): Promise<LogIndex> {
    return this.#joinReadIndex(this.#startDeadline(options)());
  }

  watch(query: Uint8Array, options: RequestOptions): Promise<QueryWatch> {
    return this.#liveQueries.open(query, options);
  }

  onBatchApplied(): void {
    this.#liveQueries.refresh();
  }

  stop(): void {
    const error = new RaftError('stopping', 'The node stopped before the query was answered.');
    this.#reads.stop(error);
    this.#liveQueries.stop(error);
  }

  async #queryAsFollower(query: Uint8Array, options: RequestOptions): Promise<Uint8Array> {
    const { core, applier, requests } = this.#deps;
    const getLimits = this.#startDeadline(options);
    const readIndex = await this.#joinReadIndex(getLimits());
    const { timeoutMs, signal } = getLimits();
    const catchUpMs = Math.min(Math.ceil(timeoutMs / 2), core.options.electionTimeoutMsMin);
    try {
      await applier.waitUntilApplied(readIndex, { timeoutMs: catchUpMs, signal });
    } catch (error) {
      // This node is far behind, so try the leader. Its error would mislead: it may run code that lacks the query.
      return await requests
        .readLinearizable(query, { ...options, timeoutMs: getLimits().timeoutMs })
        .catch(() => Promise.reject(error));
    }
    return await requests.runQuery(query, { signal });
  }

  async #catchUp(options: RequestOptions): Promise<void> {
    const getLimits = this.#startDeadline(options);
    await this.#deps.applier.waitUntilApplied(await this.#joinReadIndex(getLimits()), getLimits());
  }

  /** Returns a function that gives each step of a call the time that is left. */
  #startDeadline(options: RequestOptions): () => WaitLimits {
    const { clock, core } = this.#deps;
    const deadlineMs = clock.nowMs() + toWaitLimits(options, core.options).timeoutMs;
    const { signal } = options;
    return () => ({ timeoutMs: Math.max(1, Math.ceil(deadlineMs - clock.nowMs())), signal });
  }

  #joinReadIndex(limits: WaitLimits): Promise<LogIndex> {
    if (this.#reads.size >= PENDING_READS_MAX) return Promise.reject(createRejectionError('too-many'));
    return this.#reads.wait(limits, createReadTimeoutError, (readId) => {
      if (this.#queuedReadIds.push(readId) === 1) this.#deps.clock.soon(() => void this.#fetchReadIndex());
    });
  }

  async #fetchReadIndex(): Promise<void> {
    // A later read must not share this request, whose index may predate a write that the read has to reflect.
    const readIds = this.#queuedReadIds.splice(0);
    if (this.#reads.size === 0) return;
    try {
      const index = await this.#deps.requests.readIndex({});
      for (const readId of readIds) this.#reads.resolve(readId, index);
    } catch (error) {
      for (const readId of readIds) this.#reads.reject(readId, toRaftError(error));
    }
  }
}

function createReadTimeoutError(timeoutPhrase: string): RaftError {
  return new RaftError('no-leader', `No leader confirmed the read ${timeoutPhrase}.`, {
    suggestions: [suggest('status')],
  });
}
