import { createClient } from '../../client/client.ts';
import type { RaftClient } from '../../client/client-types.ts';
import { listItems } from '../../client/kv-list.ts';
import { RaftError, type RaftErrorCode } from '../../lib/errors.ts';
import { nextInteger, type Prng } from '../../lib/prng.ts';
import { sleep } from '../../lib/sys/sleep.ts';
import type { Cluster } from '../../operate/local/cluster-format.ts';
import type { Action, History, Outcome } from '../check/history.ts';

/** Clients compete for these keys. After a while they take new ones, because long histories take long to check. */
const SHARED_KEYS = 4;
const SHARED_FOR_MS = 3_000;

/** A client that is not answered in this time gives up, in milliseconds. */
const TIMEOUT_MS = 5_000;

/** After these errors of `RaftClient.command`, the command was certainly not applied. */
const HAD_NO_EFFECT = new Set<RaftErrorCode>(['no-leader', 'unreachable', 'too-many', 'stopping']);

export interface ChaosClientOptions {
  readonly number: number;
  /** Base URLs. The client begins with the first one. */
  readonly servers: readonly string[];
  readonly credentials: Cluster['credentials'];
  /** The beginning of all keys. */
  readonly prefix: string;
  readonly history: History;
  readonly prng: Prng;
  readonly answered: (action: Action) => void;
}

/** Sends one request after the other to the key-value store of a real cluster, and notes what it sees. */
export class ChaosClient {
  readonly #options: ChaosClientOptions;
  readonly #raft: RaftClient;
  readonly #seen = new Map<string, string | null>();
  #count = 0;

  constructor(options: ChaosClientOptions) {
    this.#options = options;
    this.#raft = createClient({
      servers: options.servers,
      credentials: options.credentials,
      timeoutMs: TIMEOUT_MS,
    });
  }

  /** Resolves after the request during which the signal was given. */
  async run(signal: AbortSignal): Promise<void> {
    const { prng, number, prefix } = this.#options;
    while (!signal.aborted) {
      const round = Math.floor(performance.now() / SHARED_FOR_MS);
      const shared = `${prefix}shared/${round}-${nextInteger(prng, 1, SHARED_KEYS)}`;
      const value = `${number}.${++this.#count}`;
      const choice = nextInteger(prng, 0, 9);
      if (choice < 4) await this.#perform(shared, { type: 'get' });
      else if (choice < 6) await this.#perform(shared, { type: 'put', value });
      else if (choice < 7)
        await this.#perform(shared, { type: 'cas', expect: this.#seen.get(shared) ?? null, value });
      // No other client writes this key, so it must exist in the end.
      else await this.#perform(`${prefix}own/${value}`, { type: 'put', value });
      await sleep(nextInteger(prng, 1, 20), signal);
    }
    this.#raft.close();
  }

  async #perform(key: string, action: Action): Promise<void> {
    const answer = this.#options.history.call(this.#options.number, key, action);
    const outcome = await this.#ask(key, action);
    answer(outcome);
    if (outcome === undefined || outcome.type === 'unknown') return;
    this.#options.answered(action);
    if (outcome.type === 'read') this.#seen.set(key, outcome.value);
  }

  /** Undefined if it certainly had no effect. */
  async #ask(key: string, action: Action): Promise<Outcome | undefined> {
    const { type, ...fields } = action;
    const text = JSON.stringify({ op: type, key, ...fields });
    try {
      if (type === 'get') {
        const { found, value } = answerIn(await this.#raft.query(text));
        return { type: 'read', value: found ? value : null };
      }
      const { swapped } = answerIn((await this.#raft.command(text)).response);
      return type === 'cas' && !swapped ? { type: 'refused' } : { type: 'done' };
    } catch (error) {
      if (!(error instanceof RaftError)) throw error;
      return HAD_NO_EFFECT.has(error.code) ? undefined : { type: 'unknown' };
    }
  }
}

/** The answer of the key-value store to any request. */
function answerIn(bytes: Uint8Array): {
  readonly found: boolean;
  readonly value: string;
  readonly swapped: boolean;
} {
  return JSON.parse(Buffer.from(bytes).toString());
}

/** Everything with a prefix, by key. */
export async function readAll(raft: RaftClient, prefix: string): Promise<ReadonlyMap<string, string>> {
  const found = new Map<string, string>();
  for await (const { key, value } of listItems(raft, { prefix })) found.set(key, value);
  return found;
}
