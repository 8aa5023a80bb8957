import { PEER_TIMEOUT_MS } from '../../lib/limits.ts';
import type { PeerAddress } from '../model/configuration.ts';
import type { Clock } from '../ports.ts';
import type { Parcel, Reply, Wire } from './wire.ts';

const LOST: Reply = { type: 'lost', hello: undefined };

/**
 * Delivers a message in one direction by calling `arrive` asynchronously. A simulated network may delay, repeat or drop
 * the call.
 */
export type Carry = (from: string, to: string, arrive: () => void) => void;

type Receive = (parcel: Parcel, reply: (reply: Reply) => void) => void;

/**
 * A network within this process, for embedding and simulations. A node's address is its URL, or its id if it has none.
 */
export class LocalNetwork {
  readonly #clock: Pick<Clock, 'after' | 'soon'>;
  readonly #carry: Carry;
  readonly #nodes = new Map<string, Receive>();

  /** Without `carry`, every message arrives soon and in order. */
  constructor(
    clock: Pick<Clock, 'after' | 'soon'>,
    carry: Carry = (_from, _to, arrive) => clock.soon(arrive),
  ) {
    this.#clock = clock;
    this.#carry = carry;
  }

  /** Delivers parcels for this address to `receive`, until `disconnect`. */
  connect(address: string, receive: Receive): void {
    this.#nodes.set(address, receive);
  }

  disconnect(address: string): void {
    this.#nodes.delete(address);
  }

  /** The wire for the node at an address. */
  wire(from: string): Wire {
    return {
      send: (to, parcel, answered) => this.#send(from, addressOf(to), parcel, answered),
      retain: () => {},
      stop: async () => {},
    };
  }

  #send(from: string, to: string, parcel: Parcel, answered: (reply: Reply) => void): void {
    let isOver = false;
    const end = (reply: Reply): void => {
      if (isOver) return;
      isOver = true;
      stopTimer();
      answered(reply);
    };
    const stopTimer = this.#clock.after(PEER_TIMEOUT_MS, () => end(LOST));
    this.#carry(from, to, () => {
      const receive = this.#nodes.get(to);
      if (receive === undefined) end(LOST);
      else receive(parcel, (reply) => this.#carry(to, from, () => end(reply)));
    });
  }
}

function addressOf({ id, url }: PeerAddress): string {
  return url ?? id;
}
