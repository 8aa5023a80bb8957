import type { Socket } from 'node:net';
import { requirePresent } from '../../lib/assert.ts';
import { CONNECTIONS_MAX, DESCRIPTORS_RESERVED } from '../../lib/limits.ts';
import { field } from './json.ts';

interface ConnectionState {
  /** Counts how often a connection became idle, to find the longest idle one. Infinity while it must not be closed. */
  idleSince: number;
  isPeer: boolean;
}

/**
 * The open connections of a server. If there are too many, the one that has been idle longest is closed, so that idle
 * clients do not keep out others. A connection counts as idle until its request has arrived completely. Connections of
 * peers are kept.
 */
export class Connections {
  readonly #max: number;
  readonly #open = new Map<Socket, ConnectionState>();
  #peers = 0;
  #turn = 0;

  constructor(max: number) {
    this.#max = max;
  }

  /**
   * Adds a connection. Returns false if one had to be closed for it: the longest idle one, or this one if all others
   * are busy.
   */
  add(socket: Socket): boolean {
    socket.once('close', () => this.#remove(socket));
    this.#open.set(socket, { idleSince: this.#turn++, isPeer: false });
    if (this.#open.size <= this.#max) return true;
    const longestIdle = this.#longestIdle();
    this.#remove(longestIdle);
    longestIdle.destroy();
    return false;
  }

  /** A connection continues as the TLS connection on top of it. */
  replace(socket: Socket, upper: Socket): void {
    const use = this.#open.get(socket);
    this.#open.delete(socket);
    if (use !== undefined) this.#open.set(upper, use);
    upper.once('close', () => this.#remove(upper));
  }

  /** A complete request has arrived and is being processed. */
  busy(socket: Socket): void {
    const use = this.#open.get(socket);
    if (use !== undefined) use.idleSince = Number.POSITIVE_INFINITY;
  }

  /** The response is on its way. From now on, the connection may be closed, even if the client reads slowly. */
  idle(socket: Socket): void {
    const use = this.#open.get(socket);
    if (use !== undefined && !use.isPeer) use.idleSince = this.#turn++;
  }

  /**
   * Keeps the connection of a peer. Any client can pretend to be a peer, so half of the connections remain for others.
   */
  keep(socket: Socket): void {
    const use = this.#open.get(socket);
    if (use === undefined || use.isPeer || this.#peers >= this.#max / 2) return;
    this.#peers++;
    use.isPeer = true;
    use.idleSince = Number.POSITIVE_INFINITY;
  }

  #longestIdle(): Socket {
    let found: Socket | undefined;
    let since = Number.POSITIVE_INFINITY;
    for (const [socket, { idleSince }] of this.#open) {
      if (idleSince >= since) continue;
      found = socket;
      since = idleSince;
    }
    return requirePresent(found, 'the connection that was just added');
  }

  #remove(socket: Socket): void {
    if (this.#open.get(socket)?.isPeer === true) this.#peers--;
    this.#open.delete(socket);
  }
}

/**
 * How many connections a server may accept in this process. Clients must not use up the file descriptors that the log
 * needs. If the system reports no limit (`unlimited`, or on Windows), only `CONNECTIONS_MAX` applies.
 */
export function connectionsMax(report: object = process.report.getReport()): number {
  const openFilesMax = Number(field(field(field(report, 'userLimits'), 'open_files'), 'soft'));
  if (Number.isNaN(openFilesMax)) return CONNECTIONS_MAX;
  return Math.max(1, Math.min(CONNECTIONS_MAX, openFilesMax - DESCRIPTORS_RESERVED));
}
