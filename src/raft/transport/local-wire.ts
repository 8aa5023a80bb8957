import type { PeerAddress } from '../model/configuration.ts';
import type { Clock } from '../ports.ts';
import { LOST_REPLY, type Wire, type WireMessage, type WireMessageHandler, type WireReply } from './wire.ts';

/** Delivers one message by calling `arrive` later. A simulated network may delay, repeat or drop the call. */
export type DeliverMessage = (from: string, to: string, arrive: () => void) => void;

/** An in-process network, for embedding and simulations. A node's address is its URL, or its id if it has none. */
export class LocalNetwork {
  readonly #clock: Pick<Clock, 'after' | 'soon'>;
  readonly #deliver: DeliverMessage;
  readonly #receivers = new Map<string, WireMessageHandler>();

  /** By default, every message arrives promptly and in order. */
  constructor(
    clock: Pick<Clock, 'after' | 'soon'>,
    deliver: DeliverMessage = (_from, _to, arrive) => clock.soon(arrive),
  ) {
    this.#clock = clock;
    this.#deliver = deliver;
  }

  connect(address: string, receive: WireMessageHandler): void {
    this.#receivers.set(address, receive);
  }

  disconnect(address: string): void {
    this.#receivers.delete(address);
  }

  /** Creates the `Wire` (message sender) of the node at address `from`. */
  createWire(from: string, timeoutMs: number): Wire {
    return {
      send: (to, wireMessage, onReply) => this.#send(from, getLocalAddress(to), wireMessage, timeoutMs, onReply),
      // There are no connections to keep or close.
      retain: () => {},
      stop: async () => {},
    };
  }

  #send(
    from: string,
    to: string,
    wireMessage: WireMessage,
    timeoutMs: number,
    onReply: (reply: WireReply) => void,
  ): void {
    let isSettled = false;
    const settle = (reply: WireReply): void => {
      if (isSettled) return;
      isSettled = true;
      stopTimer();
      onReply(reply);
    };
    const stopTimer = this.#clock.after(timeoutMs, () => settle(LOST_REPLY));
    this.#deliver(from, to, () => {
      const receive = this.#receivers.get(to);
      if (receive === undefined) settle(LOST_REPLY);
      else receive(wireMessage, (reply) => this.#deliver(to, from, () => settle(reply)));
    });
  }
}

function getLocalAddress({ id, url }: PeerAddress): string {
  return url ?? id;
}
