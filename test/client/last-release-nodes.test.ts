import { expect, it } from 'vitest';
import { KvClient } from '../../src/client/kv-client.ts';
import { KvMachine } from '../../src/machines/kv/kv-machine.ts';
import { systemClock } from '../../src/raft/clock.ts';
import { logIndex } from '../../src/raft/model/brands.ts';
import { DEADLINE_LEVEL } from '../../src/raft/model/level.ts';

/** A node that supports only level 5 takes a command of level 6 for an invalid one, and lets the store refuse it. */
class LastReleaseStore extends KvClient {
  readonly #machine = new KvMachine();
  #index = 0;

  async command(command: Uint8Array) {
    const index = logIndex(++this.#index);
    return { index, response: this.#machine.apply(index, command, DEADLINE_LEVEL, Date.now()) };
  }

  async query(query: Uint8Array) {
    return this.#machine.query(query);
  }
}

const store = new LastReleaseStore(systemClock, 'test');

it.each([
  ['touch', () => store.touch('a', { ttlMs: 5_000 })],
  ['incrementItem', () => store.incrementItem('a')],
  ['min', () => store.increment('a', -1, { min: 0 })],
  ['a short TTL', () => store.put('a', '1', { ttlMs: 999 })],
])('%s names the upgrade', async (_, call) => {
  await expect(call()).rejects.toMatchObject({
    code: 'unsupported',
    suggestions: [expect.stringContaining('raft upgrade finish')],
  });
});

it('a TTL that is a fraction or null needs no upgrade, because the client corrects it', async () => {
  const changes = [
    { op: 'put', key: 'fraction', value: '1', ttlMs: 1_000.1 },
    { op: 'increment', key: 'null', ttlMs: null as never },
  ] as const;
  expect(await store.transaction({ changes })).toMatchObject({ applied: true });
  expect(await store.increment('n', 1, { ttlMs: 2_000.5 })).toBe(1);
});

it.each([0, -5, Number.NaN, 366 * 86_400_000, null])('a touch with the TTL %s is a usage error', async (ttlMs) => {
  await expect(store.touch('a', { ttlMs: ttlMs as number })).rejects.toMatchObject({ code: 'usage' });
});
