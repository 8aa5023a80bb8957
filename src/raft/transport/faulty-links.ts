import { isLinkBlocked, type LinkFaults, NO_LINK_FAULTS } from '../../lib/link-faults.ts';
import type { Clock } from '../ports.ts';
import type { Dial } from './stream.ts';

type Time = Pick<Clock, 'nowMs' | 'after'>;

/**
 * Adds the faults of a test to the connections that a node makes. Those that it accepts belong to its peers, which do the
 * same.
 */
export class FaultyLinks {
  readonly #clock: Time;
  readonly #directions = new Set<Direction>();
  #faults = NO_LINK_FAULTS;

  constructor(clock: Time) {
    this.#clock = clock;
  }

  set(faults: LinkFaults): void {
    this.#faults = faults;
    for (const direction of this.#directions) direction.move();
  }

  isCut(from: string, to: string): boolean {
    return isLinkBlocked(this.#faults, from, to);
  }

  /** Connects like `dial`. `own` returns the base URL of this node. */
  dial(dial: Dial, own: () => string): Dial {
    return (url, events) => {
      const there = this.#direction(() => this.isCut(own(), url));
      const back = this.#direction(() => this.isCut(url, own()));
      const stream = dial(url, {
        data: (bytes) => back.pass(bytes.length, () => events.data(bytes)),
        closed: () => {
          for (const direction of [there, back]) {
            this.#directions.delete(direction);
            direction.close();
          }
          events.closed();
        },
      });
      return {
        write: (bytes) => there.pass(bytes.length, () => stream.write(bytes)),
        get waitingBytes() {
          return there.waitingBytes + stream.waitingBytes;
        },
        get certifiedId() {
          return stream.certifiedId;
        },
        close: () => stream.close(),
      };
    };
  }

  #direction(isCutNow: () => boolean): Direction {
    const direction = new Direction(this.#clock, { isCut: isCutNow, delayMs: () => this.#faults.delayMs });
    this.#directions.add(direction);
    return direction;
  }
}

interface Packet {
  readonly bytes: number;
  readonly arrivesMs: number;
  readonly deliver: () => void;
}

/** One direction of a connection. As with TCP, nothing gets lost while the connection lasts, and the order stays. */
class Direction {
  waitingBytes = 0;
  readonly #clock: Time;
  readonly #link: { isCut(): boolean; delayMs(): number };
  readonly #waiting: Packet[] = [];
  #stopTimer: () => void = () => {};

  constructor(clock: Time, link: { isCut(): boolean; delayMs(): number }) {
    this.#clock = clock;
    this.#link = link;
  }

  pass(bytes: number, deliver: () => void): void {
    const delayMs = this.#link.delayMs();
    if (this.#waiting.length === 0 && delayMs === 0 && !this.#link.isCut()) return deliver();
    this.#waiting.push({ bytes, deliver, arrivesMs: this.#clock.nowMs() + delayMs });
    this.waitingBytes += bytes;
    this.move();
  }

  /** Delivers what is due. */
  move(): void {
    this.#stopTimer();
    for (;;) {
      const [first] = this.#waiting;
      if (first === undefined || this.#link.isCut()) return;
      const leftMs = first.arrivesMs - this.#clock.nowMs();
      if (leftMs > 0) {
        this.#stopTimer = this.#clock.after(leftMs, () => this.move());
        return;
      }
      this.#waiting.shift();
      this.waitingBytes -= first.bytes;
      first.deliver();
    }
  }

  close(): void {
    this.#stopTimer();
    this.#waiting.length = 0;
  }
}
