import { MinHeap } from '../../../lib/min-heap.ts';
import { sleepOnClock } from '../../../lib/time.ts';
import type { Clock } from '../../../raft/ports.ts';

interface ScheduledEvent {
  readonly atMs: number;
  /** Breaks ties: the event that was scheduled first runs first. */
  readonly sequence: number;
  readonly callback: () => void;
  isCancelled: boolean;
}

/** A simulated clock. Time advances only in `run`, which jumps from one scheduled event to the next. */
export class SimClock implements Clock {
  readonly #events = new MinHeap(isBefore);
  #nowMs = 0;
  #nextSequence = 0;

  nowMs(): number {
    return this.#nowMs;
  }

  wallMs(): number {
    return Math.floor(this.#nowMs);
  }

  after(delayMs: number, callback: () => void): () => void {
    const event: ScheduledEvent = {
      atMs: this.#nowMs + delayMs,
      sequence: this.#nextSequence++,
      callback,
      isCancelled: false,
    };
    this.#events.push(event);
    return () => {
      event.isCancelled = true;
    };
  }

  sleep(ms: number): Promise<void> {
    return sleepOnClock(this, ms);
  }

  soon(callback: () => void): void {
    this.after(0, callback);
  }

  /**
   * Runs events until `untilMs`, or until `isDone` returns true. After each event it lets all pending promise
   * callbacks run, so the order of events determines the order of everything else.
   */
  async run(untilMs: number, isDone: () => boolean = () => false): Promise<void> {
    // Let pending promise callbacks schedule their events first. Some are pending if the simulated disk has no latency.
    await new Promise((resolve) => setImmediate(resolve));
    while (!isDone()) {
      const next = this.#events.first;
      if (next === undefined || next.atMs > untilMs) break;
      this.#events.removeFirst();
      if (next.isCancelled) continue;
      this.#nowMs = next.atMs;
      next.callback();
      await flushMicrotasks();
    }
    if (!isDone() && this.#nowMs < untilMs) this.#nowMs = untilMs;
  }
}

function isBefore(a: ScheduledEvent, b: ScheduledEvent): boolean {
  return a.atMs !== b.atMs ? a.atMs < b.atMs : a.sequence < b.sequence;
}

/** A `nextTick` callback that is queued from a microtask runs only once the microtask queue is empty. */
function flushMicrotasks(): Promise<void> {
  return new Promise((resolve) => process.nextTick(resolve));
}
