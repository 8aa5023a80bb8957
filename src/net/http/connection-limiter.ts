import type { Socket } from 'node:net';
import { requirePresent } from '../../lib/assert.ts';
import { CONNECTIONS_MAX, DESCRIPTORS_RESERVED, WATCHES_MAX } from '../../lib/limits.ts';
import { readOpenFilesLimit } from '../../lib/sys/platform/open-files-limit.ts';

interface ConnectionState {
  /** Connections are numbered as they become idle. The lowest number is closed first, and Infinity never. */
  idleOrder: number;
  /** Whether the connection is from another node of the cluster. */
  isPeer: boolean;
  /** Node cannot reset a TLS socket, only the one that it wraps. */
  readonly tcpSocket: Socket;
}

/**
 * Limits the open connections of a server. At the limit, it closes the one that has been idle longest, so that idle
 * clients cannot lock out others. A connection counts as idle until its request has arrived completely. Connections
 * from other nodes (peers) are exempt; see `markAsPeer`.
 */
export class ConnectionLimiter {
  readonly #connectionsMax: number;
  readonly #openConnections = new Map<Socket, ConnectionState>();
  #peerCount = 0;
  #idleCounter = 0;

  constructor(connectionsMax: number) {
    this.#connectionsMax = connectionsMax;
  }

  get sockets(): Iterable<Socket> {
    return this.#openConnections.keys();
  }

  /** Returns false if the limit forced a connection to close: the longest idle one, or this one if all are busy. */
  add(socket: Socket): boolean {
    socket.once('close', () => this.#remove(socket));
    this.#openConnections.set(socket, { idleOrder: this.#idleCounter++, isPeer: false, tcpSocket: socket });
    if (this.#openConnections.size <= this.#connectionsMax) return true;
    this.drop(this.#findLongestIdle());
    return false;
  }

  /** Closes a connection. If a write is blocked, resets it: the kernel would keep megabytes after an ordinary close. */
  drop(socket: Socket): void {
    if (socket.writableLength > 0) this.#openConnections.get(socket)?.tcpSocket.resetAndDestroy();
    this.#remove(socket);
    socket.destroy();
  }

  /** Tracks a TLS socket in place of the raw socket that it wraps. */
  replaceWithTlsSocket(rawSocket: Socket, tlsSocket: Socket): void {
    const state = this.#openConnections.get(rawSocket);
    this.#openConnections.delete(rawSocket);
    if (state !== undefined) this.#openConnections.set(tlsSocket, state);
    tlsSocket.once('close', () => this.#remove(tlsSocket));
  }

  /** Protects a connection from being closed while its complete request is processed. */
  markBusy(socket: Socket): void {
    const state = this.#openConnections.get(socket);
    if (state !== undefined) state.idleOrder = Number.POSITIVE_INFINITY;
  }

  /** Allows a connection to be closed again once its response is being sent, even if the client reads slowly. */
  markIdle(socket: Socket): void {
    const state = this.#openConnections.get(socket);
    if (state !== undefined && !state.isPeer) state.idleOrder = this.#idleCounter++;
  }

  /** Protects a peer's connection. Any client can pose as a peer, so at most half of the limit is protected. */
  markAsPeer(socket: Socket): void {
    const state = this.#openConnections.get(socket);
    if (state === undefined || state.isPeer || this.#peerCount >= this.#connectionsMax / 2) return;
    this.#peerCount++;
    state.isPeer = true;
    state.idleOrder = Number.POSITIVE_INFINITY;
  }

  #findLongestIdle(): Socket {
    let longestIdle: Socket | undefined;
    let lowestIdleOrder = Number.POSITIVE_INFINITY;
    for (const [socket, { idleOrder }] of this.#openConnections) {
      if (idleOrder >= lowestIdleOrder) continue;
      longestIdle = socket;
      lowestIdleOrder = idleOrder;
    }
    return requirePresent(longestIdle, 'the connection that was just added');
  }

  #remove(socket: Socket): void {
    if (this.#openConnections.get(socket)?.isPeer === true) this.#peerCount--;
    this.#openConnections.delete(socket);
  }
}

/**
 * Returns how many connections a server in this process may accept. Clients must not use up the file descriptors that
 * the log needs.
 */
export function computeConnectionLimit(openFilesMax = getOpenFilesLimit()): number {
  return Math.max(1, Math.min(CONNECTIONS_MAX, openFilesMax - DESCRIPTORS_RESERVED));
}

/** A watch is never closed as idle, so watches get only half of a low limit, or 256 if that leaves 16 connections. */
export function computeWatchLimit(connectionsMax = computeConnectionLimit()): number {
  const share = Math.max(Math.floor(connectionsMax / 2), Math.min(256, connectionsMax - 16));
  return Math.max(share, WATCHES_MAX - (CONNECTIONS_MAX - connectionsMax));
}

let cachedOpenFilesLimit: number | undefined;

/** Reading the limit can take a process report, which blocks the event loop, so do it once. */
function getOpenFilesLimit(): number {
  cachedOpenFilesLimit ??= readOpenFilesLimit();
  return cachedOpenFilesLimit;
}
