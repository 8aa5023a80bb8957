import { expect, it } from 'vitest';
import { ChangeWindow, type RecordedChange } from '../../../../src/inspect/log/replay/change-window.ts';

const KEYS = ['a', 'b', 'c', 'rare'];

/** Every seventh attempt is refused, and every 50th change is of a key that changes seldom. */
const CHANGES: readonly RecordedChange<bigint>[] = Array.from({ length: 500 }, (_, i) => {
  const index = BigInt(i + 1);
  const key = KEYS[i % 50 === 0 ? 3 : (i * i) % 3] ?? '';
  return { key, index, item: index, valueBytes: 100, isRefused: i % 7 === 0 };
});

it('knows what is around each entry inside', () => {
  const window = new ChangeWindow<bigint>(250n, 20_000);
  for (const change of CHANGES) window.add(change);

  const inside = CHANGES.filter(({ index }) => window.containsIndex(index));
  expect(inside.length).toBeGreaterThan(50);
  expect(inside.length).toBeLessThan(100);
  for (const { index } of inside)
    for (const key of KEYS) {
      const ofKey = CHANGES.filter((each) => each.key === key);
      expect(window.findAdjacent(key, index), `${key} at ${index}`).toEqual({
        change: ofKey.find((each) => each.index === index)?.item,
        previous: ofKey.findLast((each) => each.index < index && each.isRefused !== true)?.item,
        next: ofKey.find((each) => each.index > index && each.isRefused !== true)?.item,
      });
    }
});

it('keeps a change of each key, up to a limit', () => {
  const window = new ChangeWindow<bigint>(1n, 1_000);
  const addAll = () => {
    for (let index = 1n; index < 10_000n; index++)
      window.add({ key: `k${index}`, index, item: index, valueBytes: 1_000_000 });
  };
  expect(addAll).toThrow('too many keys');
});
