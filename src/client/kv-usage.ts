import { toRaftError } from '../lib/errors.ts';
import type { KvResponse, UsageRequest, UsageRow, UsageSum } from '../machines/kv/protocol.ts';
import { getField } from '../net/http/json.ts';
import type { RaftClient, ReadOptions } from './client-types.ts';
import { createNotKvStoreError, createOldNodesError, parseKvResponse } from './kv-response.ts';

export type { UsageRow };

const ROWS_MAX = 1_000;

export interface Usage {
  readonly prefix: string;
  /** The rows with the most bytes, largest first, and equal ones in key order. At most 1,000. */
  readonly rows: readonly UsageRow[];
  /** The sum of the other rows. */
  readonly rest: UsageSum & { readonly rows: number };
  readonly total: UsageSum;
  readonly isComplete: boolean;
}

type Reader = Pick<RaftClient, 'query'>;

/**
 * Sums the keys under `prefix` by their next segment, and yields the result so far after each step. The steps are stale
 * reads by default, each of its own state. Errors: `unsupported` below `TOUCH_LEVEL`, and those of `query`.
 */
export async function* readUsage(client: Reader, prefix: string, options?: ReadOptions): AsyncGenerator<Usage, void> {
  let largest: UsageRow[] = [];
  /** The last row so far, which the next step may continue. It is kept however small it is. */
  let open: UsageRow | undefined;
  let total: UsageSum = { keys: 0, bytes: 0, expiring: 0 };
  let rowCount = 0;
  for (let after: string | undefined = ''; after !== undefined;) {
    const minBytes = (largest[ROWS_MAX - 1]?.bytes ?? 0) + 1;
    const step = await fetchStep(client, { prefix, after, minBytes }, { consistency: 'stale', ...options });
    const added = [...step.rows];
    if (open !== undefined && open.name === added[0]?.name) {
      added[0] = { ...open, ...addSums(open, added[0]) };
      rowCount--;
    } else if (open !== undefined) added.unshift(open);
    open = added.pop();
    largest = selectLargest([...largest, ...added]);
    total = addSums(total, step.total);
    rowCount += step.total.rows;
    after = step.next;
    const rows = open === undefined ? largest : selectLargest([...largest, open]);
    const rest = { rows: rowCount - rows.length, ...rows.reduce((sum, row) => addSums(sum, row, -1), total) };
    yield { prefix, rows, rest, total, isComplete: after === undefined };
  }
}

/** Counts in steps, each of its own state. Errors: those of `readUsage`. */
export async function countKeys(client: Reader, prefix: string, options?: ReadOptions): Promise<number> {
  let count = 0;
  for (let after: string | undefined = ''; after !== undefined;) {
    const step = await fetchStep(client, { prefix, after, minBytes: Number.MAX_SAFE_INTEGER }, options);
    count += step.total.keys;
    after = step.next;
  }
  return count;
}

function selectLargest(rows: UsageRow[]): UsageRow[] {
  return rows.sort((a, b) => b.bytes - a.bytes).slice(0, ROWS_MAX);
}

function addSums(a: UsageSum, b: UsageSum, sign = 1): UsageSum {
  return { keys: a.keys + sign * b.keys, bytes: a.bytes + sign * b.bytes, expiring: a.expiring + sign * b.expiring };
}

async function fetchStep(
  client: Reader,
  fields: Omit<UsageRequest, 'op'>,
  options: ReadOptions | undefined,
): Promise<KvResponse<'usage'>> {
  const query = JSON.stringify({ op: 'usage', ...fields });
  const response = await client.query(query, { ...options, machine: 'kv' }).catch((error: unknown) => {
    // A node of the last release does not know the operation.
    throw toRaftError(error).message.startsWith('Invalid query: expected ') ? createOldNodesError() : error;
  });
  const step = parseKvResponse(response);
  if (!Array.isArray(getField(step, 'rows'))) throw createNotKvStoreError();
  return step as KvResponse<'usage'>;
}
