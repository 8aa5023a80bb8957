import { EMPTY_BYTES, encodeUtf8 } from '../../lib/bytes.ts';
import type { ExchangeResult } from '../../net/http/exchange.ts';
import { IDLE_TIMEOUT_MS } from '../../net/http/open-pool.ts';
import type { Clock } from '../../raft/ports.ts';
import { encodeStreamFrame, StreamFrameReader } from '../../raft/transport/stream-frames.ts';
import { createFrame, FRAME_KINDS } from '../../raft/transport/stream-wire.ts';
import type { Dial, Stream } from '../../raft/transport/wire.ts';

/** After so many of its usual answer times in silence, the connection may be dead, or busy with a large response. */
const STALL_ANSWER_TIMES = 2;
const STALL_MS_MAX = 100;

/** The usual answer time is the median of this many, so that a few slow commits do not raise it. */
const ANSWER_TIMES_KEPT = 15;

/** A dead connection leaves no more batches than this in doubt, and leaves most of `FORWARD_CONNECTIONS_MAX` to HTTP. */
const PENDING_BATCHES_MAX = 8;

/** A leader that has not answered a probe gets the next one this much later. A proxy may let no stream through. */
const PROBE_PAUSE_MS = 10_000;

interface CommandStreamOptions {
  readonly url: string;
  readonly clusterId: string;
  readonly dial: Dial;
  readonly clock: Clock;
  readonly probeTimeoutMs: number;
}

/**
 * Carries batches of commands to one leader, for less CPU time than `POST /raft/batch/forwarded`. It has a connection
 * of its own, so it delays no message of the protocol. A command that was sent cannot be repeated, so the connection
 * gets commands only while answers show that it works. An empty batch is the probe that shows it first.
 */
export class CommandStream {
  readonly #options: CommandStreamOptions;
  readonly #clusterId: Uint8Array;
  readonly #pending = new Map<number, (result: ExchangeResult) => void>();
  readonly #answerTimesMs: number[] = [];
  #stream: Stream | undefined;
  #lastRequestId = 0;
  #offeredAtMs = Number.NEGATIVE_INFINITY;
  #answeredAtMs = Number.NEGATIVE_INFINITY;
  #waitingSinceMs = 0;
  #nextProbeAtMs = Number.NEGATIVE_INFINITY;

  constructor(options: CommandStreamOptions) {
    this.#options = options;
    this.#clusterId = encodeUtf8(options.clusterId);
  }

  get isIdle(): boolean {
    return this.#pending.size === 0;
  }

  /** Returns undefined, and does not send `batch`, if it must go over HTTP. */
  trySend(batch: Uint8Array, timeoutMs: number): Promise<ExchangeResult> | undefined {
    const nowMs = this.#options.clock.nowMs();
    // Rare writes would never use what a probe has shown.
    const isFrequent = nowMs - this.#offeredAtMs < IDLE_TIMEOUT_MS;
    this.#offeredAtMs = nowMs;
    // The connection reports its end only later in this turn. A batch would be dropped, and yet count as sent.
    if (this.#stream?.isClosing === true) return undefined;
    const isStalled = !this.isIdle && nowMs - this.#waitingSinceMs > this.#computeStallMs();
    const hasRoom = !isStalled && this.#pending.size < PENDING_BATCHES_MAX;
    if (nowMs - this.#answeredAtMs < IDLE_TIMEOUT_MS) return hasRoom ? this.#send(batch, timeoutMs) : undefined;
    if (isFrequent && this.isIdle && nowMs >= this.#nextProbeAtMs) void this.#probe();
    return undefined;
  }

  close(): void {
    this.#answeredAtMs = Number.NEGATIVE_INFINITY;
    this.#stream?.close();
  }

  #computeStallMs(): number {
    const sortedMs = this.#answerTimesMs.toSorted((a, b) => a - b);
    const usualMs = sortedMs[Math.floor((sortedMs.length - 1) / 2)] ?? 0;
    return Math.min(STALL_ANSWER_TIMES * usualMs, STALL_MS_MAX);
  }

  #recordAnswerTime(answerMs: number): void {
    this.#answerTimesMs.push(answerMs);
    if (this.#answerTimesMs.length > ANSWER_TIMES_KEPT) this.#answerTimesMs.shift();
  }

  async #probe(): Promise<void> {
    const { clock, probeTimeoutMs } = this.#options;
    const { type } = await this.#send(EMPTY_BYTES, probeTimeoutMs);
    if (type === 'answered') return;
    this.#nextProbeAtMs = clock.nowMs() + PROBE_PAUSE_MS;
    // A late answer to an earlier batch may have put the connection back into use.
    if (this.isIdle) this.close();
  }

  #send(batch: Uint8Array, timeoutMs: number): Promise<ExchangeResult> {
    const { clock } = this.#options;
    const id = (this.#lastRequestId % 0xffff_ffff) + 1;
    this.#lastRequestId = id;
    const sentAtMs = clock.nowMs();
    if (this.isIdle) this.#waitingSinceMs = sentAtMs;
    return new Promise((resolve) => {
      const settle = (result: ExchangeResult): void => {
        cancelTimer();
        this.#pending.delete(id);
        if (result.type === 'answered') this.#recordAnswerTime(clock.nowMs() - sentAtMs);
        resolve(result);
      };
      const cancelTimer = clock.after(timeoutMs, () => {
        this.#answeredAtMs = Number.NEGATIVE_INFINITY;
        settle({ type: 'failed', sent: true, cause: 'time', reason: `the request timed out after ${timeoutMs} ms` });
      });
      this.#pending.set(id, settle);
      this.#stream ??= this.#connect();
      this.#stream.write(encodeStreamFrame(createFrame('commands', id, this.#clusterId, batch)));
    });
  }

  #connect(): Stream {
    const { dial, url, clock } = this.#options;
    // As over HTTP, each command of a batch may get a large response.
    const reader = new StreamFrameReader(Number.POSITIVE_INFINITY);
    return dial(url, {
      onData: (bytes) => {
        const isWellFormed = reader.push(bytes, ({ kind, requestId, data }) => {
          if (FRAME_KINDS[kind] !== 'outcomes') return false;
          this.#answeredAtMs = clock.nowMs();
          this.#waitingSinceMs = this.#answeredAtMs;
          this.#pending.get(requestId)?.({ type: 'answered', status: 200, headers: {}, body: data });
          return true;
        });
        if (!isWellFormed) this.close();
      },
      onClose: () => {
        this.#stream = undefined;
        this.#answeredAtMs = Number.NEGATIVE_INFINITY;
        for (const settle of this.#pending.values())
          settle({ type: 'failed', sent: true, cause: 'connection', reason: 'the connection was lost' });
      },
    });
  }
}
