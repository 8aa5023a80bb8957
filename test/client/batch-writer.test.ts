import { expect, it, onTestFinished, vi } from 'vitest';
import type { KvClient } from '../../src/client/kv-client.ts';
import { RaftError, testStore } from '../../src/index.ts';

const IN_STEPS = { atomic: false };

/** `beforeStep` runs before each transaction of deletes. */
function openStore(beforeStep: (step: number) => unknown = () => {}) {
  const store = testStore() as unknown as KvClient;
  onTestFinished(() => store.close());
  const command = store.command.bind(store);
  let stepCount = 0;
  store.command = async (bytes, options) => {
    if (Buffer.from(bytes).includes('"op":"delete"')) await beforeStep(++stepCount);
    return await command(bytes, options);
  };
  const fill = async (prefix: string, count: number, value = '') => {
    const keys = Array.from({ length: count }, (_, at) => `${prefix}${100_000 + at}`);
    while (keys.length > 0)
      await store.transaction({ changes: keys.splice(0, 200).map((key) => ({ op: 'put', key, value })) });
  };
  return { store, fill };
}

it.each([
  ['short keys', 's/'],
  ['keys that are too long for a thousand in a command', `s/${'"'.repeat(600)}`],
])('deletes 12,000 %s only with the option that the refusal names', async (_, prefix) => {
  const { store, fill } = openStore();
  await fill(prefix, 12_000);
  await store.put('s0', '');

  await expect(store.deletePrefix('s/')).rejects.toMatchObject({
    code: 'machine-error',
    message: expect.stringContaining('deletePrefix(prefix, { atomic: false })'),
  });
  expect(await store.deletePrefix('s/', IN_STEPS)).toBe(12_000);
  expect([...(await store.list()).keys()]).toEqual(['s0']);
  expect(await store.deletePrefix('s/', IN_STEPS)).toBe(0);
});

it('passes on an error that is not its own, such as the reason of an abort', async () => {
  const reason = new Error('Shutting down.');
  const { store, fill } = openStore(() => Promise.reject(reason));
  await fill('s/', 12_000);

  await expect(store.deletePrefix('s/', IN_STEPS)).rejects.toBe(reason);
});

it('spares internal keys, and refuses the empty prefix', async () => {
  const { store } = openStore();
  for (const key of ['raft/a', 'rate/a']) await store.put(key, '');

  await expect(store.deletePrefix('', IN_STEPS)).rejects.toMatchObject({ code: 'usage' });
  expect([await store.deletePrefix('ra', IN_STEPS), await store.deletePrefix('raft/', IN_STEPS)]).toEqual([1, 1]);
});

it('downloads one value if one command can delete the keys', async () => {
  const { store, fill } = openStore();
  await fill('s/', 500, 'x'.repeat(4_000));
  const query = vi.spyOn(store, 'query');

  expect(await store.deletePrefix('s/', IN_STEPS)).toBe(500);
  expect(Buffer.concat(query.mock.settledResults.map(({ value }) => value)).length).toBeLessThan(8_000);
});

it('says how far it got when a step fails, and finishes on the next call', async () => {
  const { store, fill } = openStore((step) => step === 2 && Promise.reject(new RaftError('outcome-unknown', 'Lost.')));
  await fill('s/', 12_000);

  await expect(store.deletePrefix('s/', IN_STEPS)).rejects.toMatchObject({
    code: 'outcome-unknown',
    message: 'Deleted 1000 keys, through "s/100999", and possibly 1000 more. The last request failed: Lost.',
    suggestions: ['To finish, call deletePrefix again.'],
  });
  expect(await store.deletePrefix('s/', IN_STEPS)).toBe(11_000);
});

it('deletes old keys that are rewritten meanwhile, beside a steady writer', async () => {
  const { store, fill } = openStore(async (step) => {
    await fill(`s/new/${100 + step}/`, 100);
    if (step === 1) await fill('s/b', 5_000, 'changed');
  });
  await fill('s/a', 12_000);
  await fill('s/b', 5_000);
  await store.deletePrefix('s/', IN_STEPS);

  expect([...(await store.list()).keys()].filter((key) => !key.startsWith('s/new/'))).toEqual([]);
});

it('finishes after a burst that has rewritten most keys', async () => {
  const { store, fill } = openStore(async (step) => {
    if (step === 1) await fill('s/b', 40_000, 'changed');
  });
  await fill('s/a', 12_000);
  await fill('s/b', 40_000);

  expect(await store.deletePrefix('s/', IN_STEPS)).toBe(52_000);
});

it('stops if a writer keeps ahead of it', async () => {
  const { store, fill } = openStore((step) => fill(`s/new/${100 + step}/`, 1_000));
  await fill('s/a', 12_000);

  await expect(store.deletePrefix('s/', IN_STEPS)).rejects.toMatchObject({
    code: 'too-many',
    message: expect.stringMatching(/^Deleted \d+ keys.*written too fast/),
  });
  expect((await store.list('s/a')).size).toBe(0);
});
