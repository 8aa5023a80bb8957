// Applies any number of changes: in one transaction if they fit, and otherwise in many small ones.

import type { RaftClient } from '../../client/client-types.ts';
import { RaftError } from '../../lib/errors.ts';
import { COMMAND_BYTES_MAX, TRANSACTION_ITEMS_MAX } from '../../lib/limits.ts';
import { pluralize } from '../../lib/text/pluralize.ts';
import { encodeKvRequest, type KvRequest } from '../../machines/kv/protocol.ts';
import type { Condition, Write } from '../../raft/model/transaction.ts';
import { addSuggestions } from '../failure.ts';
import { ProgressBar } from '../io/progress-bar.ts';
import { sendKvCommand } from './kv.ts';

export type Put = Extract<Write, { op: 'put' }>;

type Changes = Iterable<Write> | AsyncIterable<Write>;

/** A node sends no heartbeats while it applies an entry, so changes that cannot be atomic go in smaller parts. */
const PART_ITEMS_MAX = 1_000;

const REPEAT_SUGGESTION = 'To finish, run the command again.';
const FULL_STORE_TEXT = 'The store is now full, and refuses the puts and locks of all clients.';

export class BulkWrite {
  /** How many changes the cluster has confirmed. */
  count = 0;
  /** How many changes were left out because of `ifAbsent`. */
  existingCount = 0;
  /** The index of the last confirmed transaction. */
  index: number | null = null;
  firstIndex: number | undefined;
  #lastKey: string | undefined;
  #inFlightCount = 0;
  readonly #verb: string;
  readonly #bar: ProgressBar;
  readonly #ifAbsent: boolean;

  constructor(verb: 'Deleted' | 'Imported', { ifAbsent = false } = {}) {
    this.#ifAbsent = ifAbsent;
    this.#verb = verb;
    this.#bar = new ProgressBar(verb, (_, { done }) => pluralize(done, 'key'));
  }

  /** Sends one transaction at a time, so that other clients' writes get in between, and a failure leaves no gaps. */
  async send(client: RaftClient, changes: Changes, total?: number): Promise<void> {
    try {
      for await (const batch of splitIntoBatches(changes, this.#ifAbsent)) {
        for (let rest = batch; rest.length > 0; ) rest = await this.#sendBatch(client, rest);
        this.#lastKey = batch.at(-1)?.key;
        this.#bar.draw({ done: this.count + this.existingCount, total });
      }
    } catch (error) {
      if (!(error instanceof RaftError)) throw error;
      if (error.code !== 'outcome-unknown' && error.code !== 'session-expired') this.#inFlightCount = 0;
      if (this.count + this.#inFlightCount === 0) throw error;
      const cause = error.code === 'state-full' ? FULL_STORE_TEXT : `The last request failed: ${error.message}`;
      throw addSuggestions(error, [REPEAT_SUGGESTION], `${this.#describeProgress()} ${cause}`);
    } finally {
      this.#bar.clear();
    }
  }

  /** If existing keys made the transaction fail, returns the other changes. */
  async #sendBatch(client: RaftClient, batch: readonly Write[]): Promise<readonly Write[]> {
    this.#inFlightCount = batch.length;
    const { index, response } = await sendKvCommand(client, buildCommand(batch, this.#ifAbsent));
    this.#inFlightCount = 0;
    const existing = new Set('failed' in response ? response.failed : []);
    if ('swapped' in response && !response.swapped) existing.add(0);
    this.existingCount += existing.size;
    if (existing.size > 0) return batch.filter((_, position) => !existing.has(position));
    this.index = index;
    this.firstIndex ??= index;
    this.count += batch.length;
    return [];
  }

  /** Erases the progress bar, and returns the notice to print in its place. */
  readonly describeInterruption = (): string => {
    this.#bar.clear();
    return `Interrupted. ${this.#describeProgress()} ${REPEAT_SUGGESTION}`;
  };

  #describeProgress(): string {
    const position = this.#lastKey === undefined ? '' : `, through ${JSON.stringify(this.#lastKey)}`;
    const doubt = this.#inFlightCount === 0 ? '' : `, and possibly ${this.#inFlightCount} more`;
    return `${this.#verb} ${pluralize(this.count, 'key')}${position}${doubt}.`;
  }
}

/** Returns the size of a change that is sent alone, with JSON's escapes. */
export function countChangeBytes(change: Write, ifAbsent = false): number {
  return countJsonBytes(buildCommand([change], ifAbsent));
}

function countJsonBytes(value: object): number {
  return Buffer.byteLength(JSON.stringify(value));
}

/** A single change is sent bare, because the largest values leave no room for a transaction around them. */
function buildCommand(changes: readonly Write[], ifAbsent: boolean): KvRequest {
  const only = changes.length === 1 ? changes[0] : undefined;
  if (only === undefined) return { op: 'txn', conditions: ifAbsent ? changes.map(buildAbsence) : [], changes };
  return ifAbsent && only.op === 'put' ? { ...only, op: 'cas', expect: null } : only;
}

function buildAbsence({ key }: Write): Condition {
  return { key, exists: false };
}

async function* splitIntoBatches(changes: Changes, ifAbsent: boolean): AsyncGenerator<readonly Write[]> {
  const bytesMax = COMMAND_BYTES_MAX - encodeKvRequest(buildCommand([], ifAbsent)).length;
  let batch: Write[] = [];
  let batchBytes = 0;
  let isAtomic = true;
  for await (const change of changes) {
    const bytes = countJsonBytes(change) + (ifAbsent ? countJsonBytes(buildAbsence(change)) + ','.length : 0);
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

function* splitIntoParts(batch: readonly Write[]): Generator<readonly Write[]> {
  for (let at = 0; at < batch.length; at += PART_ITEMS_MAX) yield batch.slice(at, at + PART_ITEMS_MAX);
}
