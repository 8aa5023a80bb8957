import { expect, it } from 'vitest';
import { HeavyHitters } from '../../../src/inspect/model/heavy-hitters.ts';

it('a few names are counted exactly, with the length of their first and last value', () => {
  const names = new HeavyHitters(3);
  names.add('a', 10, 1);
  names.add('b', 50);
  names.add('a', 20, 7);
  expect(names.undercountBytesMax).toBe(0);
  expect(names.listHeaviestFirst()).toEqual([
    { name: 'b', entries: 1, bytes: 50 },
    { name: 'a', entries: 2, bytes: 30, firstValueBytes: 1, lastValueBytes: 7 },
  ]);
});

it('of many names, the heavy ones are found, and no count lacks more than it says', () => {
  const names = new HeavyHitters(100);
  const bytes = new Map<string, number>();
  const add = (name: string, more: number) => {
    names.add(name, more);
    bytes.set(name, (bytes.get(name) ?? 0) + more);
  };
  for (let i = 0; i < 5_000; i++) {
    add(`once ${i}`, 10 + (i % 7));
    if (i % 10 === 0) add(`often ${i % 50}`, 500);
  }

  const found = new Map(names.listHeaviestFirst().map((each) => [each.name, each.bytes]));
  expect(found.size).toBeLessThanOrEqual(100);
  expect([...found.keys()].slice(0, 5).sort()).toEqual([0, 10, 20, 30, 40].map((i) => `often ${i}`));
  expect(names.undercountBytesMax).toBeGreaterThan(0);
  for (const [name, exact] of bytes) {
    const counted = found.get(name) ?? 0;
    expect(counted).toBeLessThanOrEqual(exact);
    expect(counted).toBeGreaterThanOrEqual(exact - names.undercountBytesMax);
  }
});
