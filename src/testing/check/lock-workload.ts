import type { Coordination, Lock } from '../../client/coordination/types.ts';
import { decodeUtf8, encodeUtf8 } from '../../lib/bytes.ts';
import { RaftError } from '../../lib/errors.ts';
import { nextChance, nextInteger, type Prng } from '../../lib/prng.ts';
import { sleepOnClock } from '../../lib/time.ts';
import type { Condition } from '../../raft/model/transaction.ts';
import type { Clock } from '../../raft/ports.ts';
import type { History } from './history.ts';

export interface LockClient extends Pick<Coordination, 'lock' | 'transaction'> {
  query(query: Uint8Array): Promise<Uint8Array>;
  close(): void;
}

export interface LockWorkloadOptions {
  /** How many compete for the lock. */
  readonly clients: number;
  /** The number of the first one in the history. */
  readonly firstClient: number;
  /** The beginning of all keys, and of the name of the lock. */
  readonly prefix: string;
  readonly ttlMs: number;
  readonly clock: Clock;
  readonly prng: Prng;
  readonly history: History;
  connect(): LockClient;
}

export interface LockReport {
  /** How often a client got the lock, and how often it then died without releasing it. */
  readonly taken: number;
  readonly abandoned: number;
  /** Transactions that were applied. */
  readonly transactions: number;
  /** Transactions of former holders that were refused. */
  readonly fenced: number;
}

/** After a while, clients take new keys, because long histories take long to check. In milliseconds. */
const PAIR_FOR_MS = 3_000;

/** How many holders die, and how many keep the lock for longer than its lease lasts without renewals. */
const DYING_PART = 0.05;
const SLOW_PART = 0.05;

/**
 * Clients that compete for one lock, on a real or a simulated cluster. Its holder, and one client without it, change two keys
 * together in transactions. For the history, such a pair is one key, and a transaction is a `cas`.
 */
export class LockWorkload {
  readonly #options: LockWorkloadOptions;
  readonly #counts = { taken: 0, abandoned: 0, transactions: 0, fenced: 0 };
  #last: Lock | undefined;
  #values = 0;
  /** The first broken promise. */
  violation: string | undefined;

  constructor(options: LockWorkloadOptions) {
    this.#options = options;
  }

  get report(): LockReport {
    return this.#counts;
  }

  async run(stop: AbortSignal): Promise<void> {
    const { clients, firstClient } = this.#options;
    if (clients === 0) return;
    await Promise.all([
      ...Array.from({ length: clients }, (_, i) =>
        this.#repeat(stop, (client) => this.#hold(client, firstClient + i, stop)),
      ),
      this.#repeat(stop, (client) => this.#changePair(client, firstClient + clients, [])),
    ]);
  }

  async #repeat(stop: AbortSignal, turn: (client: LockClient) => Promise<'died' | undefined>): Promise<void> {
    let client = this.#options.connect();
    while (!stop.aborted) {
      const end = await turn(client).catch(expected);
      if (end === 'died') {
        client.close();
        client = this.#options.connect();
      }
      await this.#pause(end instanceof RaftError ? 1_000 : 200);
    }
    client.close();
  }

  async #hold(client: LockClient, number: number, signal: AbortSignal): Promise<'died' | undefined> {
    const { prefix, ttlMs, prng } = this.#options;
    const lock = await client.lock(`${prefix}lock`, { ttlMs, signal, owner: `client ${number}` });
    const former = this.#last;
    this.#last = lock;
    this.#counts.taken++;
    if (former !== undefined) await this.#checkFormer(client, former, lock).catch(expected);
    await this.#changePair(client, number, [{ lock: lock.name, token: lock.token }]).catch(expected);
    await this.#pause(nextChance(prng, SLOW_PART) ? 2 * ttlMs : 50);
    if (nextChance(prng, DYING_PART) && !signal.aborted) {
      this.#counts.abandoned++;
      return 'died';
    }
    await lock.release();
    return undefined;
  }

  async #checkFormer(client: LockClient, former: Lock, { name, token }: Lock): Promise<void> {
    if (former.remainingMs() > 0)
      this.violation ??= `The lock was held with the tokens ${former.token} and ${token} at once.`;
    if (token <= former.token)
      this.violation ??= `The token of the lock went from ${former.token} to ${token}.`;
    const { applied } = await client.transaction({
      conditions: [{ lock: name, token: former.token }],
      changes: [],
    });
    if (applied) this.violation ??= `The token ${former.token} was accepted after ${token} was given out.`;
    else this.#counts.fenced++;
  }

  async #changePair(client: LockClient, number: number, fence: readonly Condition[]): Promise<undefined> {
    const { prefix, clock, history } = this.#options;
    const pair = `${prefix}pair/${Math.floor(clock.nowMs() / PAIR_FOR_MS)}/`;
    const keys = [`${pair}a`, `${pair}b`] as const;
    const read = history.call(number, keys[0], { type: 'get' });
    const { items } = JSON.parse(
      decodeUtf8(await client.query(encodeUtf8(JSON.stringify({ op: 'list', prefix: pair })))),
    );
    const expect: string | null = items[0]?.value ?? null;
    read({ type: 'read', value: expect });
    if (items[0]?.value !== items[1]?.value)
      this.violation ??= `A client saw half of a transaction in ${pair}.`;
    const value = `${number}.${++this.#values}`;
    const unchanged = keys.map((key) => (expect === null ? { key, exists: false } : { key, value: expect }));
    const changes = keys.map((key) => ({ op: 'put' as const, key, value }));
    const answer = history.call(number, keys[0], { type: 'cas', expect, value });
    try {
      const { applied } = await client.transaction({ conditions: [...fence, ...unchanged], changes });
      answer({ type: applied ? 'done' : 'refused' });
      if (applied) this.#counts.transactions++;
    } catch (error) {
      if (['outcome-unknown', 'session-expired'].includes(expected(error).code)) answer({ type: 'unknown' });
      throw error;
    }
  }

  #pause(msMax: number): Promise<void> {
    const { clock, prng } = this.#options;
    return sleepOnClock(clock, nextInteger(prng, 1, msMax));
  }
}

/** Returns an error that faults can cause, and throws any other. */
function expected(error: unknown): RaftError {
  if (error instanceof RaftError && error.code !== 'unexpected') return error;
  throw error;
}
