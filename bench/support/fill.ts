/** Fills raft and etcd with the same transactions. */
import { setTimeout as sleep } from 'node:timers/promises';
import { openEtcd3 } from './clients.ts';
import type { Cluster } from './compared-cluster.ts';

export interface Size {
  readonly keys: number;
  readonly valueBytes: number;
}

/** etcd allows 128. */
const TRANSACTION_KEYS = 100;
const WAIT_MS_MAX = 30 * 60_000;

/** Puts each key once, then overwrites keys until `isEnough`. Returns the number of puts. */
export async function fill(
  cluster: Cluster,
  { keys, valueBytes }: Size,
  isEnough = (_puts: number) => true,
): Promise<number> {
  const { url } = await cluster.waitForLeader();
  const etcd = cluster.system === 'raft' ? undefined : openEtcd3(url, undefined);
  const value = 'x'.repeat(valueBytes);
  let puts = 0;
  for (; puts < keys || !isEnough(puts); puts += TRANSACTION_KEYS) {
    // The multiplication scatters the keys, as random ids would be.
    const batch = Array.from(
      { length: TRANSACTION_KEYS },
      (_, i) => `size/${Math.imul((puts + i) % keys, 0x9e3779b1) >>> 0}`,
    );
    await waitFor(async () => {
      if (etcd !== undefined) {
        const success = batch.map((key) => ({ request_put: { key: Buffer.from(key), value: Buffer.from(value) } }));
        return await etcd.kv.txn({ success });
      }
      const body = JSON.stringify({ op: 'txn', changes: batch.map((key) => ({ op: 'put', key, value })) });
      return await fetchJson(`${url}/raft/command`, { method: 'POST', body });
    });
  }
  etcd?.close();
  return puts;
}

/** Repeats `attempt` while it rejects or returns false. */
export async function waitFor<T>(attempt: () => Promise<T | false>, pauseMs = 500): Promise<T> {
  let cause: unknown;
  for (const endMs = performance.now() + WAIT_MS_MAX; performance.now() < endMs; await sleep(pauseMs)) {
    try {
      const result = await attempt();
      if (result !== false) return result;
    } catch (error) {
      cause = error;
    }
  }
  throw new Error(`This did not succeed in time: ${attempt}`, { cause });
}

export async function fetchJson<T>(url: string, request?: RequestInit): Promise<T> {
  const response = await fetch(url, request);
  if (!response.ok) throw new Error(await response.text());
  return (await response.json()) as T;
}
