import type { Socket } from 'node:net';
import type { Pool } from 'undici';
import {
  CLIENT_CONNECTIONS_MAX,
  CLIENT_TIMEOUT_MS,
  IDLE_CONNECTION_TIMEOUT_MS,
  RESPONSE_BYTES_MAX,
} from '../../lib/limits.ts';
import type { HttpAgents } from '../../net/http/agents.ts';
import { type ExchangeRequest, type ExchangeResult, sendExchange } from '../../net/http/exchange.ts';
import { forgetIdlePools, openPool } from '../../net/http/open-pool.ts';
import type { ClientCredentials } from '../../net/tls/credentials.ts';
import { type PostRequest, postToServer } from './http-request.ts';
import { verifyResponse } from './verify-response.ts';

const POOL_TIMEOUTS = { connectMs: CLIENT_TIMEOUT_MS, idleMs: IDLE_CONNECTION_TIMEOUT_MS / 2 };

/**
 * Posts a client's commands and queries with undici, which takes less CPU time than `node:http`
 * (docs/internals/decisions/0007-node-http-client.md).
 */
export class UndiciConnections {
  readonly #agents: HttpAgents;
  readonly #credentials: ClientCredentials | undefined;
  readonly #pools = new Map<string, Pool>();
  readonly #connecting = new Set<Socket>();
  #requestCount = 0;

  constructor(agents: HttpAgents, credentials: ClientCredentials | undefined) {
    this.#agents = agents;
    this.#credentials = credentials;
  }

  /** Never rejects. */
  async post(server: string, request: PostRequest, signal: AbortSignal): Promise<ExchangeResult> {
    const pool = this.#findPool(server);
    if (pool === undefined) return await postToServer(this.#agents, server, request, { signal });
    const { path, body, timeoutMs, responseBytesMax = RESPONSE_BYTES_MAX } = request;
    const headers = {
      'content-type': 'application/octet-stream',
      ...request.headers,
      ...this.#agents.expectedCluster?.headers,
    };
    const deadlineMs = performance.now() + timeoutMs;
    const exchange = await this.#send(pool, {
      method: 'POST',
      path,
      headers,
      body,
      timeoutMs,
      responseBytesMax,
      signal,
    });
    if (exchange.type === 'failed') return exchange;
    // undici returns a view of what it has read from the socket. Callers may use the whole buffer of a response.
    const response = { ...exchange, body: new Uint8Array(exchange.body) };
    const sent = { path, signal, getRemainingMs: () => deadlineMs - performance.now() };
    return verifyResponse(this.#agents.expectedCluster?.id, sent, response, (probe) => this.#send(pool, probe));
  }

  destroy(): void {
    for (const pool of this.#pools.values()) void pool.destroy();
    this.#pools.clear();
  }

  async #send(pool: Pool, request: ExchangeRequest): Promise<ExchangeResult> {
    this.#requestCount++;
    const exchange = await sendExchange(pool, request);
    this.#requestCount--;
    this.#dropUnwantedConnects();
    return exchange;
  }

  /** A pending connect keeps the process alive. undici even starts a new one for a request that it has just aborted. */
  #dropUnwantedConnects(): void {
    if (this.#requestCount > 0 || this.#connecting.size === 0) return;
    // Wait for the caller's next request: undici would queue it on a destroyed socket, and fail it with this error.
    process.nextTick(() => {
      if (this.#requestCount > 0) return;
      for (const socket of this.#connecting) socket.destroy(new Error('no request needs this connection'));
    });
  }

  #findPool(server: string): Pool | undefined {
    const existing = this.#pools.get(server);
    if (existing !== undefined) return existing;
    // Use `node:http` if the URL has a path (undici takes none), is invalid, or needs a certificate that is missing.
    if (!URL.canParse(server) || new URL(server).origin !== server || this.#agents.findAgent(server) === undefined)
      return undefined;
    // undici's HTTP parser needs WebAssembly, which `node --jitless` disables.
    if (!('WebAssembly' in globalThis)) return undefined;
    const connecting = {
      add: (socket: Socket) => {
        this.#connecting.add(socket);
        this.#dropUnwantedConnects();
      },
      delete: (socket: Socket) => this.#connecting.delete(socket),
    };
    const pool = openPool(server, CLIENT_CONNECTIONS_MAX, this.#credentials, { ...POOL_TIMEOUTS, connecting });
    forgetIdlePools(this.#pools);
    this.#pools.set(server, pool);
    return pool;
  }
}
