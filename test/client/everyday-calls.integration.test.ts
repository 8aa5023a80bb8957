import { expect, it, vi } from 'vitest';
import { listWithIndex, startNode, withLock } from '../../src/index.ts';
import { eventually } from '../support/eventually.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';

async function startStore() {
  const node = await startNode({ dataDir: temporaryDirectory(), listen: '127.0.0.1:0' });
  await node.ready({ timeoutMs: 60_000 });
  return node;
}

it('put gives its key a TTL or a lease', async () => {
  await using node = await startStore();
  const { client } = node;
  const lease = await client.lease({ ttlMs: 600_000 });
  await client.put('kept', '1', { ttlMs: undefined });
  await client.put('timed', '1', { ttlMs: 1_000 });
  await client.put('leased', '1', { lease: lease.id });

  await eventually('the TTL passes', async () => (await client.get('timed')) === undefined);
  expect(await client.get('leased')).toBe('1');
  await lease.release();

  expect([...(await client.list()).keys()]).toEqual(['kept']);
  await expect(client.put('leased', '2', { lease: lease.id })).rejects.toMatchObject({ code: 'lease-lost' });
});

it('put rejects, and writes nothing, if a condition fails', async () => {
  await using node = await startStore();
  const { client } = node;
  const conditions = [{ key: 'owner', exists: false }];
  const { index } = await client.put('owner', 'ann', { conditions });

  await expect(client.put('owner', 'bob', { conditions })).rejects.toMatchObject({ code: 'answered-no' });
  await expect(client.put('owner', 'bob', { conditions: [], signal: AbortSignal.abort() })).rejects.toThrow();

  expect(await client.get('owner')).toBe('ann');
  expect(await client.put('owner', 'cy', { conditions: [{ key: 'owner', index }] })).toStrictEqual({
    index: index + 2,
  });
});

it('list ends at its limit', async () => {
  await using node = await startStore();
  for (const key of ['c', 'a', 'b']) await node.client.put(key, '');

  expect([...(await node.client.list('', { limit: 2 })).keys()]).toEqual(['a', 'b']);
  expect((await node.client.list('', { limit: Number.POSITIVE_INFINITY })).size).toBe(3);
  await expect(node.client.list('', { limit: -1 })).rejects.toMatchObject({ code: 'usage' });
});

it('deletePrefix clears more keys than one command can, and obeys its signal', async () => {
  await using node = await startStore();
  const { client } = node;
  const changes = Array.from({ length: 10_000 }, (_, at) => ({ op: 'put', key: `s/${at}`, value: '' }) as const);
  await client.transaction({ changes });
  await client.put('s/last', '');

  await expect(client.deletePrefix('s/')).rejects.toThrow('{ atomic: false }');
  await expect(client.deletePrefix('s/', { atomic: false, signal: AbortSignal.abort() })).rejects.toThrow();
  expect(await client.deletePrefix('s/', { atomic: false, timeoutMs: 60_000 })).toBe(10_001);
  expect((await client.list()).size).toBe(0);
});

it('withLock runs one of several calls within atMostEveryMs, and the next after a reset', async () => {
  await using node = await startStore();
  const work = vi.fn(() => 'ran');
  const options = { atMostEveryMs: 3_600_000 };
  const run = () => withLock(node.client, 'job', work, options);

  expect((await Promise.all([run(), run(), run()])).toSorted()).toEqual(['ran', undefined, undefined]);
  await node.client.delete('raft/last-run/job');
  expect(await run()).toBe('ran');

  await expect(withLock(node.client, 'job', work, { ...options, slots: 2 })).rejects.toThrow('one lock with one slot');
  expect([work.mock.calls.length, await node.client.locks()]).toEqual([2, []]);
});

it('a watch reports what its client has written since its creation, and nothing earlier', async () => {
  await using node = await startStore();
  const { client } = node;
  const open = () => client.watchBatches({ prefix: '' })[Symbol.asyncIterator]();
  const readKey = async (batches: ReturnType<typeof open>) => (await batches.next()).value[0].key;
  await client.put('earlier', '');

  const unread = open();
  await expect(client.put('refused', '', { signal: AbortSignal.abort() })).rejects.toThrow();
  await Promise.all([client.put('a', ''), client.put('b', '')]);
  expect([await readKey(unread), await readKey(unread)]).toEqual(['a', 'b']);

  const connecting = readKey(open());
  await client.increment('c');
  expect(await connecting).toBe('c');

  const afterSeries = open();
  for await (const _ of client.commands(['put d 1', 'put e 1']));
  expect(await readKey(afterSeries)).toBe('d');

  const afterList = open();
  await client.list();
  await fetch(`${node.url}/kv/other`, { method: 'PUT', body: '1' });
  expect(await readKey(afterList)).toBe('other');
});

it('the client and HTTP show a deadline, and listWithIndex the exact index', async () => {
  await using node = await startStore();
  const beforeMs = Date.now();
  const { index } = await node.client.put('a', '1', { ttlMs: 600_000 });
  const expiresAtMs = Number((await node.client.getItem('a'))?.expiresAtMs);

  expect(expiresAtMs - 600_000).toSatisfy((ms: number) => ms >= beforeMs && ms <= Date.now());
  for (const query of ['', '?consistency=stale'])
    expect((await fetch(`${node.url}/kv/a${query}`)).headers.get('raft-expires-at-ms')).toBe(String(expiresAtMs));
  await node.client.delete('absent');
  expect(await listWithIndex(node.client)).toEqual({ values: new Map([['a', '1']]), index: index + 1 });
});
