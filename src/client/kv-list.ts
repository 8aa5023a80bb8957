import { LIST_ITEMS_MAX } from '../lib/limits.ts';
import { getField } from '../net/http/json.ts';
import type { Consistency } from '../raft/service.ts';
import type { RaftClient } from './client-types.ts';
import { answerIn, otherMachine } from './kv-answer.ts';

export interface ListedItem {
  readonly key: string;
  readonly value: string;
  /** The index of the log entry that set the value. */
  readonly index: number;
  readonly lease?: number;
}

export interface ListOptions {
  readonly prefix: string;
  readonly limit?: number | undefined;
  readonly consistency?: Consistency;
}

/** The items of the key-value store with a prefix, in order, page by page. */
export async function* listItems(
  client: Pick<RaftClient, 'query'>,
  { prefix, limit = Number.POSITIVE_INFINITY, ...options }: ListOptions,
): AsyncGenerator<ListedItem, void> {
  let after: string | undefined;
  for (let left = limit; left > 0; ) {
    const query = { op: 'list', prefix, after, limit: Math.min(left, LIST_ITEMS_MAX) };
    const answer = answerIn(await client.query(JSON.stringify(query), options));
    const items = getField(answer, 'items');
    if (!Array.isArray(items)) throw otherMachine();
    yield* items;
    left -= items.length;
    after = items.at(-1)?.key;
    if (getField(answer, 'more') !== true || after === undefined) return;
  }
}
