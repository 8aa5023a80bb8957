import { decodeUtf8 } from '../../../lib/bytes.ts';
import { RaftError } from '../../../lib/errors.ts';
import { getField, tryParseJsonBytes } from '../../../net/http/json.ts';
import type { MemberClient } from './member-client.ts';
import type { EtcdCredentials } from './requests.ts';
import { buildLoginRequest } from './requests.ts';

const LOGIN_TIMEOUT_MS = 2_500;

/** Minimum time between login attempts. Each may append a log entry, even if no response arrives. */
const RETRY_INTERVAL_MS = 5_000;

/** Obtains and renews an etcd auth token on demand. */
export class EtcdLogin {
  readonly #credentials: EtcdCredentials;
  readonly #client: Pick<MemberClient, 'send'>;
  readonly #urls: readonly string[];
  #token: string | undefined;
  #loginCount = 0;
  #pendingLogin: Promise<void> | undefined;
  #lastAttemptAtMs = Number.NEGATIVE_INFINITY;

  constructor(client: Pick<MemberClient, 'send'>, urls: readonly string[], credentials: EtcdCredentials) {
    this.#credentials = credentials;
    this.#client = client;
    this.#urls = urls;
  }

  get token(): string | undefined {
    return this.#token;
  }

  /** The number of successful logins, each of which appended an entry to the cluster's log. */
  get loginCount(): number {
    return this.#loginCount;
  }

  /**
   * Tries to replace `rejectedToken` with a new token. The token stays the same if the last attempt was too recent,
   * or no member can authenticate. Throws `not-permitted` if the name or password is rejected.
   */
  async renew(rejectedToken: string | undefined): Promise<void> {
    // Requests to all members fail together, so another caller may already have renewed the token.
    if (this.#token !== rejectedToken) return;
    if (this.#pendingLogin === undefined && performance.now() - this.#lastAttemptAtMs >= RETRY_INTERVAL_MS) {
      this.#lastAttemptAtMs = performance.now();
      this.#pendingLogin = this.#authenticate().finally(() => {
        this.#pendingLogin = undefined;
      });
    }
    await this.#pendingLogin;
  }

  async #authenticate(): Promise<void> {
    const request = buildLoginRequest(this.#credentials);
    for (const url of this.#urls) {
      const exchange = await this.#client.send(url, request, { timeoutMs: LOGIN_TIMEOUT_MS });
      // This member may be down or have no leader, which a login needs. Try the next member.
      if (exchange.type === 'failed' || exchange.status >= 500) continue;
      const json = tryParseJsonBytes(exchange.body);
      const token = getField(json, 'token');
      if (typeof token === 'string') {
        this.#token = token;
        this.#loginCount++;
        return;
      }
      const reason = String(getField(json, 'message') ?? decodeUtf8(exchange.body).trim().slice(0, 500));
      const explanation = reason === '' ? `HTTP status ${exchange.status}` : reason;
      throw new RaftError('not-permitted', `${url} rejected the login of ${this.#credentials.name}: ${explanation}.`);
    }
  }
}
