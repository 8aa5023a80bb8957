import * as fc from 'fast-check';
import { expect, it, vi } from 'vitest';
import { BulkWrite } from '../../../src/cli/kv/bulk-write.ts';
import { countExistingKeys, fitIntoStore } from '../../../src/cli/kv/import-capacity.ts';
import { requireAbsence } from '../../../src/client/batch-writer.ts';
import type { RaftClient } from '../../../src/client/client-types.ts';
import { COMMAND_BYTES_MAX } from '../../../src/lib/limits.ts';
import { KvMachine } from '../../../src/machines/kv/kv-machine.ts';
import { logIndex } from '../../../src/raft/model/brands.ts';
import { LEVEL_MAX } from '../../../src/raft/model/level.ts';
import type { Put } from '../../../src/raft/model/transaction.ts';

const put = (key: string, length = 1): Put => ({ op: 'put', key, value: '€'.repeat(length) });

function createStore(...commands: readonly object[]) {
  const machine = new KvMachine();
  let index = 0;
  const command = (bytes: Uint8Array) => {
    expect(bytes.length).toBeLessThanOrEqual(COMMAND_BYTES_MAX);
    return { response: machine.apply(logIndex(++index), bytes, LEVEL_MAX), index };
  };
  for (const each of commands) command(Buffer.from(JSON.stringify(each)));
  const client = { command, query: vi.fn((text: string) => machine.query(Buffer.from(text))) } as unknown as RaftClient;
  const arrange = (puts: readonly Put[], bytesMax: number, ifAbsent = false) =>
    fitIntoStore(client, new Map(puts.map((each) => [each.key, each])), {
      bytes: machine.stateBytes,
      bytesMax,
      ifAbsent,
    });
  return { machine, client, arrange };
}

it.each([1, 2, 1_000])('keeps and counts an existing key among %i, also when repeated', async (length) => {
  const { machine, client } = createStore(put('0'));
  const puts = Array.from({ length }, (_, at) => put(String(at), 400));
  for (const existingCount of [1, length]) {
    const write = new BulkWrite('Imported', requireAbsence);
    await write.send(client, puts);

    expect(write).toMatchObject({ skippedKeys: { length: existingCount }, count: length - existingCount });
    expect([machine.items.size, machine.items.get('0')?.value]).toEqual([length, '€']);
  }
});

it.each([false, true])('accepts an import that fits exactly, and no more (if absent: %s)', async (ifAbsent) => {
  const existing = [put('😀', 90), put('😁', 5), put('other'), { op: 'txn', changes: [put('😂')], ttlMs: 9_000 }];
  const puts = [put('😀', 10), put('😁', 50), put('😂'), put('😃', 900)];
  const { machine, client } = createStore(...existing);
  await new BulkWrite('Imported', ifAbsent ? requireAbsence : undefined).send(client, puts);
  const { arrange } = createStore(...existing);

  expect(new Set(await arrange(puts, machine.stateBytes, ifAbsent))).toEqual(new Set(puts));
  await expect(arrange(puts, machine.stateBytes - 1, ifAbsent)).rejects.toMatchObject({ code: 'state-full' });
});

it('counts the keys that an import would replace', async () => {
  const someKeys = fc.uniqueArray(
    fc.string({ unit: fc.constantFrom('a', 'b', '😀', '\uffee'), minLength: 1, maxLength: 3 }),
  );
  await fc.assert(
    fc.asyncProperty(someKeys, someKeys, async (stored, imported) => {
      const { client } = createStore(...stored.map((key) => put(key)));
      const count = await countExistingKeys(client, new Map(imported.map((key) => [key, put(key)])));
      expect(count).toBe(new Set(stored).intersection(new Set(imported)).size);
    }),
  );
});

it('reads little of a large store to count a few keys', async () => {
  const { client } = createStore(...Array.from({ length: 5_000 }, (_, at) => put(`m/${at}`)));

  expect(await countExistingKeys(client, new Map(['a', 'm/4321', 'z'].map((key) => [key, put(key)])))).toBe(1);
  expect(vi.mocked(client.query).mock.results.reduce((bytes, { value }) => bytes + value.length, 0)).toBeLessThan(
    1_000,
  );
});

it('frees space before it uses it', async () => {
  const { machine, arrange } = createStore(put('a'), put('b', 90));

  expect([...(await arrange([put('a', 90), put('b')], machine.stateBytes))]).toEqual([put('b'), put('a', 90)]);
});

it.each([
  [1, '€€'],
  [7, '€'],
])('writes a single key only if its condition holds (index %i)', async (index, value) => {
  const { machine, client } = createStore(put('a'));
  await new BulkWrite('Restored', (key) => ({ key, index })).send(client, [put('a', 2)]);

  expect(machine.items.get('a')?.value).toBe(value);
});

it('below the level of deadlines, sends a transaction for each TTL', async () => {
  const { machine, client } = createStore(put('gone'));
  const oldClient = Object.assign(client, { leader: async () => {} });
  const write = new BulkWrite('Restored');
  await write.sendChanges(oldClient, [put('a'), { ...put('b'), ttlMs: 9_000 }, { op: 'delete', key: 'gone' }], 3);

  expect([...machine.items.values()].map(({ key, index }) => [key, index])).toEqual([
    ['a', 2],
    ['b', 3],
  ]);
});
