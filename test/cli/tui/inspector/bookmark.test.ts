import { expect, it } from 'vitest';
import { reduceInspector } from '../../../../src/cli/tui/inspector/inspector-reducer.ts';
import { createInspectorState } from '../../../../src/cli/tui/inspector/inspector-state.ts';
import { renderStatusBar } from '../../../../src/cli/tui/inspector/inspector-view.tsx';
import { carryCursor, holdCursor } from '../../../../src/cli/tui/inspector/navigation.ts';
import { RowIndex } from '../../../../src/inspect/log/index/row-index.ts';
import type { SegmentFile } from '../../../../src/inspect/log/locate.ts';

function createRows(firstIndex: number, term = 1): RowIndex {
  const rows = new RowIndex();
  rows.startSegment({ path: 'one.log' } as SegmentFile);
  for (let index = firstIndex; index <= 100; index++) rows.addEntry(index, index, term, new Uint8Array(), 0);
  return rows;
}

const AT_50 = { ...createInspectorState({ rows: 24, columns: 80 }), cursor: 49 };
const INDEXED = { type: 'indexed', progress: undefined } as const;

it.each([
  ['moved', createRows(41), 9, undefined],
  ['compacted', createRows(61), 0, 'Entry 50 is no longer in the log. This is the nearest row.'],
  ['replaced', createRows(1, 2), 49, 'Entry 50 of term 1 was replaced.'],
])('tracks a selected entry that was %s', (_, after, cursor, message) => {
  expect(reduceInspector(holdCursor(AT_50, 0, createRows(1)), INDEXED, after)).toMatchObject({ cursor, message });
  expect(carryCursor(AT_50, createRows(1), after)).toMatchObject({ cursor, message });
});

it('resumes a search from the same entry', () => {
  const search = { id: 1, pattern: 'a', direction: 'forward', fromRow: 50, reachedRow: 70, isPartial: false } as const;
  const held = holdCursor({ ...AT_50, search }, 0, createRows(1));
  expect(held.search).toBeUndefined();
  expect(reduceInspector(held, INDEXED, createRows(41)).search).toMatchObject({ pattern: 'a', fromRow: 10 });
});

it('shows an error rather than a message', () => {
  const { status } = renderStatusBar({ ...AT_50, message: 'Copied.', readError: 'cannot read' }, () => []);
  expect(JSON.stringify(status)).toContain('cannot read');
});
