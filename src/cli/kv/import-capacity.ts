// Keeps an import from filling the store, which would stop the writes of every client.

import type { RaftClient } from '../../client/client-types.ts';
import { listKvItems } from '../../client/kv-list.ts';
import { NodeProbe } from '../../client/node-probe.ts';
import { RaftError } from '../../lib/errors.ts';
import { CLIENT_TIMEOUT_MS } from '../../lib/limits.ts';
import { formatBytes } from '../../lib/text/format.ts';
import { DEADLINE_OVERHEAD_BYTES, estimateItemBytes } from '../../machines/kv/item-table.ts';
import { hasLifetime } from '../../machines/kv/key-lifetime.ts';
import { estimateAttachmentBytes } from '../../machines/kv/lease-table.ts';
import type { Credentials } from '../../net/tls/credentials.ts';
import type { Put } from '../../raft/model/transaction.ts';
import { createStateFullError } from '../../raft/runtime/validation.ts';
import type { ServiceStats } from '../../raft/stats.ts';
import { addSuggestions } from '../failure.ts';
import { queryKv } from './kv.ts';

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
  client: Pick<RaftClient, 'query'>,
  puts: ReadonlyMap<string, Put>,
  { bytes, bytesMax, ifAbsent }: Capacity & { readonly ifAbsent: boolean },
): Promise<Iterable<Put>> {
  const freeBytes = Math.max(0, bytesMax - bytes);
  let growth = 0;
  for (const put of puts.values()) growth += estimateBytes(put);
  if (growth <= freeBytes) return puts.values();
  const shrinking: Put[] = [];
  for await (const item of listKvItems(client, { prefix: findCommonPrefix(puts.keys()) })) {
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

function estimateBytes(item: Omit<Put, 'op'>): number {
  return estimateItemBytes(item.key, item.value) + (hasLifetime(item) ? DEADLINE_OVERHEAD_BYTES : 0);
}

function findCommonPrefix([first = '', ...others]: Iterable<string>): string {
  let prefix = first;
  for (const key of others) while (!key.startsWith(prefix)) prefix = prefix.replace(/.$/su, '');
  return prefix;
}
