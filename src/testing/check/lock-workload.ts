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
  /** The number of clients that compete for the lock. */
  readonly clientCount: number;
  /** The number under which the first client appears in the history. */
  readonly firstClientNumber: number;
  /** The prefix of all keys and of the lock's name. */
  readonly prefix: string;
  readonly ttlMs: number;
  readonly clock: Clock;
  readonly prng: Prng;
  readonly history: History;
  connect(): LockClient;
}

export type LockReport = Readonly<LockWorkload['counts']>;

/** Clients switch to a new pair of keys this often, because a long history of one key is slow to check. */
const KEY_ROTATION_MS = 3_000;

/** The probability that a holder crashes without releasing the lock. */
const ABANDON_PROBABILITY = 0.05;
/** The probability that a holder keeps the lock for so long that its lease may need renewing. */
const LONG_HOLD_PROBABILITY = 0.05;

/**
 * Runs clients that compete for one lock, on a real or simulated cluster. The holder updates a pair of keys in a
 * transaction, as does one extra client without the lock. `history` records the pair as one key, the update as a `cas`.
 */
export class LockWorkload {
  readonly #options: LockWorkloadOptions;
  readonly counts = {
    /** How often a client acquired the lock. */
    taken: 0,
    /** How often a holder crashed without releasing the lock. */
    abandoned: 0,
    /** The number of transactions that were applied. */
    transactions: 0,
    /** How often the cluster rejected a transaction that deliberately used a former holder's fencing token. */
    fenced: 0,
  };
  #lastAcquiredLock: Lock | undefined;
  #valueCount = 0;
  /** A description of the first violated guarantee, if any. */
  violation: string | undefined;

  constructor(options: LockWorkloadOptions) {
    this.#options = options;
  }

  async run(stopSignal: AbortSignal): Promise<void> {
    const { clientCount, firstClientNumber } = this.#options;
    if (clientCount === 0) return;
    await Promise.all([
      ...Array.from({ length: clientCount }, (_, i) =>
        this.#runClient(stopSignal, (client) => this.#runLockCycle(client, firstClientNumber + i, stopSignal)),
      ),
      this.#runClient(stopSignal, (client) => this.#updateKeyPair(client, firstClientNumber + clientCount, [])),
    ]);
  }

  /** Repeats `step` until stopped. A step returns `'died'` to simulate a crash, after which the client reconnects. */
  async #runClient(stopSignal: AbortSignal, step: (client: LockClient) => Promise<'died' | undefined>): Promise<void> {
    let client = this.#options.connect();
    while (!stopSignal.aborted) {
      const result = await step(client).catch(requireExpectedError);
      if (result === 'died') {
        client.close();
        client = this.#options.connect();
      }
      await this.#sleepUpTo(result instanceof RaftError ? 1_000 : 200);
    }
    client.close();
  }

  /** Acquires the lock, updates the key pair, and then releases the lock or simulates a crash. */
  async #runLockCycle(client: LockClient, clientNumber: number, signal: AbortSignal): Promise<'died' | undefined> {
    const { prefix, ttlMs, prng } = this.#options;
    const lock = await client.lock(`${prefix}lock`, { ttlMs, signal, owner: `client ${clientNumber}` });
    const previousLock = this.#lastAcquiredLock;
    this.#lastAcquiredLock = lock;
    this.counts.taken++;
    if (previousLock !== undefined)
      await this.#checkFormerHolder(client, previousLock, lock).catch(requireExpectedError);
    await this.#updateKeyPair(client, clientNumber, [{ lock: lock.name, token: lock.token }]).catch(
      requireExpectedError,
    );
    await this.#sleepUpTo(nextChance(prng, LONG_HOLD_PROBABILITY) ? 2 * ttlMs : 50);
    if (nextChance(prng, ABANDON_PROBABILITY) && !signal.aborted) {
      this.counts.abandoned++;
      return 'died';
    }
    await lock.release();
    return undefined;
  }

  /** Checks that the previous lock has ended, that the fencing token grew, and that the old token is rejected. */
  async #checkFormerHolder(client: LockClient, previousLock: Lock, { name, token }: Lock): Promise<void> {
    if (previousLock.remainingMs() > 0)
      this.violation ??= `The lock had two holders at once, with tokens ${previousLock.token} and ${token}.`;
    if (token <= previousLock.token)
      this.violation ??= `The fencing token did not increase: it went from ${previousLock.token} to ${token}.`;
    const { applied } = await client.transaction({
      conditions: [{ lock: name, token: previousLock.token }],
      changes: [],
    });
    if (applied) this.violation ??= `The token ${previousLock.token} was accepted after ${token} was issued.`;
    else this.counts.fenced++;
  }

  /** Reads both keys of the current pair, then sets both to one new value, if neither has changed. */
  async #updateKeyPair(
    client: LockClient,
    clientNumber: number,
    fencingConditions: readonly Condition[],
  ): Promise<undefined> {
    const { prefix, clock, history } = this.#options;
    const pairPrefix = `${prefix}pair/${Math.floor(clock.nowMs() / KEY_ROTATION_MS)}/`;
    const keys = [`${pairPrefix}a`, `${pairPrefix}b`] as const;
    const recordRead = history.recordCall(clientNumber, keys[0], { type: 'get' });
    const { items } = JSON.parse(
      decodeUtf8(await client.query(encodeUtf8(JSON.stringify({ op: 'list', prefix: pairPrefix })))),
    );
    const expect: string | null = items[0]?.value ?? null;
    recordRead({ type: 'read', value: expect });
    if (items[0]?.value !== items[1]?.value) this.violation ??= `A client saw a partial transaction in ${pairPrefix}.`;
    const value = `${clientNumber}.${++this.#valueCount}`;
    const unchangedConditions = keys.map((key) => (expect === null ? { key, exists: false } : { key, value: expect }));
    const changes = keys.map((key) => ({ op: 'put' as const, key, value }));
    const recordOutcome = history.recordCall(clientNumber, keys[0], { type: 'cas', expect, value });
    try {
      const result = await client.transaction({ conditions: [...fencingConditions, ...unchangedConditions], changes });
      if (result.applied) {
        recordOutcome({ type: 'done' });
        this.counts.transactions++;
      } else {
        // A refusal for a stale lock token alone says nothing about the value.
        recordOutcome(result.failed.some((condition) => 'key' in condition) ? { type: 'refused' } : undefined);
      }
    } catch (error) {
      if (['outcome-unknown', 'session-expired'].includes(requireExpectedError(error).code))
        recordOutcome({ type: 'unknown' });
      throw error;
    }
  }

  #sleepUpTo(msMax: number): Promise<void> {
    const { clock, prng } = this.#options;
    return sleepOnClock(clock, nextInteger(prng, 1, msMax));
  }
}

/** Returns `error` if an injected fault can explain it, and rethrows it otherwise. */
function requireExpectedError(error: unknown): RaftError {
  if (error instanceof RaftError && error.code !== 'unexpected') return error;
  throw error;
}
