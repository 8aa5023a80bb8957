// Compares an import with the store: what it replaces, and whether it fits. A full store stops every client's writes.

import type { RaftClient } from '../../client/client-types.ts';
import { NodeProbe } from '../../client/node-probe.ts';
import { RaftError } from '../../lib/errors.ts';
import { CLIENT_TIMEOUT_MS, LIST_ITEMS_MAX } from '../../lib/limits.ts';
import { formatBytes } from '../../lib/text/format.ts';
import { DEADLINE_OVERHEAD_BYTES, estimateItemBytes } from '../../machines/kv/item-table.ts';
import { hasLifetime } from '../../machines/kv/key-lifetime.ts';
import { estimateAttachmentBytes } from '../../machines/kv/lease-table.ts';
import type { KvListItem } from '../../machines/kv/protocol.ts';
import type { Credentials } from '../../net/tls/credentials.ts';
import type { Put } from '../../raft/model/transaction.ts';
import { createStateFullError } from '../../raft/runtime/validation.ts';
import type { ServiceStats } from '../../raft/stats.ts';
import { addSuggestions } from '../failure.ts';
import { queryKv } from './kv.ts';

/** A request costs about as much as this many items. */
const PAGE_ITEMS_PER_KEY = 300;

type Reader = Pick<RaftClient, 'query'>;
type Capacity = NonNullable<ServiceStats['state']>;

/** Asks the leader, because only its limit counts. Scoped callers may not read statistics. */
export async function fetchCapacity(
  client: RaftClient,
  servers: readonly string[],
  credentials?: Credentials,
): Promise<Capacity | undefined> {
  if (credentials?.identity.caller?.scope !== undefined) return undefined;
  // The read waits until there is a leader, and it has applied its log.
  await queryKv(client, { op: 'get', key: 'raft/' }, 'linearizable');
  using probe = new NodeProbe(credentials);
  const controller = new AbortController();
  const options = { timeoutMs: CLIENT_TIMEOUT_MS, signal: controller.signal };
  const fetchVia = async (server: string) => {
    const { leaderId } = await client.status(server, options);
    const result = leaderId === null ? undefined : await probe.fetchReportVia(server, leaderId, options);
    if (result?.type !== 'report') throw new RaftError('no-leader', `${server} has no report of the leader.`);
    return result.report.stats.state;
  };
  // The first answer wins, so that a hung node costs no time.
  const capacity = await Promise.any(servers.map(fetchVia)).catch(() => undefined);
  controller.abort();
  return capacity;
}

/** Returns the puts in an order that stays within the capacity. Throws `state-full` if their net growth exceeds it. */
export async function fitIntoStore(
  client: Reader,
  puts: ReadonlyMap<string, Put>,
  { bytes, bytesMax, ifAbsent }: Capacity & { readonly ifAbsent: boolean },
): Promise<Iterable<Put>> {
  const freeBytes = Math.max(0, bytesMax - bytes);
  let growth = 0;
  for (const put of puts.values()) growth += estimateBytes(put);
  if (growth <= freeBytes) return puts.values();
  const shrinking: Put[] = [];
  for await (const item of listExistingItems(client, puts)) {
    const { key, value, lease } = item;
    const put = puts.get(key);
    if (put === undefined) continue;
    const newBytes = estimateBytes(put);
    const oldBytes =
      lease === undefined ? estimateBytes(item) : estimateItemBytes(key, value) + estimateAttachmentBytes(key);
    growth -= ifAbsent ? newBytes : oldBytes;
    if (oldBytes > newBytes) shrinking.push(put);
  }
  if (growth <= freeBytes) return new Set([...shrinking, ...puts.values()]);
  const [added, free, limit] = [growth, freeBytes, bytesMax].map((bytes) => formatBytes(bytes, 'binary'));
  const sizes = `it adds ${added}, and the store has ${free} free of ${limit}`;
  const error = createStateFullError(bytesMax, /* isStore */ true);
  throw addSuggestions(error, [], `The import does not fit: ${sizes}. Nothing was imported.`);
}

export async function countExistingKeys(client: Reader, puts: ReadonlyMap<string, Put>): Promise<number> {
  let count = 0;
  for await (const _ of listExistingItems(client, puts)) count++;
  return count;
}

/** Each page begins just before the next key of the import, so that a few keys do not download a large store. */
async function* listExistingItems(client: Reader, puts: ReadonlyMap<string, Put>): AsyncGenerator<KvListItem> {
  const prefix = findCommonPrefix(puts.keys());
  const keys = [...puts.keys()].sort();
  let [lastKey, lastPosition] = ['', 0];
  for (const [position, key] of keys.entries()) {
    if (key <= lastKey) continue;
    // Pages stay small while they pass few of the import's keys.
    let limit = Math.min(keys.length - position, PAGE_ITEMS_PER_KEY * Math.max(1, position - lastPosition));
    for (lastPosition = position; lastKey < key; limit *= 4) {
      const after = [lastKey, computeKeyBefore(key)].sort()[1] || null;
      const query = { op: 'list', prefix, after, limit: Math.min(limit, LIST_ITEMS_MAX) } as const;
      const { items, more } = await queryKv(client, query, 'linearizable');
      yield* items.filter((item) => puts.has(item.key));
      if (!more) return;
      lastKey = items.at(-1)?.key ?? key;
    }
  }
}

/** Only a character below the surrogates can be lowered without changing how it sorts. */
function computeKeyBefore(key: string): string {
  const code = key.charCodeAt(key.length - 1);
  return dropLastCharacter(key) + (code > 0 && code < 0xd800 ? `${String.fromCharCode(code - 1)}\uffff` : '');
}

function dropLastCharacter(text: string): string {
  return text.replace(/.$/su, '');
}

function estimateBytes(item: Omit<Put, 'op'>): number {
  return estimateItemBytes(item.key, item.value) + (hasLifetime(item) ? DEADLINE_OVERHEAD_BYTES : 0);
}

function findCommonPrefix([first = '', ...others]: Iterable<string>): string {
  let prefix = first;
  for (const key of others) while (!key.startsWith(prefix)) prefix = dropLastCharacter(prefix);
  return prefix;
}
