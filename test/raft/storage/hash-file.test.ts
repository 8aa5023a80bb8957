import { expect, it } from 'vitest';
import { logIndex, term } from '../../../src/raft/model/brands.ts';
import { HashFile } from '../../../src/raft/storage/hash-file.ts';
import { FakeDisk } from '../../../src/testing/sim/world/disk.ts';

const EMPTY = { state: undefined, windows: [] };
const createRecord = (after: number, through = after + 1) => ({
  after: logIndex(after),
  through: logIndex(through),
  term: term(1),
  hash: 7,
});

it('reads only the hashes of its own data directory', async () => {
  const disk = new FakeDisk({ seed: 1 }).mount();
  const stored = { state: createRecord(3), windows: [createRecord(3)] };
  await new HashFile(disk, 'own').open(stored);
  expect(await new HashFile(disk, 'own').read()).toEqual(stored);
  expect(await new HashFile(disk, 'other').read()).toEqual(EMPTY);
});

it.each([undefined, { hash: 2 ** 32 - 1, after: 9 }])("keeps the commands' text beside the keys: %o", async (text) => {
  const file = new HashFile(new FakeDisk({ seed: 1 }).mount(), 'own');
  await file.saveStateKeys({ version: 2, hash: 7, text });
  expect(await file.readStateKeys()).toEqual({ version: 2, hash: 7, text });
});

it('overwrites the unfinished window, and the oldest once it is full', async () => {
  const file = new HashFile(new FakeDisk({ seed: 1 }).mount(), 'own');
  const windows = Array.from({ length: 8_192 }, (_, after) => createRecord(after));
  await file.open({ ...EMPTY, windows });
  await file.saveWindow(createRecord(8_192));
  await file.saveWindow(createRecord(8_192, 8_200));
  expect((await file.read()).windows).toEqual([...windows.slice(1), createRecord(8_192, 8_200)]);
});
