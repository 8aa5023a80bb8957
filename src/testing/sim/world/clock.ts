import { requirePresent } from '../../../lib/assert.ts';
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
  /** A binary min-heap: the next event is at index 0. */
  readonly #eventHeap: ScheduledEvent[] = [];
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
    this.#pushEvent(event);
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
      const next = this.#eventHeap[0];
      if (next === undefined || next.atMs > untilMs) break;
      this.#removeFirstEvent();
      if (next.isCancelled) continue;
      this.#nowMs = next.atMs;
      next.callback();
      await flushMicrotasks();
    }
    if (!isDone() && this.#nowMs < untilMs) this.#nowMs = untilMs;
  }

  #pushEvent(event: ScheduledEvent): void {
    const heap = this.#eventHeap;
    let position = heap.length;
    heap.push(event);
    while (position > 0) {
      const parent = (position - 1) >> 1;
      const parentEvent = requirePresent(heap[parent], 'event');
      if (!isBefore(event, parentEvent)) break;
      heap[position] = parentEvent;
      position = parent;
    }
    heap[position] = event;
  }

  #removeFirstEvent(): void {
    const heap = this.#eventHeap;
    const last = heap.pop();
    if (last === undefined || heap.length === 0) return;
    let position = 0;
    for (;;) {
      let child = 2 * position + 1;
      const left = heap[child];
      if (left === undefined) break;
      const right = heap[child + 1];
      if (right !== undefined && isBefore(right, left)) child++;
      const childEvent = requirePresent(heap[child], 'event');
      if (!isBefore(childEvent, last)) break;
      heap[position] = childEvent;
      position = child;
    }
    heap[position] = last;
  }
}

function isBefore(a: ScheduledEvent, b: ScheduledEvent): boolean {
  return a.atMs !== b.atMs ? a.atMs < b.atMs : a.sequence < b.sequence;
}

/** A `nextTick` callback that is queued from a microtask runs only once the microtask queue is empty. */
function flushMicrotasks(): Promise<void> {
  return new Promise((resolve) => process.nextTick(resolve));
}
