import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { SortedKeys } from '../../src/lib/sorted-keys.ts';
import { scaled } from '../support/scale.ts';

/** More than a chunk holds, in an order that is far from sorted. */
const MANY = 50_000;
const keyOf = (i: number): string => `key-${(i * 7_919) % MANY}`;

function take(keys: SortedKeys, first: string, count: number): readonly string[] {
  const taken: string[] = [];
  for (const key of keys.iterateFrom(first)) {
    if (taken.length === count) break;
    taken.push(key);
  }
  return taken;
}

describe('sorted keys', () => {
  it('come in order from any key on, however many were added before', () => {
    const keys = new SortedKeys();
    const all = Array.from({ length: MANY }, (_, i) => keyOf(i));
    for (const key of all) keys.add(key);
    all.sort();
    expect(take(keys, 'key-3', 20)).toEqual(all.filter((key) => key >= 'key-3').slice(0, 20));
    expect([...keys.iterateFrom('')]).toEqual(all);
    expect([...keys.iterateFrom('key-99')]).toEqual(all.filter((key) => key >= 'key-99'));
    expect([...keys.iterateFrom('z')]).toEqual([]);
    for (const prefix of ['', 'key-', 'key-3', 'key-31', 'key-3141', 'key-31415'])
      expect(keys.countAfter('key-31415', prefix)).toBe(
        all.filter((key) => key > 'key-31415' && key.startsWith(prefix)).length,
      );
  });

  it('behave like a sorted list while they are added, removed and listed in any order', async () => {
    const action = fc.record({
      type: fc.constantFrom('add many', 'remove many', 'list'),
      start: fc.nat(MANY),
      count: fc.nat(1_500),
    });
    await fc.assert(
      fc.property(fc.array(action, { maxLength: 12 }), (actions) => {
        const keys = new SortedKeys();
        const model = new Set<string>();
        for (const { type, start, count } of actions) {
          const range = Array.from({ length: count }, (_, i) => keyOf(start + i));
          if (type === 'list') {
            const sorted = [...model].filter((key) => key >= keyOf(start)).sort();
            expect(take(keys, keyOf(start), count)).toEqual(sorted.slice(0, count));
          }
          for (const key of range) {
            if (type === 'add many' && !model.has(key)) keys.add(key);
            if (type === 'add many') model.add(key);
            if (type === 'remove many') keys.remove(key);
            if (type === 'remove many') model.delete(key);
          }
        }
        expect([...keys.iterateFrom('')]).toEqual([...model].sort());
      }),
      { numRuns: scaled(60, 600) },
    );
  });
});
