import type { Pool } from 'undici';
import { PEER_TIMEOUT_MS, RESPONSE_BYTES_MAX } from '../../lib/limits.ts';
import { type ExchangeRequest, type ExchangeResult, sendExchange } from '../../net/http/exchange.ts';
import { IDLE_TIMEOUT_MS } from '../../net/http/open-pool.ts';
import { PATHS } from '../../net/http/paths.ts';
import type { Clock } from '../../raft/ports.ts';

/** The route must be on the leader's fast path. Any other would hand the connection to `node:http` for good. */
const PROBE = { method: 'GET', path: PATHS.status, headers: {}, responseBytesMax: RESPONSE_BYTES_MAX } as const;

/** How much longer than the fastest response a probe may take. Giving up too early costs only a new connection. */
const PROBE_MARGIN_MS = 25;

/**
 * One connection that stays open between rare writes. It may die in silence meanwhile, and a write that was sent on it
 * could not be repeated. So once an ordinary pool would have closed it, it must answer a probe before it gets a write.
 */
export class KeptConnection {
  readonly #pool: Pool;
  readonly #clock: Clock;
  #isSending = false;
  #answeredAtMs = Number.NEGATIVE_INFINITY;
  #fastestResponseMs: number | undefined;

  /** `pool` must be limited to one connection, so that a probe and its write use the same. */
  constructor(pool: Pool, clock: Clock) {
    this.#pool = pool;
    this.#clock = clock;
  }

  get isFree(): boolean {
    // A request that timed out stays in the pool for as long as it connects.
    return !this.#isSending && this.#pool.stats.size === 0;
  }

  async send(request: ExchangeRequest): Promise<ExchangeResult> {
    const startMs = this.#clock.nowMs();
    let { timeoutMs } = request;
    this.#isSending = true;
    if (startMs - this.#answeredAtMs >= IDLE_TIMEOUT_MS && this.#pool.stats.connected > 0) {
      const probeMs = Math.min((this.#fastestResponseMs ?? 0) + PROBE_MARGIN_MS, PEER_TIMEOUT_MS, timeoutMs / 4);
      // A failure closes the connection, and the pool opens a new one.
      await this.#exchange({ ...PROBE, timeoutMs: probeMs, signal: request.signal });
      timeoutMs = Math.max(1, timeoutMs - (this.#clock.nowMs() - startMs));
    }
    const result = await this.#exchange({ ...request, timeoutMs });
    this.#isSending = false;
    return result;
  }

  async #exchange(request: ExchangeRequest): Promise<ExchangeResult> {
    const startMs = this.#clock.nowMs();
    const result = await sendExchange(this.#pool, request);
    if (result.type === 'answered') {
      this.#answeredAtMs = this.#clock.nowMs();
      this.#fastestResponseMs = Math.min(this.#fastestResponseMs ?? Infinity, this.#answeredAtMs - startMs);
    } else {
      // The link may have become slower.
      this.#fastestResponseMs = undefined;
    }
    return result;
  }
}
