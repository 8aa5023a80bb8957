import { CallWindow, Slot } from '../client/call-window.ts';
import { ClientSession, CommandAttempts } from '../client/client-session.ts';
import type { CallOptions, QueryOptions } from '../client/client-types.ts';
import { createCancelledCallError, Deadline, retryUntilDone } from '../client/deadline.ts';
import type { CallTransport } from '../client/machine-client.ts';
import { type CommandOutcome, classifyCommandError, classifyReadError } from '../client/transport/response-outcome.ts';
import { linkSignals } from '../lib/abort.ts';
import { toBytes } from '../lib/bytes.ts';
import { RaftError, toRaftError } from '../lib/errors.ts';
import { CLIENT_TIMEOUT_MS, SESSION_ATTEMPT_TIMEOUT_MS } from '../lib/limits.ts';
import { readTimeoutMs } from '../lib/number-option.ts';
import { sleep } from '../lib/sys/sleep.ts';
import type { Server } from '../raft/server.ts';
import { type CommandResult, LOCAL, type QueryWatch, type RequestOptions } from '../raft/service.ts';
import { requireReady } from './routes/routes.ts';

const READY_POLL_MS = 50;

/** Sends calls to the node in this process, with the session and the retries of a client, but without HTTP. */
export class LocalCaller implements CallTransport {
  /** Returns the node's server, or why there is none. A node that replaces its data waits, and starts a new one. */
  readonly #getServer: () => Server | RaftError;
  readonly #window = new CallWindow('commands');
  #session: ClientSession | undefined;
  #pendingCount = 0;
  /** Set by `drain`; new calls are then refused. Aborted when the last pending call finishes, to wake `drain`. */
  #drainController: AbortController | undefined;
  #isClosed = false;
  /** Why the node stopped by itself. Null while it runs, and after a requested stop. */
  #stopReason: RaftError | null = null;

  constructor(getServer: () => Server | RaftError) {
    this.#getServer = getServer;
  }

