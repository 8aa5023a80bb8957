import { constants } from 'node:crypto';
import type { Socket } from 'node:net';
import { createServer, type Server, type TLSSocket } from 'node:tls';
import type { Credentials, Identity } from '../tls/credentials.ts';
import { refuseConnection } from './client-error.ts';
import { DeniedError } from './error-body.ts';

/** The first byte of a TLS connection. No HTTP request begins with it. */
const HANDSHAKE = 0x16;

/** Otherwise a session could be resumed after its authority is no longer trusted. */
const secureOptions = constants.SSL_OP_NO_TICKET;

export interface TlsOptions {
  readonly credentials: Credentials;
  /** Also serve connections without TLS, while a cluster is moved to TLS. */
  readonly acceptsPlain: boolean;
}

/** Whether a node that requires TLS may not connect to an address, because it is not encrypted. */
export function isTooOpen(url: string, tls: TlsOptions | undefined): boolean {
  return tls !== undefined && !tls.acceptsPlain && url.startsWith('http:');
}

export interface TlsConnectionsOptions extends TlsOptions {
  /** A client must finish the handshake within this time, in milliseconds. */
  readonly handshakeMs: number;
  /** A TLS connection is ready for HTTP. `raw` is the connection below it. */
  secure(socket: TLSSocket, raw: Socket): void;
  plain(socket: Socket): void;
}

/** Receives connections before the HTTP server, and detects TLS by the first byte. */
export class TlsConnections {
  readonly #options: TlsConnectionsOptions;
  readonly #server: Server;
  /** Connections during the handshake, by the address of the client. */
  readonly #starting = new Map<string, Socket>();
  #identity: Identity;

  constructor(options: TlsConnectionsOptions) {
    this.#options = options;
    this.#identity = options.credentials.identity;
    this.#server = createServer({
      ...this.#identity.pem,
      secureOptions,
      handshakeTimeout: options.handshakeMs,
      // Clients may have a token instead, and probes need neither.
      requestCert: true,
      rejectUnauthorized: false,
    });
    this.#server.on('tlsClientError', (_, socket) => socket.destroy());
    this.#server.on('secureConnection', (socket) => {
      const client = clientOf(socket);
      const raw = this.#starting.get(client);
      if (raw === undefined) return socket.destroy();
      this.#leave(client, raw);
      return options.secure(socket, raw);
    });
  }

  add(socket: Socket): void {
    const client = clientOf(socket);
    this.#starting.set(client, socket);
    socket.once('close', () => this.#leave(client, socket));
    const end = () => socket.destroy();
    socket.on('error', end).setTimeout(this.#options.handshakeMs, end);
    const begin = (): void => {
      const first: Buffer | null = socket.read(1);
      if (first === null) {
        socket.once('readable', begin);
        return;
      }
      socket.unshift(first);
      socket.setTimeout(0, end).off('error', end);
      if (first[0] === HANDSHAKE) this.#secure(socket);
      else this.#servePlain(client, socket);
    };
    begin();
  }

  /** Ends connections that have not got as far as HTTP. */
  close(): void {
    for (const socket of this.#starting.values()) socket.destroy();
  }

  /** The address may have been reused for another connection. */
  #leave(client: string, socket: Socket): void {
    if (this.#starting.get(client) === socket) this.#starting.delete(client);
  }

  #secure(raw: Socket): void {
    const { identity } = this.#options.credentials;
    if (identity !== this.#identity) {
      this.#identity = identity;
      this.#server.setSecureContext({ ...identity.pem, secureOptions });
    }
    this.#server.emit('connection', raw);
  }

  #servePlain(client: string, socket: Socket): void {
    this.#leave(client, socket);
    if (this.#options.acceptsPlain) this.#options.plain(socket);
    else
      refuseConnection(
        socket,
        new DeniedError('This node requires TLS: use https://.', { cause: 'client-without-tls' }),
      );
  }
}

function clientOf({ remoteAddress, remotePort }: Socket): string {
  return `${remoteAddress} ${remotePort}`;
}
