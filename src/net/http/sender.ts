import { randomUUID } from 'node:crypto';
import type { IncomingHttpHeaders } from 'node:http';
import type { Socket } from 'node:net';
import type { Caller } from '../tls/roles.ts';
import { HEADERS } from './paths.ts';

const CLIENT_ID_LENGTH_MAX = 64;

/** Who sent a request. The server makes it once, and every gate and route reads it. */
export interface Sender {
  /** Undefined without TLS, or without a certificate or token. */
  readonly caller: Caller | undefined;
  /** Shows whether the sender has left. A simulated request has none. */
  readonly socket: Socket | undefined;
  readonly address: string;
  /** What operators see: the caller's name, or else its address. */
  readonly name: string;
  /** Who takes turns: the ID that the client sent, or else that of its connection. */
  readonly client: string;
  /** Who gets a share of memory: the ID that the client sent, or else `name`, so that more connections gain nothing. */
  readonly program: string;
  /** Whether the request claims to come from a follower. Only `caller` can prove it. */
  readonly isForwarded: boolean;
  readonly timeoutMs: number | undefined;
}

const NO_CONNECTION = { id: 'unknown', address: 'unknown' };
const connections = new WeakMap<Socket, typeof NO_CONNECTION>();

export function createSender(headers: IncomingHttpHeaders, caller?: Caller, socket?: Socket): Sender {
  const { id, address } = socket === undefined ? NO_CONNECTION : (connections.get(socket) ?? addConnection(socket));
  const sentId = headers[HEADERS.client]?.toString().slice(0, CLIENT_ID_LENGTH_MAX);
  const name = caller?.name ?? address;
  const isForwarded = headers[HEADERS.forwarded] !== undefined;
  // The header is a hint that saves work, so anything but a positive number is ignored.
  const hintMs = Number(headers[HEADERS.timeout] ?? 0);
  const timeoutMs = hintMs > 0 ? hintMs : undefined;
  return { caller, socket, address, name, client: sentId || id, program: sentId || name, isForwarded, timeoutMs };
}

/** The ID is random, so that it is unique at the leader too. */
function addConnection(socket: Socket): typeof NO_CONNECTION {
  const connection = { id: randomUUID(), address: socket.remoteAddress?.replace(/^::ffff:/, '') ?? 'unknown' };
  connections.set(socket, connection);
  return connection;
}