  async command(command: Uint8Array | string, options: CallOptions = {}): Promise<CommandResult> {
    const body = toBytes(command);
    const deadline = this.#startCall(options);
    const slot = new Slot(body.length, deadline);
    const attempts = new CommandAttempts(SESSION_ATTEMPT_TIMEOUT_MS);
    const discardSession = (session: ClientSession) => {
      if (this.#session === session) this.#session = undefined;
    };
    const attempt = async () => {
      if (!this.#window.tryEnter(slot) && !(await this.#window.wait(slot))) return undefined;
      return attempts.recordOutcome(await this.#attemptCommand(body, attempts, deadline), discardSession);
    };
    try {
      const isQueued = () => slot.admittedAtMs === undefined && this.#hasLeader();
      const result = await retryUntilDone('command', deadline, attempt, isQueued);
      this.#window.recordAnswer(slot, 0);
      return result;
    } catch (error) {
      throw attempts.toCallerError(error);
    } finally {
      attempts.release();
      this.#window.leave(slot);
      this.#finishCall();
    }
  }

  async query(query: Uint8Array | string, options: QueryOptions = {}): Promise<Uint8Array> {
    const deadline = this.#startCall(options);
    try {
      return await this.#retryRead(deadline, (server, limits) =>
        options.consistency === 'stale'
          ? server.query(toBytes(query), 'stale', limits)
          : server[LOCAL].query(toBytes(query), limits),
      );
    } finally {
      this.#finishCall();
    }
  }

  /** Yields each new result of a query, until one of `signals` aborts or the node is asked to stop. */
  async *watch<Result>(
    query: Uint8Array,
    decode: (response: Uint8Array) => Result,
    signals: AbortSignal[],
    timeoutMs = CLIENT_TIMEOUT_MS,
  ): AsyncGenerator<Result, void> {
    if (this.#drainController !== undefined) throw createStoppedError(this.#stopReason);
    const stop = new AbortController();
    const unlink = linkSignals(stop, ...signals);
    const { signal } = stop;
    let watch: QueryWatch | undefined;
    let response: Uint8Array | undefined;
    const close = () => watch?.close();
    signal.addEventListener('abort', close);
    try {
      while (!signal.aborted) {
        if (watch === undefined) {
          const deadline = new Deadline(timeoutMs, signal);
          watch = await this.#retryRead(deadline, (server, limits) => server[LOCAL].watch(query, limits));
          continue;
        }
        const next = await watch.next(response).catch(ignoreStopping);
        // If the server has stopped to replace its data, the watch continues on the next one.
        if (next === undefined) watch = undefined;
        else {
          response = next;
          yield decode(next);
        }
      }
    } catch (error) {
      const isStopRequested = this.#drainController !== undefined && this.#stopReason === null;
      if (!signal.aborted && !isStopRequested) throw error;
    } finally {
      unlink();
      close();
    }
  }

  /** Repeats the check of `/readyz` until it passes. After the timeout, throws the last reason why it did not. */
  async waitUntilReady(getWaitReason: () => string | undefined, options: CallOptions = {}): Promise<void> {
    const deadline = new Deadline(readTimeoutMs('timeoutMs', options.timeoutMs) ?? CLIENT_TIMEOUT_MS, options.signal);
    for (;;) {
      if (this.#drainController !== undefined) throw createStoppedError(this.#stopReason);
      if (deadline.isCancelled) throw createCancelledCallError('read');
      const server = this.#findServer();
      const limits = toRequestOptions(deadline, deadline.getRemainingMs());
      // `stopping` would tell the caller to give up on a node that is only waiting.
      const error =
        server instanceof RaftError
          ? new RaftError('no-leader', server.message)
          : await requireReady(server, getWaitReason, limits).catch(toRaftError);
      if (error === undefined) return;
      if (deadline.getRemainingMs() <= READY_POLL_MS) throw addWaitReason(error, getWaitReason());
      await deadline.sleep(READY_POLL_MS);
    }
  }

  /** Refuses new calls, and waits a limited time for pending ones: stopping now would leave their outcome unknown. */
  async drain(): Promise<void> {
    this.#drainController ??= new AbortController();
    if (this.#pendingCount > 0) await sleep(CLIENT_TIMEOUT_MS, this.#drainController.signal);
  }

  /** Ends the retries of the remaining calls, because the node has stopped for good. */
  close(reason: RaftError | null): void {
    this.#isClosed = true;
    this.#stopReason = reason;
  }

  #startCall({ timeoutMs = CLIENT_TIMEOUT_MS, signal }: CallOptions): Deadline {
    if (this.#drainController !== undefined) throw createStoppedError(this.#stopReason);
    this.#pendingCount++;
    return new Deadline(timeoutMs, signal);
  }

  /** Returns an error if the call should wait for a server, and throws if none will come. */
  #findServer(): Server | RaftError {
    const server = this.#getServer();
    if (this.#isClosed || (server instanceof RaftError && this.#drainController !== undefined))
      throw createStoppedError(this.#stopReason);
    return server;
  }

  #finishCall(): void {
    if (--this.#pendingCount === 0) this.#drainController?.abort();
  }

  #retryRead<T>(deadline: Deadline, read: (server: Server, limits: RequestOptions) => Promise<T>): Promise<T> {
    return retryUntilDone<T>('read', deadline, async () => {
      const server = this.#findServer();
      if (server instanceof RaftError) return { type: 'again', error: server };
      try {
        return { type: 'done', value: await read(server, toRequestOptions(deadline, deadline.getRemainingMs())) };
      } catch (error) {
        return classifyReadError(toRaftError(error));
      }
    });
  }

  #hasLeader(): boolean {
    const server = this.#getServer();
    return !(server instanceof RaftError) && server.status().leaderId !== null;
  }

  async #attemptCommand(
    command: Uint8Array,
    attempts: CommandAttempts,
    deadline: Deadline,
  ): Promise<CommandOutcome<CommandResult>> {
    const server = this.#findServer();
    if (server instanceof RaftError) return { type: 'again', error: server };
    let session = attempts.session ?? this.#session;
    if (session === undefined) {
      try {
        // Use a read index: this node's applied index may lag, and a session opened at an old index may be expired.
        const index = await server[LOCAL].readIndex(toRequestOptions(deadline, deadline.getRemainingMs()));
        this.#session ??= new ClientSession(index);
        session = this.#session;
      } catch (error) {
        return classifyReadError(toRaftError(error));
      }
    }
    const place = (await attempts.reserveSequences(session, deadline, /* count */ 1)).getPlace();
    const options = { place, ...toRequestOptions(deadline, attempts.startAttempt(deadline)) };
    try {
      return { type: 'done', value: await server[LOCAL].command(command, options) };
    } catch (error) {
      const outcome = classifyCommandError('This node', toRaftError(error));
      if (outcome === undefined) throw error;
      return outcome;
    }
  }
}

/** The server reports a symptom, such as a missing leader. The join loop may know the cause. */
function addWaitReason(error: RaftError, reason: string | undefined): RaftError {
  if (reason === undefined) return error;
  return new RaftError(error.code, `This node is not ready: ${reason}.`, {
    suggestions: error.suggestions,
    cause: error,
  });
}

function ignoreStopping(error: unknown): undefined {
  if (toRaftError(error).code !== 'stopping') throw error;
}

function toRequestOptions({ signal }: Deadline, remainingMs: number) {
  const timeoutMs = Math.ceil(remainingMs);
  return signal === undefined ? { timeoutMs } : { timeoutMs, signal };
}

/** Includes the reason, because an unhandled rejection ends the process before the node can log it. */
function createStoppedError(reason: RaftError | null): RaftError {
  const message = 'This node has stopped. The call had no effect.';
  if (reason === null) return new RaftError('stopping', message);
  return new RaftError('stopping', `${message} ${reason.message}`, { suggestions: reason.suggestions, cause: reason });
}
