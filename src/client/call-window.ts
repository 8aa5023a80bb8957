// Bounds what a client has in flight, so that a burst waits in the client instead of in the cluster
// (docs/internals/decisions/0033-overload.md).

import { COMMAND_WINDOW_BYTES_MAX, READ_WINDOW_BYTES_MAX } from '../lib/limits.ts';
import { type Linked, LinkedList } from '../lib/linked-list.ts';
import type { Deadline } from './deadline.ts';

/** A read counts as this large until answers show otherwise, and while they are slow. */
const UNKNOWN_RESPONSE_BYTES = READ_WINDOW_BYTES_MAX / 128;
const RESPONSE_BYTES_MIN = READ_WINDOW_BYTES_MAX / 8_192;

/** The expected size of a response is a moving average over about this many. */
const AVERAGED_RESPONSES = 32;

const SLOW_CALL_MS = 1_000;

/** A call with less time left than this multiple of the last call's duration would probably be wasted work. */
const LATE_FACTOR = 1.5;

/** A call's place in the window, which it keeps across its attempts. Only the window changes it. */
export class Slot implements Linked<Slot> {
  readonly deadline: Deadline;
  bytes: number;
  admittedAtMs: number | undefined;
  queue: LinkedList<Slot> | undefined;
  wake: (() => void) | undefined;
  older: Slot | undefined;
  newer: Slot | undefined;

  constructor(requestBytes: number, deadline: Deadline) {
    this.bytes = requestBytes;
    this.deadline = deadline;
  }
}

export class CallWindow {
  readonly #countsResponses: boolean;
  readonly #bytesMax: number;
  readonly #waiting = new LinkedList<Slot>();
  /** Without this queue, a lasting overload would admit every call just before it times out. */
  readonly #late = new LinkedList<Slot>();
  #bytesInFlight = 0;
  #responseBytes = UNKNOWN_RESPONSE_BYTES;
  #lastCallMs = 0;
  #answeredAtMs = Number.NEGATIVE_INFINITY;

  constructor(kind: 'commands' | 'reads') {
    this.#countsResponses = kind === 'reads';
    this.#bytesMax = kind === 'reads' ? READ_WINDOW_BYTES_MAX : COMMAND_WINDOW_BYTES_MAX;
  }

  /** Whether a batch of reads would probably exceed the size of one response. */
  get expectsLargeResponses(): boolean {
    return this.#responseBytes > 2 * UNKNOWN_RESPONSE_BYTES;
  }

  get answeredAtMs(): number {
    return this.#answeredAtMs;
  }

  /** Returns false if the call must `wait`. */
  tryEnter(slot: Slot): boolean {
    if (slot.admittedAtMs !== undefined) return true;
    // Earlier answers say little about a new burst.
    if (this.#bytesInFlight === 0) this.#responseBytes = Math.max(this.#responseBytes, UNKNOWN_RESPONSE_BYTES);
    return this.#waiting.oldest === undefined && this.#tryAdmit(slot);
  }

  /** Resolves with false if the call times out or is cancelled first. */
  async wait(slot: Slot): Promise<boolean> {
    moveTo(slot, this.#waiting);
    await slot.deadline.sleep(slot.deadline.getRemainingMs(), (wake) => (slot.wake = wake));
    return slot.admittedAtMs !== undefined;
  }

  recordAnswer({ admittedAtMs }: Slot, responseBytes: number): void {
    if (admittedAtMs === undefined) return;
    this.#answeredAtMs = performance.now();
    this.#lastCallMs = this.#answeredAtMs - admittedAtMs;
    const bytesMin = this.#lastCallMs > SLOW_CALL_MS ? UNKNOWN_RESPONSE_BYTES : RESPONSE_BYTES_MIN;
    const average = this.#responseBytes + (responseBytes - this.#responseBytes) / AVERAGED_RESPONSES;
    this.#responseBytes = Math.max(bytesMin, Math.floor(average));
  }

  /** Call it once when the call has ended, whether or not it was admitted. */
  leave(slot: Slot): void {
    moveTo(slot, undefined);
    if (slot.admittedAtMs !== undefined) this.#bytesInFlight -= slot.bytes;
    for (;;) {
      // After one slow answer, many calls look late. They get their place back when answers are fast again.
      const late = this.#late.oldest;
      const next = late !== undefined && !this.#isLate(late) ? late : (this.#waiting.oldest ?? late);
      if (next === undefined) return;
      const isLate = this.#isLate(next);
      if (isLate && next.queue === this.#waiting) moveTo(next, this.#late);
      else if ((isLate && this.#bytesInFlight > 0) || !this.#tryAdmit(next)) return;
    }
  }

  #isLate({ deadline }: Slot): boolean {
    return deadline.getRemainingMs() < LATE_FACTOR * this.#lastCallMs;
  }

  #tryAdmit(slot: Slot): boolean {
    const bytes = Math.max(slot.bytes, this.#countsResponses ? this.#responseBytes : 0);
    if (this.#bytesInFlight > 0 && this.#bytesInFlight + bytes > this.#bytesMax) return false;
    this.#bytesInFlight += bytes;
    slot.bytes = bytes;
    slot.admittedAtMs = performance.now();
    moveTo(slot, undefined);
    slot.wake?.();
    return true;
  }
}

function moveTo(slot: Slot, queue: LinkedList<Slot> | undefined): void {
  slot.queue?.remove(slot);
  slot.queue = queue;
  queue?.append(slot);
}

/**
 * Returns the server for an attempt, once the call has its place in the window. It looks for one before it waits too,
 * so that an outage gives a waiting call the same error as any other.
 */
export async function enterWindow(
  window: CallWindow,
  slot: Slot,
  findServer: (hasWaited: boolean) => Promise<string | undefined>,
) {
  const server = await findServer(false);
  if (server === undefined || window.tryEnter(slot)) return server;
  return (await window.wait(slot)) ? await findServer(true) : undefined;
}
