import { decodeUtf8 } from '../../lib/bytes.ts';
import { RaftError } from '../../lib/errors.ts';
import { getField, tryParseJsonBytes } from '../../net/http/json.ts';
import type { MemberClient } from './member-client.ts';
import { loginRequest } from './requests.ts';

const TIMEOUT_MS = 2_500;

/** Between two attempts. Each may write an entry, even if nobody hears of it. */
const INTERVAL_MS = 5_000;

/** Logs in to a cluster when its members ask for it. */
export class Login {
  readonly #user: { readonly name: string; readonly password: string };
  readonly #client: Pick<MemberClient, 'send'>;
  readonly #urls: readonly string[];
  #token: string | undefined;
  #count = 0;
  #asking: Promise<void> | undefined;
  #askedMs = Number.NEGATIVE_INFINITY;

  constructor(
    client: Pick<MemberClient, 'send'>,
    urls: readonly string[],
    user: { readonly name: string; readonly password: string },
  ) {
    this.#user = user;
    this.#client = client;
    this.#urls = urls;
  }

  /** Undefined before the first login. */
  get token(): string | undefined {
    return this.#token;
  }

  /** How many entries this has written to the log of the cluster. */
  get count(): number {
    return this.#count;
  }

  /** Gets another token than the refused one. Throws `not-permitted` if the members do not accept the name or password. */
  async renew(refused: string | undefined): Promise<void> {
    // All members refuse it, but one login is enough.
    if (this.#token !== refused) return;
    if (this.#asking === undefined && performance.now() - this.#askedMs >= INTERVAL_MS) {
      this.#askedMs = performance.now();
      this.#asking = this.#ask().finally(() => {
        this.#asking = undefined;
      });
    }
    await this.#asking;
  }

  async #ask(): Promise<void> {
    const { name, password } = this.#user;
    const request = loginRequest(name, password);
    for (const url of this.#urls) {
      const exchange = await this.#client.send(url, request, { timeoutMs: TIMEOUT_MS });
      // Without a leader, a member cannot tell.
      if (exchange.type === 'failed' || exchange.status >= 500) continue;
      const json = tryParseJsonBytes(exchange.body);
      const token = getField(json, 'token');
      if (typeof token === 'string') {
        this.#token = token;
        this.#count++;
        return;
      }
      const reason = String(getField(json, 'message') ?? decodeUtf8(exchange.body).trim().slice(0, 500));
      const why = reason === '' ? `HTTP status ${exchange.status}` : reason;
      throw new RaftError('not-permitted', `${url} does not log in ${name}: ${why}.`);
    }
  }
}
