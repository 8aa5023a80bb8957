// Applies any number of changes: in one transaction if they fit, and otherwise in many small ones.

import { RaftError } from '../lib/errors.ts';
import { COMMAND_BYTES_MAX, TRANSACTION_ITEMS_MAX } from '../lib/limits.ts';
import { isSparedKey, RESERVED_PREFIX } from '../lib/reserved-prefix.ts';
import { pluralize } from '../lib/text/pluralize.ts';
import { hasLifetime } from '../machines/kv/key-lifetime.ts';
import { encodeKvRequest, type KvRequest, type KvResponse } from '../machines/kv/protocol.ts';
import { getField, tryParseJsonBytes } from '../net/http/json.ts';
import { DEADLINE_LEVEL } from '../raft/model/level.ts';
import type { Condition, Write } from '../raft/model/transaction.ts';
import type { CallOptions, RaftClient, RequestCallOptions } from './client-types.ts';
import { listKvItems } from './kv-list.ts';
import { parseKvResponse } from './kv-response.ts';

interface Client extends Pick<RaftClient, 'query'> {
  command(command: Uint8Array, options: RequestCallOptions): Promise<{ index: number; response: Uint8Array }>;
  /** Absent in `testStore`, which has all features. */
  readonly level?: number;
}

export type KeyWrite = Extract<Write, { op: 'put' | 'delete' }>;
type Changes = Iterable<KeyWrite> | AsyncIterable<KeyWrite>;

/** A node sends no heartbeats while it applies an entry, so changes that cannot be atomic go in smaller parts. */
const PART_ITEMS_MAX = 1_000;

/** How often writers may get ahead of the deletion of a prefix. */
const BURSTS_MAX = 3;

const FULL_STORE_TEXT = 'The store is now full, and refuses the puts and locks of all clients.';

export type GetCondition = (key: string) => Condition;

export const requireAbsence: GetCondition = (key) => ({ key, exists: false });

interface BatchOptions {
  readonly verb: 'Deleted' | 'Imported' | 'Restored';
  /** How to finish after a failure. */
  readonly suggestion: string;
  /** A change is left out unless the condition for its key holds. */
  readonly getCondition?: GetCondition | undefined;
  /** Applies to each request. */
  readonly call?: CallOptions;
  readonly bar?: { draw(progress: { done: number; total: number | undefined }): void; clear(): void };
}

export class BatchWriter {
  /** How many changes the cluster has confirmed. */
  count = 0;
  /** The keys whose changes were left out because of `getCondition`. */
  readonly skippedKeys: string[] = [];
  /** How many keys under `RESERVED_PREFIX` were kept. */
  sparedCount = 0;
  /** The index of the last confirmed transaction. */
  index: number | null = null;
  firstIndex: number | undefined;
  #lastKey: string | undefined;
  #inFlightCount = 0;
  #isDeletingPrefix = false;
  protected readonly options: BatchOptions;

  constructor(options: BatchOptions) {
    this.options = options;
  }

