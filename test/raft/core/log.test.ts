import { describe, expect, it } from 'vitest';
import {
  appendToLog,
  type CoreLog,
  createLog,
  getWindowBatch,
  trimWindow,
  truncateFrom,
} from '../../../src/raft/core/log.ts';
import { INDEX_ZERO, logIndex, TERM_ZERO, term } from '../../../src/raft/model/brands.ts';

/** A log whose commands have these sizes. */
function createLogOf(...sizes: number[]): CoreLog {
  const log = createLog(INDEX_ZERO, [{ firstIndex: INDEX_ZERO, term: TERM_ZERO }]);
  appendToLog(
    log,
    sizes.map((size, i) => ({ index: logIndex(i + 1), term: term(1), command: new Uint8Array(size) })),
  );
  return log;
}

describe('a batch of entries', () => {
  const listIndexes = (log: CoreLog) => getWindowBatch(log, logIndex(1), 100, 10).map(({ index }) => index);

  it('stays within the byte limit, because a peer refuses a larger message', () => {
    expect(listIndexes(createLogOf(60, 40, 1))).toEqual([1, 2]);
  });

  it('has one entry even if that is too large, because no later one could be sent without it', () => {
    expect(listIndexes(createLogOf(101, 1))).toEqual([1]);
  });
});

describe('the entries in memory', () => {
  it('are trimmed to their limit, oldest first', () => {
    const log = createLogOf(1_000, 1_000, 1_000, 1_000, 1_000, 1_000);
    trimWindow(log, 2_500, log.lastIndex);
    expect(log.window.map(({ index }) => index)).toEqual([5, 6]);
  });

  it('include all that are not on disk, because these cannot be read back', () => {
    const log = createLogOf(1_000, 1_000, 1_000);
    trimWindow(log, 1, logIndex(1));
    expect(log.window.map(({ index }) => index)).toEqual([2, 3]);
  });

  it('no longer count towards the limit once they are truncated', () => {
    const log = createLogOf(10, 20, 30);
    truncateFrom(log, logIndex(2));
    expect(log.windowBytes).toBe(createLogOf(10).windowBytes);
  });
});

it.each([
  ['a gap', 4, 1, 'does not follow the last one'],
  ['a falling term', 3, 0, 'term of an entry decreases'],
])('a log refuses %s', (_, index, entryTerm, message) => {
  const entry = { index: logIndex(index), term: term(entryTerm), command: new Uint8Array(1) };
  expect(() => appendToLog(createLogOf(1, 1), [entry])).toThrow(message);
});

it.each([0, 3])('a log of two entries refuses a truncation at %i', (index) => {
  expect(() => truncateFrom(createLogOf(1, 1), logIndex(index))).toThrow('Truncation at');
});
