import { createClient } from '../../client/client.ts';
import type { RaftClient } from '../../client/client-types.ts';
import { listKvItems } from '../../client/kv-list.ts';
import { decodeUtf8 } from '../../lib/bytes.ts';
import { RaftError, type RaftErrorCode } from '../../lib/errors.ts';
import { nextChance, nextInteger, type Prng } from '../../lib/prng.ts';
import { sleep } from '../../lib/sys/sleep.ts';
import type { Cluster } from '../../operate/local/cluster-format.ts';
import type { Action, History, Outcome } from '../check/history.ts';

/** Clients contend for this many keys. The keys rotate, because a long history of one key is slow to check. */
const SHARED_KEY_COUNT = 4;
const KEY_ROTATION_MS = 3_000;

const CONCURRENT_CALLS = 4;

export const REQUEST_TIMEOUT_MS = 5_000;

/** Errors of `RaftClient.command` that guarantee that the command was not applied. */
export const NOT_APPLIED_CODES = new Set<RaftErrorCode>(['no-leader', 'unreachable', 'too-many', 'stopping']);

export interface ChaosClientOptions {
  readonly clientNumber: number;
  /** The base URLs of the nodes, in the order in which the client tries them. */
  readonly servers: readonly string[];
  readonly credentials: Cluster['credentials'];
  readonly keyPrefix: string;
  readonly history: History;
  readonly prng: Prng;
  readonly onResponse: (type: Action['type']) => void;
}

/** Sends requests to the key-value store of a real cluster, and records them in the history. */
export class ChaosClient {
  readonly #options: ChaosClientOptions;
  readonly #client: RaftClient;
  readonly #lastReadValues = new Map<string, string | null>();
  #valueCount = 0;

  constructor(options: ChaosClientOptions) {
    const { servers, credentials } = options;
    this.#options = options;
    this.#client = createClient({ servers, credentials, timeoutMs: REQUEST_TIMEOUT_MS });
  }

  /** Sends requests until `signal` is aborted. Resolves once the request in flight has finished. */
  async run(signal: AbortSignal): Promise<void> {
    const { prng } = this.#options;
    while (!signal.aborted) {
      // Sometimes make concurrent calls, which `RaftClient` sends as one batch.
      const callCount = nextChance(prng, 0.2) ? CONCURRENT_CALLS : 1;
      await Promise.all(Array.from({ length: callCount }, () => this.#sendRandomRequest()));
      await sleep(nextInteger(prng, 1, 20), signal);
    }
    this.#client.close();
  }

  #sendRandomRequest(): Promise<void> {
    const { prng, clientNumber, keyPrefix } = this.#options;
    const keyGeneration = Math.floor(performance.now() / KEY_ROTATION_MS);
    const sharedKey = `${keyPrefix}shared/${keyGeneration}-${nextInteger(prng, 1, SHARED_KEY_COUNT)}`;
    const value = `${clientNumber}.${++this.#valueCount}`;
    // 40% reads, 20% puts and 10% compare-and-swaps on a shared key; 30% puts of a new key.
    const choice = nextInteger(prng, 0, 9);
    if (choice < 4) return this.#sendAndRecord(sharedKey, { type: 'get' });
    if (choice < 6) return this.#sendAndRecord(sharedKey, { type: 'put', value });
    if (choice < 7)
      return this.#sendAndRecord(sharedKey, {
        type: 'cas',
        expect: this.#lastReadValues.get(sharedKey) ?? null,
        value,
      });
    // No other client writes this key, so it must still exist at the end.
    return this.#sendAndRecord(`${keyPrefix}own/${value}`, { type: 'put', value });
  }

  async #sendAndRecord(key: string, action: Action): Promise<void> {
    const recordOutcome = this.#options.history.recordCall(this.#options.clientNumber, key, action);
    const outcome = await this.#send(key, action);
    recordOutcome(outcome);
    if (outcome === undefined || outcome.type === 'unknown') return;
    this.#options.onResponse(action.type);
    if (outcome.type === 'read') this.#lastReadValues.set(key, outcome.value);
  }

  /** Sends one request and returns its outcome, or undefined if it definitely had no effect. */
  async #send(key: string, action: Action): Promise<Outcome | undefined> {
    const { type, ...fields } = action;
    const requestJson = JSON.stringify({ op: type, key, ...fields });
    try {
      if (type === 'get') {
        const { found, value } = parseStoreResponse(await this.#client.query(requestJson));
        return { type: 'read', value: found ? value : null };
      }
      const { swapped } = parseStoreResponse((await this.#client.command(requestJson)).response);
      return type === 'cas' && !swapped ? { type: 'refused' } : { type: 'done' };
    } catch (error) {
      if (!(error instanceof RaftError)) throw error;
      return NOT_APPLIED_CODES.has(error.code) ? undefined : { type: 'unknown' };
    }
  }
}

/** Which fields are present depends on the request. */
function parseStoreResponse(bytes: Uint8Array): {
  readonly found: boolean;
  readonly value: string;
  readonly swapped: boolean;
} {
  return JSON.parse(decodeUtf8(bytes));
}

export async function readKeysWithPrefix(client: RaftClient, prefix: string): Promise<ReadonlyMap<string, string>> {
  const valuesByKey = new Map<string, string>();
  for await (const { key, value } of listKvItems(client, { prefix })) valuesByKey.set(key, value);
  return valuesByKey;
}
