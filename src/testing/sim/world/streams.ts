import type { Clock } from '../../../raft/ports.ts';
import type { Accept, Dial, Stream, StreamEvents } from '../../../raft/transport/stream.ts';

/** Sends a packet from one address to another. Calls `arrive` later, or never if the packet is lost. */
export type SendPacket = (from: string, to: string, bytes: number, arrive: () => void) => void;

/** One direction of a connection. */
interface Direction {
  readonly to: string;
  readonly waiting: Uint8Array[];
  /** How many packets have arrived. */
  arrived: number;
  /** How many may arrive, in their order. */
  due: number;
  /** Of the receiver; undefined before it has accepted the connection. */
  events: StreamEvents | undefined;
}

interface Connection {
  readonly there: Direction;
  readonly back: Direction;
  /** `broken`: one of the nodes has died. The other one learns it from its next packet, unless that is lost. */
  state: 'open' | 'broken' | 'closed';
}

/**
 * Connections between simulated nodes, as TCP gives them: bytes arrive late and in pieces, but in order, or not at all.
 * After a loss, bytes wait for the next packet, as they wait for a repetition in a real network.
 */
export class SimStreams {
  readonly #clock: Pick<Clock, 'soon'>;
  readonly #carry: SendPacket;
  readonly #listeners = new Map<string, (accept: Accept) => void>();
  readonly #connections = new Set<Connection>();
  /** Whether a firewall rejects new connections to an address. */
  readonly #refuses: (address: string) => boolean;

  constructor(clock: Pick<Clock, 'soon'>, carry: SendPacket, refuses = (_address: string) => false) {
    this.#refuses = refuses;
    this.#clock = clock;
    this.#carry = carry;
  }

  /** Calls `accept` for each connection to this address, until `disconnect`. */
  listen(address: string, accept: (accept: Accept) => void): void {
    this.#listeners.set(address, accept);
  }

  /** The node at this address has died. */
  disconnect(address: string): void {
    this.#listeners.delete(address);
    for (const connection of this.#connections) {
      const { there, back } = connection;
      if (there.to === address || back.to === address) connection.state = 'broken';
    }
  }

  /** Makes connections from an address. */
  dial(from: string): Dial {
    return (to, events) => {
      const there: Direction = { to, waiting: [], arrived: 0, due: 0, events: undefined };
      const back: Direction = { to: from, waiting: [], arrived: 0, due: 0, events };
      const connection: Connection = { there, back, state: 'open' };
      this.#connections.add(connection);
      this.#carry(from, to, 0, () => this.#accept(connection));
      return this.#stream(connection, there);
    };
  }

  #accept(connection: Connection): void {
    const listener = this.#listeners.get(connection.there.to);
    if (listener === undefined || this.#refuses(connection.there.to) || connection.state !== 'open') {
      this.#close(connection);
      return;
    }
    listener((events) => {
      connection.there.events = events;
      return this.#stream(connection, connection.back);
    });
    this.#deliver(connection, connection.there, connection.there.due);
  }

  #stream(connection: Connection, direction: Direction): Stream {
    const from = direction === connection.there ? connection.back.to : connection.there.to;
    let sent = 0;
    return {
      waitingBytes: 0,
      certifiedId: undefined,
      write: (bytes) => {
        if (connection.state === 'closed') return;
        direction.waiting.push(bytes);
        const number = ++sent;
        this.#carry(from, direction.to, bytes.length, () => this.#deliver(connection, direction, number));
      },
      close: () => this.#close(connection),
    };
  }

  /** Delivers the packets up to a number, in order. */
  #deliver(connection: Connection, direction: Direction, number: number): void {
    if (connection.state === 'broken') this.#close(connection);
    const { events, waiting } = direction;
    direction.due = Math.max(direction.due, number);
    // The listener takes them when it has accepted the connection.
    if (events === undefined) return;
    while (direction.arrived < direction.due && connection.state === 'open') {
      direction.arrived++;
      const bytes = waiting.shift() ?? new Uint8Array(0);
      const middle = bytes.length >> 1;
      events.onData(bytes.subarray(0, middle));
      events.onData(bytes.subarray(middle));
    }
  }

  #close(connection: Connection): void {
    if (connection.state === 'closed') return;
    connection.state = 'closed';
    this.#connections.delete(connection);
    for (const { events } of [connection.there, connection.back]) this.#clock.soon(() => events?.onClose());
  }
}
