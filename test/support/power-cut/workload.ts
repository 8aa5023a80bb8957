import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { eventually } from '../eventually.ts';
import { request } from './nodes.ts';

/** The serial number of each key's last acknowledged write. A value begins with its serial number. */
export type Writes = ReadonlyMap<string, number>;

/** Writes through node 1, and remembers what was acknowledged. */
export class Workload {
  readonly acknowledged = new Map<string, number>();
  #serial = 0;

  /** Four clients each add a key in every round, and overwrite one of `bytes`, so that the state stays small. */
  async write(rounds = 2, bytes = 0): Promise<void> {
    const runClient = async (client: number) => {
      for (let round = 0; round < rounds; round++) {
        await this.#put(`added-${this.#serial}`, 0);
        await this.#put(`overwritten-${client}`, bytes);
      }
    };
    await Promise.all([1, 2, 3, 4].map(runClient));
  }

  /** Returns the HTTP status. */
  async tryPut(key: string, bytes: number): Promise<number> {
    const serial = ++this.#serial;
    const { ok, status } = await request(1, `/kv/${key}`, { method: 'PUT', body: `${serial} `.padEnd(bytes, 'x') });
    if (ok) this.acknowledged.set(key, serial);
    return status;
  }

  async #put(key: string, bytes: number): Promise<void> {
    await eventually(`${key} is written`, async () => (await this.tryPut(key, bytes)) < 300 || undefined);
  }
}

/** Checks that the cluster accepts a write, and that node `id` itself has all of `writes`. */
export async function requireWrites(writes: Writes, id = 1): Promise<void> {
  const newKey = randomUUID();
  const read = (key: string) => request(id, `/kv/${key}?consistency=stale`);
  const write = () => request(id, `/kv/${newKey}`, { method: 'PUT', body: 'x' });
  await eventually('the cluster accepts a write', async () => (await write()).ok || undefined);
  await eventually(`node ${id} applies that write`, async () => (await read(newKey)).ok || undefined);
  let lost = 0;
  for (const [key, serial] of writes) {
    const found = await eventually(`${key} is read`, async () => {
      const { ok, status, text } = await read(key);
      if (status === 404) return 0;
      return ok ? Number.parseInt(text, 10) : undefined;
    });
    if (!(found >= serial)) lost++;
  }
  assert(lost === 0, `Node ${id} lost ${lost} of ${writes.size} acknowledged keys`);
}
