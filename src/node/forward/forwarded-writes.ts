import { createOutcomeUnknownError } from '../../client/protocol/command-headers.ts';
import { COMMAND_OVERHEAD_BYTES_MAX } from '../../client/protocol/forwarded-batch.ts';
import { requirePresent } from '../../lib/assert.ts';
import { RaftError, toRaftError } from '../../lib/errors.ts';
import {
  CALL_BATCH_CALLS_MAX,
  FORWARD_CONNECTIONS_MAX,
  FORWARD_RESPONSE_BYTES_MAX,
  SMALL_BODY_BYTES_MAX,
} from '../../lib/limits.ts';
import { sum } from '../../lib/math.ts';
import type { Clock } from '../../raft/ports.ts';
import type { ClientCommand, CommandResult } from '../../raft/service.ts';
import { Waiters, type WaitLimits } from '../../raft/waiting.ts';

/** After a proxy has refused a batch, the leader behind it gets none for this long. */
const REFUSAL_PAUSE_MS = 10_000;

/** Commands and responses that may be larger together go over HTTP, where nothing has to wait behind them. */
const STREAMED_BYTES_MAX = SMALL_BODY_BYTES_MAX / 2;

type Outcomes = (CommandResult | RaftError)[];

/** How commands reach one leader. The errors are those of `HttpForwarder.commands`. */
export interface WriteLink {
  /** Sends a command on the routes for clients. */
  sendAlone(command: ClientCommand, limits: WaitLimits): Promise<CommandResult>;
  sendBatch(commands: readonly ClientCommand[], timeoutMs?: number): Promise<Outcomes>;
  /** Returns undefined, with nothing sent, if the commands must go over HTTP. */
  trySendOnStream(commands: readonly ClientCommand[], timeoutMs: number): Promise<Outcomes> | undefined;
}

interface Write {
  id: number;
  readonly command: ClientCommand;
  /** An estimate. Only the key-value store can make one. */
  readonly responseBytes: number | undefined;
  readonly deadlineMs: number;
  readonly signal: AbortSignal | undefined;
}

/**
 * A follower's commands for one leader. Those that arrive in one turn of the event loop, or while all connections are
 * busy, share a request, whatever their callers and sessions. They wait for no timer. Their order holds only within
 * one request, because requests can overtake each other.
 */
export class ForwardedWrites {
  readonly #link: WriteLink;
  readonly #clock: Clock;
  readonly #results: Waiters<CommandResult>;
  readonly #unsent = new Set<Write>();
  #requestsInFlight = 0;
  #responseBytesInFlight = 0;
  #isFlushScheduled = false;
  #batchSupport: 'unknown' | 'probing' | 'confirmed' = 'unknown';
  #refusedUntilMs = Number.NEGATIVE_INFINITY;

  constructor(link: WriteLink, clock: Clock) {
    this.#link = link;
    this.#clock = clock;
    this.#results = new Waiters(clock);
  }

