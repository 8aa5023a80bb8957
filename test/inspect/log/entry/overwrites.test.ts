import { expect, it } from 'vitest';
import { OverwriteTracker } from '../../../../src/inspect/log/entry/overwrites.ts';

it('takes an entry with index 0, which a damaged raft.db can contain, for a rollback of the entire log', () => {
  const indexes = [1n, 2n, 0n, 1n];
  const tracker = new OverwriteTracker();
  for (const [position, index] of indexes.entries()) tracker.observe(position, index);
  expect(indexes.map((index, position) => tracker.isOverwritten(position, index))).toEqual([true, true, false, false]);
});
