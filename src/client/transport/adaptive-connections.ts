import type { Pool } from 'undici';
import {
  CLIENT_CONNECTIONS_MAX,
  CLIENT_TIMEOUT_MS,
  IDLE_CONNECTION_TIMEOUT_MS,
  RESPONSE_BYTES_MAX,
} from '../../lib/limits.ts';
import type { HttpAgents } from '../../net/http/agents.ts';
import { type ExchangeResult, sendExchange } from '../../net/http/exchange.ts';
import type { Credentials } from '../../net/tls/credentials.ts';
import { type PostRequest, postToServer } from './http-request.ts';

/** undici needs a few hundred requests to make up for its load time, so a short-lived client never loads it. */
const REQUESTS_BEFORE_UNDICI = 200;

const POOL_TIMEOUTS = { connectMs: CLIENT_TIMEOUT_MS, idleMs: IDLE_CONNECTION_TIMEOUT_MS / 2 };

/**
 * Posts a client's commands and queries. It starts with `node:http`. After many requests it switches to undici, which
 * takes half the CPU time (docs/internals/decisions/0007-node-http-client.md).
 */
export class AdaptiveConnections {
  readonly #agents: HttpAgents;
  readonly #credentials: Credentials | undefined;
  readonly #pools = new Map<string, Pool>();
  #requestCount = 0;
  #openPool: ((server: string) => Pool) | undefined;

  constructor(agents: HttpAgents, credentials: Credentials | undefined) {
    this.#agents = agents;
    this.#credentials = credentials;
  }

  /** Never rejects. */
  async post(server: string, request: PostRequest, signal: AbortSignal): Promise<ExchangeResult> {
    if (++this.#requestCount === REQUESTS_BEFORE_UNDICI) void this.#loadUndici();
    const pool = this.#findPool(server);
    if (pool === undefined) return await postToServer(this.#agents, server, request, { signal });
    const { path, body, timeoutMs, responseBytesMax = RESPONSE_BYTES_MAX } = request;
    const headers = {
      'content-type': 'application/octet-stream',
      ...request.headers,
      ...this.#agents.expectedCluster?.headers,
    };
    const deadlineMs = performance.now() + timeoutMs;
    const exchange = await sendExchange(pool, {
      method: 'POST',
      path,
      headers,
      body,
      timeoutMs,
      responseBytesMax,
      signal,
    });
    // undici returns a view of what it has read from the socket. Callers may use the whole buffer of a response.
    if (exchange.type === 'answered') return { ...exchange, body: new Uint8Array(exchange.body) };
    if (exchange.sent || exchange.cause !== 'connection') return exchange;
    // Nothing was sent. Retry with `node:http`, because only it reports the cause, such as an expired certificate.
    const remainingMs = Math.max(1, deadlineMs - performance.now());
    return await postToServer(this.#agents, server, { ...request, timeoutMs: remainingMs }, { signal });
  }

  destroy(): void {
    for (const pool of this.#pools.values()) void pool.destroy();
    this.#pools.clear();
  }

  async #loadUndici(): Promise<void> {
    // The file may be gone after an upgrade of the package. `node:http` still works then.
    const poolModule = await import('../../net/http/open-pool.ts').catch(() => undefined);
    this.#openPool =
      poolModule && ((server) => poolModule.openPool(server, CLIENT_CONNECTIONS_MAX, this.#credentials, POOL_TIMEOUTS));
  }

  #findPool(server: string): Pool | undefined {
    const existing = this.#pools.get(server);
    if (existing !== undefined || this.#openPool === undefined) return existing;
    // Use `node:http` if the URL has a path (undici takes none), is invalid, or needs a certificate that is missing.
    if (!URL.canParse(server) || new URL(server).origin !== server || this.#agents.findAgent(server) === undefined)
      return undefined;
    const pool = this.#openPool(server);
    this.#pools.set(server, pool);
    return pool;
  }
}
