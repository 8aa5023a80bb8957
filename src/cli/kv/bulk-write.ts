// Applies any number of changes: in one transaction if they fit, and otherwise in many small ones.

import type { RaftClient } from '../../client/client-types.ts';
import { RaftError } from '../../lib/errors.ts';
import { COMMAND_BYTES_MAX, TRANSACTION_ITEMS_MAX } from '../../lib/limits.ts';
import { pluralize } from '../../lib/text/pluralize.ts';
import { encodeKvRequest, type KvRequest } from '../../raft/kv/protocol.ts';
import type { Write } from '../../raft/model/transaction.ts';
import { addSuggestions } from '../failure.ts';
import { ProgressBar } from '../io/progress-bar.ts';
import { sendKvCommand } from './kv.ts';

type Changes = Iterable<Write> | AsyncIterable<Write>;

/** A node sends no heartbeats while it applies an entry, so changes that cannot be atomic go in smaller parts. */
const PART_ITEMS_MAX = 1_000;

const REPEAT_SUGGESTION = 'To finish, run the command again.';

export class BulkWrite {
  /** How many changes the cluster has confirmed. */
  count = 0;
  /** The index of the last confirmed transaction. */
  index: number | null = null;
  #lastKey: string | undefined;
  #inFlightCount = 0;
  readonly #verb: string;
  readonly #bar: ProgressBar;

  constructor(verb: 'Deleted' | 'Imported') {
    this.#verb = verb;
    this.#bar = new ProgressBar(verb, (_, { done }) => pluralize(done, 'key'));
  }

  /** Sends one transaction at a time, so that other clients' writes get in between, and a failure leaves no gaps. */
  async send(client: RaftClient, changes: Changes, total?: number): Promise<void> {
    try {
      for await (const batch of splitIntoBatches(changes)) {
        this.#inFlightCount = batch.length;
        this.index = (await sendKvCommand(client, buildCommand(batch))).index;
        this.#inFlightCount = 0;
        this.count += batch.length;
        this.#lastKey = batch.at(-1)?.key;
        this.#bar.draw({ done: this.count, total });
      }
    } catch (error) {
      if (!(error instanceof RaftError)) throw error;
      if (error.code !== 'outcome-unknown' && error.code !== 'session-expired') this.#inFlightCount = 0;
      if (this.count + this.#inFlightCount === 0) throw error;
      const message = `${this.#describeProgress()} The last request failed: ${error.message}`;
      throw addSuggestions(error, [REPEAT_SUGGESTION], message);
    } finally {
      this.#bar.clear();
    }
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

/** Returns the size of a change as it is sent, with JSON's escapes. */
export function countChangeBytes(change: Write): number {
  return Buffer.byteLength(JSON.stringify(change));
}

/** A single change is sent bare, because the largest values leave no room for a transaction around them. */
function buildCommand(changes: readonly Write[]): KvRequest {
  const [first] = changes;
  return first !== undefined && changes.length === 1 ? first : { op: 'txn', conditions: [], changes };
}

async function* splitIntoBatches(changes: Changes): AsyncGenerator<readonly Write[]> {
  const bytesMax = COMMAND_BYTES_MAX - encodeKvRequest(buildCommand([])).length;
  let batch: Write[] = [];
  let batchBytes = 0;
  let isAtomic = true;
  for await (const change of changes) {
    const bytes = countChangeBytes(change);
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
