import { isLinkBlocked, type LinkFaults, NO_LINK_FAULTS } from '../../lib/link-faults.ts';
import type { Clock } from '../ports.ts';
import type { Dial } from './wire.ts';

type TimerClock = Pick<Clock, 'nowMs' | 'after'>;

/**
 * Injects partitions and delays into a node's outgoing connections, for tests. Incoming connections are handled by
 * the peers that opened them.
 */
export class FaultyLinks {
  readonly #clock: TimerClock;
  readonly #directions = new Set<LinkDirection>();
  #faults = NO_LINK_FAULTS;

  constructor(clock: TimerClock) {
    this.#clock = clock;
  }

  set(faults: LinkFaults): void {
    this.#faults = faults;
    for (const direction of this.#directions) direction.deliverDue();
  }

  isBlocked(from: string, to: string): boolean {
    return isLinkBlocked(this.#faults, from, to);
  }

  /** Wraps `dial` so that its connections are subject to the faults. `getOwnUrl` returns this node's base URL. */
  wrapDial(dial: Dial, getOwnUrl: () => string): Dial {
    return (url, events) => {
      const outbound = this.#createDirection(() => this.isBlocked(getOwnUrl(), url));
      const inbound = this.#createDirection(() => this.isBlocked(url, getOwnUrl()));
      const stream = dial(url, {
        onData: (bytes) => inbound.send(bytes.length, () => events.onData(bytes)),
        onClose: () => {
          for (const direction of [outbound, inbound]) {
            this.#directions.delete(direction);
            direction.close();
          }
          events.onClose();
        },
      });
      return {
        write: (bytes) => outbound.send(bytes.length, () => stream.write(bytes)),
        get waitingBytes() {
          return outbound.waitingBytes + stream.waitingBytes;
        },
        get certifiedId() {
          return stream.certifiedId;
        },
        close: () => stream.close(),
      };
    };
  }

  #createDirection(isBlockedNow: () => boolean): LinkDirection {
    const direction = new LinkDirection(this.#clock, {
      isCut: isBlockedNow,
      delayMs: () => this.#faults.delayMs,
    });
    this.#directions.add(direction);
    return direction;
  }
}

interface Packet {
  readonly bytes: number;
  readonly arrivesMs: number;
  readonly deliver: () => void;
}

/** One direction of a connection. As with TCP, data is neither lost nor reordered while the connection lasts. */
class LinkDirection {
  waitingBytes = 0;
  readonly #clock: TimerClock;
  readonly #link: { isCut(): boolean; delayMs(): number };
  readonly #waiting: Packet[] = [];
  #stopTimer: () => void = () => {};

  constructor(clock: TimerClock, link: { isCut(): boolean; delayMs(): number }) {
    this.#clock = clock;
    this.#link = link;
  }

  send(bytes: number, deliver: () => void): void {
    const delayMs = this.#link.delayMs();
    if (this.#waiting.length === 0 && delayMs === 0 && !this.#link.isCut()) return deliver();
    this.#waiting.push({ bytes, deliver, arrivesMs: this.#clock.nowMs() + delayMs });
    this.waitingBytes += bytes;
    this.deliverDue();
  }

  /** Delivers the packets whose delay has passed, unless the link is blocked. */
  deliverDue(): void {
    this.#stopTimer();
    for (;;) {
      const [first] = this.#waiting;
      if (first === undefined || this.#link.isCut()) return;
      const remainingMs = first.arrivesMs - this.#clock.nowMs();
      if (remainingMs > 0) {
        this.#stopTimer = this.#clock.after(remainingMs, () => this.deliverDue());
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
