import { RaftError } from './errors.ts';
import { CALL_BATCH_RESPONSE_BYTES_MAX, PENDING_READS_MAX } from './limits.ts';
import { sleepOnClock } from './time.ts';

/** Who waits for a read. */
export interface Reader {
  /** Undefined for the node's own program, which may queue any number of reads. */
  readonly client?: string | undefined;
  readonly socket?: { readonly destroyed: boolean; readonly readableEnded: boolean } | undefined;
  readonly signal?: AbortSignal | undefined;
  /** When the caller gives up, on the node's clock. */
  readonly deadlineMs?: number | undefined;
  /** What the queries of the same batch have used so far. */
  readonly batch?: { bytes: number; computeMs: number } | undefined;
}

export interface QueueClock {
  nowMs(): number;
  after(delayMs: number, callback: () => void): () => void;
}

interface WaitingRead {
  readonly reader: Reader;
  /** Runs the read. Never fails. */
  start(): void | Promise<void>;
  reject(error: Error): void;
}

/** The waiting reads of one client, in two stacks, because `shift` copies a long array. */
interface Lane {
  incoming: WaitingRead[];
  outgoing: WaitingRead[];
  lastCostMs: number | undefined;
  dueAtMs: number;
}

/** A batch returns what it has after this long, so that its client sees progress. */
const BATCH_COMPUTE_MS_MAX = 200;
/** No read is free, or a stream of them could hold back the others forever. */
const READ_OVERHEAD_MS = 0.02;
const FIRST_COST_MS_MAX = 30;
const IDLE_LANES_MAX = 4_096;
/** A half-closed caller lets others go first for this many polls. The limit frees its connection under lasting load. */
const HALF_CLOSED_POLLS_MAX = 100;
const HALF_CLOSED_POLL_MS = 50;
/** A cautious estimate of how fast a node encodes and writes a response. */
const RESPONSE_BYTES_PER_MS = 200_000;

/** Not a `RaftError`, so the batch route tells the client to send the query alone. */
const BATCH_FULL = new Error('The batch is full.');

/**
 * Orders waiting reads by fair queuing. A client's next read is due when each other client has had as much time as its
 * last read cost, so a cheap read overtakes the expensive reads of any number of clients.
 */
export class FairQueue {
  readonly #clock: QueueClock;
  readonly #lanes = new Map<string | undefined, Lane>();
  /** The lanes that have reads, by `dueAtMs`. */
  readonly #dueLanes: Lane[] = [];
  readonly #halfClosed = new Set<WaitingRead>();
  /** The time that a client would have received if it had always been waiting. */
  #virtualMs = 0;
  #size = 0;

  constructor(clock: QueueClock) {
    this.#clock = clock;
  }

  /** The number of waiting reads, except those set aside as half-closed. */
  get size(): number {
    return this.#size;
  }

  /** Throws `too-many`. */
  add(read: WaitingRead): void {
    const { client } = read.reader;
    const lane = this.#lanes.get(client) ?? this.#openLane(client);
    if (client !== undefined && countReads(lane) >= PENDING_READS_MAX)
      throw new RaftError('too-many', 'This client has too many pending reads. This one was refused.');
    if (countReads(lane) === 0) this.#schedule(lane);
    lane.incoming.push(read);
    this.#size++;
  }

