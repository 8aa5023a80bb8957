import { expect, it } from 'vitest';
import { BulkWrite } from '../../../src/cli/kv/bulk-write.ts';
import { isPrefixOfOtherKeys } from '../../../src/cli/kv/kv.ts';
import { countChangeBytes } from '../../../src/client/batch-writer.ts';
import type { RaftClient } from '../../../src/client/client-types.ts';
import { RaftError } from '../../../src/lib/errors.ts';
import { COMMAND_BYTES_MAX } from '../../../src/lib/limits.ts';

const put = (key: string, value = '') => ({ op: 'put', key, value }) as const;
const buildPuts = (length: number, value = '') => Array.from({ length }, (_, at) => put(`k${at}`, value));

function createClient(onSecondCommand = (): void => {}) {
  const sizes: number[] = [];
  const command = async (bytes: Uint8Array) => {
    if (sizes.push(bytes.length) === 2) onSecondCommand();
    return { index: sizes.length, response: Buffer.from('{"ok":true}') };
  };
  return { client: { command } as unknown as RaftClient, sizes };
}

it.each([
  ['nothing', [], 0],
  ['a full transaction', buildPuts(10_000), 1],
  ['one key more', buildPuts(10_001), 11],
  ['values that grow in JSON', buildPuts(900, '"é'.repeat(300)), 2],
  ['the largest value', [put('a', 'x'.repeat(COMMAND_BYTES_MAX - countChangeBytes(put('a')))), put('b')], 2],
])('sends %s in commands that fit', async (_, changes, commandCount) => {
  const { client, sizes } = createClient();
  const write = new BulkWrite('Imported');
  await write.send(client, changes);

  expect([sizes.length, write.count]).toEqual([commandCount, changes.length]);
  expect(Math.max(...sizes)).toBeLessThanOrEqual(COMMAND_BYTES_MAX);
});

it.each([
  ['state-full', 'Imported 1000 keys, through "k999". The store is now full'],
  ['outcome-unknown', 'Imported 1000 keys, through "k999", and possibly 1000 more. '],
] as const)('reports how far it got before %s', async (code, text) => {
  const { client } = createClient(() => {
    throw new RaftError(code, 'No.');
  });
  const sent = new BulkWrite('Imported').send(client, buildPuts(10_005));

  await expect(sent).rejects.toMatchObject({ code, message: expect.stringContaining(text) });
  await expect(sent).rejects.toHaveProperty('suggestions.1', 'To undo this: raft kv undo 1..');
});

it('reports the transaction in flight when it is interrupted', async () => {
  const write = new BulkWrite('Imported');
  const notices: string[] = [];
  await write.send(createClient(() => void notices.push(write.describeInterruption())).client, buildPuts(10_005));

  expect(notices[0]).toContain('1000 keys, through "k999", and possibly 1000 more.');
});

it('gives no hint about a prefix that may not be listed', async () => {
  const client = { query: () => Promise.reject(new RaftError('not-permitted', 'No.')) };

  expect(await isPrefixOfOtherKeys(client as unknown as RaftClient, 'a')).toBe(false);
});
