import { expect, it } from 'vitest';
import { reduceInspector } from '../../../../src/cli/tui/inspector/inspector-reducer.ts';
import { createInspectorState, type InspectorState } from '../../../../src/cli/tui/inspector/inspector-state.ts';
import { RowIndex } from '../../../../src/inspect/log/index/row-index.ts';
import type { SegmentFile } from '../../../../src/inspect/log/locate.ts';

/** The terms of the entries from index 1 on. */
const TERMS = [1, 1, 2, 2, 2, 4, 4];

function open(by: 'index' | 'term', value: bigint, firstIndex: number, rest: Partial<InspectorState> = {}) {
  const rows = new RowIndex();
  rows.startSegment({ path: 'one.log' } as SegmentFile);
  for (const [i, term] of TERMS.entries()) if (i + 1 >= firstIndex) rows.addEntry(i, i + 1, term, new Uint8Array(), 0);
  const before = { ...createInspectorState({ rows: 24, columns: 80 }), pendingJump: { by, value }, ...rest };
  const { cursor, message, pendingJump } = reduceInspector(before, { type: 'indexed', progress: undefined }, rows);
  return { index: cursor + firstIndex, reason: message?.split(',')[0], isWaiting: pendingJump !== undefined };
}

it.each([
  ['term', 1n, 1, 1, undefined],
  ['term', 2n, 1, 3, undefined],
  ['term', 4n, 4, 6, undefined],
  ['term', 2n, 4, 4, 'Entries before 4 were compacted'],
  ['term', 1n, 4, 4, 'Entries before 4 were compacted'],
  ['term', 3n, 1, 6, 'This log has no entry of term 3'],
  ['term', 5n, 1, 7, 'This log has no entry of term 5'],
  ['term', 5n, 8, 8, 'This log has no entry of term 5'],
  ['index', 4n, 4, 4, undefined],
  ['index', 3n, 4, 4, 'Entries before 4 were compacted'],
  ['index', 9n, 7, 7, 'This log has no entry 9'],
] as const)('opens at %s %s in a log that begins at %i', (by, value, firstIndex, index, reason) => {
  expect(open(by, value, firstIndex)).toEqual({ index, reason, isWaiting: false });
});

it('waits for earlier entries only if the term may begin among them', () => {
  const backlog = { earlierCount: 3, laterCount: 0, staleSinceMs: undefined };
  expect(open('term', 2n, 4, { backlog })).toMatchObject({ reason: undefined, isWaiting: true });
  expect(open('term', 4n, 4, { backlog })).toMatchObject({ index: 6, isWaiting: false });
});