  /** Starts the read that is due, unless its caller has left or may have. */
  serveNext(): void {
    const lane = this.#dueLanes.shift();
    if (lane === undefined) return;
    if (lane.outgoing.length === 0) [lane.outgoing, lane.incoming] = [lane.incoming.reverse(), lane.outgoing];
    const read = lane.outgoing.pop();
    const hasMore = countReads(lane) > 0;
    this.#size--;
    if (read !== undefined && !this.#trySkip(read)) {
      if (read.reader.socket?.readableEnded !== true) void read.start();
      else if (this.#halfClosed.add(read).size === 1) void this.#serveHalfClosed();
    }
    if (hasMore) this.#schedule(lane);
  }

  /** Records the cost of a read, whether or not it has waited. */
  charge({ client, batch }: Reader, computeMs: number, bytes: number): void {
    if (batch !== undefined) {
      batch.bytes += bytes;
      batch.computeMs += computeMs;
    }
    const costMs = READ_OVERHEAD_MS + computeMs + estimateResponseMs(bytes);
    this.#virtualMs += costMs / (this.#dueLanes.length + 1);
    (this.#lanes.get(client) ?? this.#openLane(client)).lastCostMs = costMs;
  }

  #openLane(client: string | undefined): Lane {
    if (this.#lanes.size > this.#dueLanes.length + IDLE_LANES_MAX)
      for (const [id, lane] of this.#lanes) if (countReads(lane) === 0) this.#lanes.delete(id);
    const lane: Lane = { incoming: [], outgoing: [], lastCostMs: undefined, dueAtMs: 0 };
    this.#lanes.set(client, lane);
    return lane;
  }

  #schedule(lane: Lane): void {
    lane.dueAtMs = this.#virtualMs + (lane.lastCostMs ?? this.#guessFirstCostMs());
    this.#dueLanes.splice(this.#dueLanes.findLastIndex(({ dueAtMs }) => dueAtMs <= lane.dueAtMs) + 1, 0, lane);
  }

  /** One new client goes first. A crowd of them is probably a burst, and must not hold back known cheap clients. */
  #guessFirstCostMs(): number {
    return Math.min(this.#dueLanes.filter(({ lastCostMs }) => lastCostMs === undefined).length, FIRST_COST_MS_MAX);
  }

  #trySkip({ reader, reject }: WaitingRead): boolean {
    const error = reader.signal?.aborted === true ? createNotRunError() : findSkipReason(reader, this.#clock.nowMs());
    if (error !== undefined) reject(error);
    return error !== undefined;
  }

  /** A process that has exited looks like a caller that has only finished sending. Most of this work is for nobody. */
  async #serveHalfClosed(): Promise<void> {
    const clock = this.#clock;
    let pauseMs = 0;
    let polls = 0;
    for (const read of this.#halfClosed) {
      if (!this.#trySkip(read)) {
        await sleepOnClock(clock, pauseMs);
        while (this.#size > 0 && polls++ < HALF_CLOSED_POLLS_MAX) await sleepOnClock(clock, HALF_CLOSED_POLL_MS);
        const startedAtMs = clock.nowMs();
        if (!this.#trySkip(read)) await read.start();
        // Stay mostly idle: another client's request needs several turns of the event loop.
        pauseMs = Math.min(3 * (clock.nowMs() - startedAtMs), HALF_CLOSED_POLL_MS);
      }
      this.#halfClosed.delete(read);
    }
  }
}

function countReads({ incoming, outgoing }: Lane): number {
  return incoming.length + outgoing.length;
}

export function estimateResponseMs(bytes: number): number {
  return bytes / RESPONSE_BYTES_PER_MS;
}

/** Returns an error if the answer to a read would not be delivered. */
export function findSkipReason({ socket, deadlineMs, batch }: Reader, nowMs: number): Error | undefined {
  if (batch !== undefined && (batch.bytes > CALL_BATCH_RESPONSE_BYTES_MAX || batch.computeMs >= BATCH_COMPUTE_MS_MAX))
    return BATCH_FULL;
  if (socket?.destroyed === true) return createNotRunError();
  return deadlineMs !== undefined && nowMs >= deadlineMs ? createBusyError() : undefined;
}

export function createBusyError(): RaftError {
  return new RaftError('too-many', 'The cluster is busy: the read timed out while it waited for its turn.', {
    suggestions: ['Send fewer requests at a time, or use a longer timeout.'],
  });
}

export function createNotRunError(): RaftError {
  return new RaftError('stopping', 'The read was cancelled, or the node stopped, before it ran.');
}
