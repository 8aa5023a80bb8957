import { expect, it } from 'vitest';
import { KeyTable } from '../../src/inspect/model/key-table.ts';

it('a key table keeps the numbers of each key while it grows', () => {
  const table = new KeyTable();
  const keys = Array.from({ length: 20_000 }, (_, i) => `/registry/pods/${i}`);
  for (const [i, key] of keys.entries()) table.getRow(key).set([i, 2 ** 40 + i]);
  expect(keys.filter((key, i) => table.getRow(key).join() !== `${i},${2 ** 40 + i}`)).toEqual([]);
  expect([...table.getRow('other')]).toEqual([0, 0]);
});