  send(command: ClientCommand, limits: WaitLimits, responseBytes: number | undefined): Promise<CommandResult> {
    const nowMs = this.#clock.nowMs();
    if (nowMs < this.#refusedUntilMs || limits.signal?.aborted === true) return this.#link.sendAlone(command, limits);
    const write: Write = { id: 0, command, responseBytes, deadlineMs: nowMs + limits.timeoutMs, signal: limits.signal };
    const giveUp = (timeoutPhrase: string) =>
      this.#unsent.delete(write)
        ? new RaftError('unreachable', `The command was not forwarded ${timeoutPhrase}: the leader does not answer.`)
        : createOutcomeUnknownError(`The leader did not answer ${timeoutPhrase}.`);
    return this.#results.wait(limits, giveUp, (id) => {
      write.id = id;
      this.#unsent.add(write);
      this.#scheduleFlush();
    });
  }

  rejectUnsent(error: RaftError): void {
    for (const { id } of this.#unsent) this.#results.reject(id, error);
    this.#unsent.clear();
  }

  #scheduleFlush(): void {
    if (this.#isFlushScheduled || this.#unsent.size === 0) return;
    this.#isFlushScheduled = true;
    this.#clock.soon(() => {
      this.#isFlushScheduled = false;
      this.#flush();
    });
  }

  #flush(): void {
    if (this.#batchSupport === 'unknown' && this.#unsent.size > 1) void this.#probe();
    if (this.#batchSupport === 'probing') return;
    while (this.#unsent.size > 0 && this.#hasRoom) void this.#sendNext();
  }

  get #hasRoom(): boolean {
    return this.#requestsInFlight < FORWARD_CONNECTIONS_MAX && this.#responseBytesInFlight < FORWARD_RESPONSE_BYTES_MAX;
  }

  /** Tries an empty batch first. A proxy's refusal of a real one would leave its commands in doubt. */
  async #probe(): Promise<void> {
    this.#batchSupport = 'probing';
    const outcomes = await this.#link.sendBatch([]).catch(toRaftError);
    if (outcomes instanceof RaftError && outcomes.code === 'unreachable') {
      // Each write would only wait for the same failure to connect.
      this.#batchSupport = 'unknown';
      return this.rejectUnsent(outcomes);
    }
    if (!Array.isArray(outcomes)) return this.#fallBack();
    this.#batchSupport = 'confirmed';
    this.#flush();
  }

  /** Sends the waiting writes alone, and all that follow. */
  #fallBack(): void {
    this.#batchSupport = 'unknown';
    this.#refusedUntilMs = this.#clock.nowMs() + REFUSAL_PAUSE_MS;
    for (const write of this.#unsent) if (this.#results.has(write.id)) void this.#sendAlone(write);
    this.#unsent.clear();
  }

  async #sendNext(): Promise<void> {
    const writes: Write[] = [];
    let bytes = 0;
    for (const write of this.#unsent) {
      bytes += COMMAND_OVERHEAD_BYTES_MAX + write.command.command.length;
      if (writes.length === CALL_BATCH_CALLS_MAX || (writes.length > 0 && bytes > SMALL_BODY_BYTES_MAX)) break;
      this.#unsent.delete(write);
      writes.push(write);
      this.#responseBytesInFlight += write.responseBytes ?? 0;
      if (!this.#hasRoom) break;
    }
    this.#requestsInFlight++;
    await this.#sendTogether(writes);
    this.#requestsInFlight--;
    for (const { responseBytes = 0 } of writes) this.#responseBytesInFlight -= responseBytes;
    this.#scheduleFlush();
  }

  #sendAlone({ id, command, deadlineMs, signal }: Write): Promise<void> {
    return this.#link.sendAlone(command, { timeoutMs: this.#getTimeLeftMs(deadlineMs), signal }).then(
      (result) => this.#results.resolve(id, result),
      (error: unknown) => this.#results.reject(id, toRaftError(error)),
    );
  }

  async #sendTogether(writes: readonly Write[]): Promise<void> {
    const commands = writes.map(({ command }) => command);
    const timeoutMs = this.#getTimeLeftMs(Math.max(...writes.map(({ deadlineMs }) => deadlineMs)));
    const bytes = sum(writes.map(({ command, responseBytes = Infinity }) => command.command.length + responseBytes));
    const streamed = bytes <= STREAMED_BYTES_MAX ? this.#link.trySendOnStream(commands, timeoutMs) : undefined;
    const [first] = writes;
    if (streamed === undefined && first !== undefined && writes.length === 1) return await this.#sendAlone(first);
    const outcomes = await (streamed ?? this.#link.sendBatch(commands, timeoutMs)).catch((error: unknown) => {
      // Something else may answer at the leader's address now.
      if (this.#batchSupport === 'confirmed') this.#batchSupport = 'unknown';
      return writes.map(() => toRaftError(error));
    });
    for (const [position, { id }] of writes.entries()) {
      const outcome = requirePresent(outcomes[position], 'an outcome for each command');
      if (outcome instanceof RaftError) this.#results.reject(id, outcome);
      else this.#results.resolve(id, outcome);
    }
  }

  #getTimeLeftMs(deadlineMs: number): number {
    return Math.max(1, Math.floor(deadlineMs - this.#clock.nowMs()));
  }
}