  /** A listing downloads the values too, so it is the second choice. */
  async deletePrefix(client: Client, prefix: string): Promise<number> {
    if (!(await this.#tryDeletePrefix(client, prefix))) await this.send(client, this.listDeletions(client, prefix));
    return this.count;
  }

  /** Passes over the keys once. Errors: `too-many` if writers keep ahead of it, so that it might never finish. */
  async *listDeletions(client: Client, prefix: string): AsyncGenerator<KeyWrite> {
    let [newKeysLeft, burstCount] = [TRANSACTION_ITEMS_MAX, 0];
    let burstIndex: number | null = null;
    for await (const { key, index } of listKvItems(client, { ...this.options.call, prefix })) {
      // Each old key allows one new key. A new key cannot be skipped, because it may be an old one with a new value.
      newKeysLeft += index > (burstIndex ?? this.firstIndex ?? index) ? -1 : 1;
      if (newKeysLeft < 0) {
        if (++burstCount > BURSTS_MAX) throw new RaftError('too-many', 'Keys are written too fast. Stop the writers.');
        // The writers may have finished, so what they have written until now counts as old.
        [newKeysLeft, burstIndex] = [TRANSACTION_ITEMS_MAX, this.index];
      }
      if (isSparedKey(key, prefix)) this.sparedCount++;
      else yield { op: 'delete', key };
    }
  }

  /** Deletes a prefix in one command. Returns false, with nothing deleted, if the keys must be sent one by one. */
  async #tryDeletePrefix(client: Client, prefix: string): Promise<boolean> {
    // Only a listing can count the spared keys.
    if (RESERVED_PREFIX.startsWith(prefix)) return false;
    if ((await listKvItems(client, { ...this.options.call, prefix, limit: 1 }).next()).done) return true;
    if ((client.level ?? DEADLINE_LEVEL) < DEADLINE_LEVEL) return false;
    this.#isDeletingPrefix = true;
    const { response, index } = await this.#command(client, { op: 'deletePrefix', prefix });
    this.#isDeletingPrefix = false;
    if (getField(getField(tryParseJsonBytes(response), 'error'), 'code') === 'too-many-keys') return false;
    this.count = (parseKvResponse(response) as KvResponse<'deletePrefix'>).deleted;
    if (this.count > 0) [this.index, this.firstIndex] = [index, index];
    return true;
  }

  /** Sends one transaction at a time, so that other clients' writes get in between, and a failure leaves no gaps. */
  async send(client: Client, changes: Changes, total?: number, ttlMs?: number): Promise<void> {
    const { getCondition, bar } = this.options;
    try {
      for await (const batch of splitIntoBatches(changes, getCondition, ttlMs)) {
        for (let rest = batch; rest.length > 0;) rest = await this.#sendBatch(client, rest, ttlMs);
        this.#lastKey = batch.at(-1)?.key;
        bar?.draw({ done: this.count + this.skippedKeys.length, total });
      }
    } catch (error) {
      if (!(error instanceof RaftError)) throw error;
      if (error.code !== 'outcome-unknown' && error.code !== 'session-expired') this.#inFlightCount = 0;
      if (this.count + this.#inFlightCount === 0) throw error;
      const cause = error.code === 'state-full' ? FULL_STORE_TEXT : `The last request failed: ${error.message}`;
      const suggestions = [...error.suggestions, ...this.listNextSteps()];
      throw new RaftError(error.code, `${this.describeProgress()} ${cause}`, { suggestions, cause: error });
    } finally {
      bar?.clear();
    }
  }

  /** If conditions made the transaction fail, returns the other changes. */
  async #sendBatch(client: Client, batch: readonly KeyWrite[], ttlMs?: number): Promise<readonly KeyWrite[]> {
    this.#inFlightCount = batch.length;
    const command = buildCommand(batch, this.options.getCondition, ttlMs);
    const { index, response: bytes } = await this.#command(client, command);
    const response = parseKvResponse(bytes) as KvResponse<'txn' | 'cas' | 'put' | 'delete'>;
    this.#inFlightCount = 0;
    const failed = new Set('failed' in response ? response.failed : []);
    if ('swapped' in response && !response.swapped) failed.add(0);
    for (const [position, { key }] of batch.entries()) if (failed.has(position)) this.skippedKeys.push(key);
    if (failed.size > 0) return batch.filter((_, position) => !failed.has(position));
    this.index = index;
    this.firstIndex ??= index;
    this.count += batch.length;
    return [];
  }

  #command(client: Client, request: KvRequest) {
    return client.command(encodeKvRequest(request), { ...this.options.call, machine: 'kv' });
  }

  protected listNextSteps(): readonly string[] {
    return [this.options.suggestion];
  }

  protected describeProgress(): string {
    if (this.#isDeletingPrefix) return 'Either all keys were deleted, or none.';
    const position = this.#lastKey === undefined ? '' : `, through ${JSON.stringify(this.#lastKey)}`;
    const doubt = this.#inFlightCount === 0 ? '' : `, and possibly ${this.#inFlightCount} more`;
    return `${this.options.verb} ${pluralize(this.count, 'key')}${position}${doubt}.`;
  }
}

/** Returns the size of a change that is sent alone, with JSON's escapes. */
export function countChangeBytes(change: KeyWrite, ifAbsent = false): number {
  return countJsonBytes(buildCommand([change], ifAbsent ? requireAbsence : undefined));
}

function countJsonBytes(value: object): number {
  return Buffer.byteLength(JSON.stringify(value));
}

/** A single change is sent bare, because the largest values leave no room for a transaction around them. */
function buildCommand(changes: readonly KeyWrite[], getCondition?: GetCondition, ttlMs?: number): KvRequest {
  const conditions = getCondition ? changes.map(({ key }) => getCondition(key)) : [];
  const [only, condition] = changes.length === 1 && ttlMs === undefined ? [changes[0], conditions[0]] : [];
  if (only === undefined || (only.op === 'put' && hasLifetime(only))) return { op: 'txn', conditions, changes, ttlMs };
  if (condition === undefined) return only;
  return only.op === 'put' && 'exists' in condition && !condition.exists
    ? { ...only, op: 'cas', expect: null }
    : { op: 'txn', conditions, changes };
}

async function* splitIntoBatches(
  changes: Changes,
  getCondition: GetCondition | undefined,
  ttlMs?: number,
): AsyncGenerator<readonly KeyWrite[]> {
  const bytesMax = COMMAND_BYTES_MAX - encodeKvRequest(buildCommand([], getCondition, ttlMs)).length;
  let batch: KeyWrite[] = [];
  let batchBytes = 0;
  let isAtomic = true;
  for await (const change of changes) {
    const bytes = countJsonBytes(change) + (getCondition ? countJsonBytes(getCondition(change.key)) + ','.length : 0);
    if (batch.length === TRANSACTION_ITEMS_MAX || (batch.length > 0 && batchBytes + bytes > bytesMax)) {
      yield* splitIntoParts(batch);
      isAtomic = false;
      batch = [];
      batchBytes = 0;
    }
    batch.push(change);
    batchBytes += bytes + ','.length;
  }
  if (batch.length > 0) yield* isAtomic ? [batch] : splitIntoParts(batch);
}

function* splitIntoParts(batch: readonly KeyWrite[]): Generator<readonly KeyWrite[]> {
  for (let at = 0; at < batch.length; at += PART_ITEMS_MAX) yield batch.slice(at, at + PART_ITEMS_MAX);
}
