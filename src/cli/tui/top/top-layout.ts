// The sizes of the panels of `raft top`. They depend only on the terminal and the number of nodes, so that nothing
// moves when a problem appears.

import type { TerminalSize } from '../screen/line.ts';

/** Below this height, the health has no frame, which leaves two more rows for nodes. */
const FRAMED_ROWS_MIN = 16;

/** From this height on, the health is taller. */
const TALL_ROWS_MIN = 36;

/** The charts go below the lanes if this many rows are free there. Otherwise they go beside them. */
const STACKED_ROWS_MIN = 15;

/** A chart and the events share a column if it has this many rows. Otherwise the events get all of it. */
const CHART_AND_EVENTS_ROWS_MIN = 9;

export type TopLayout = ReturnType<typeof planLayout>;

export function planLayout({ columns, rows }: TerminalSize, nodeCount: number) {
  const isWide = columns >= 120 && rows >= 20;
  const isFramed = rows >= FRAMED_ROWS_MIN;
  const healthHeight = isFramed ? (rows < TALL_ROWS_MIN ? 6 : 8) : 3;
  const healthWidth = isWide ? Math.floor(columns / 2) : columns;
  const freeRows = rows - 1 - healthHeight;
  // The table has a heading, and the lanes have a legend.
  const listHeight = nodeCount + 3;
  const historyHeight = freeRows - listHeight < 3 ? 0 : freeRows - listHeight;
  const rowsBelowLanes = historyHeight - listHeight;
  const isStacked = rowsBelowLanes >= STACKED_ROWS_MIN;
  const hasEventsBelow = rowsBelowLanes >= 3;
  const isSplit = columns >= 60;
  // Events that do not fit below the lanes take the place of the latency chart, and need the wider column.
  const hasEventsBeside = isSplit && !hasEventsBelow;
  const hasCharts = isStacked || (isSplit && (hasEventsBelow || historyHeight >= CHART_AND_EVENTS_ROWS_MIN));
  return {
    isWide,
    isFramed,
    isStacked,
    hasCharts,
    hasEventsBelow,
    hasEventsBeside,
    healthHeight,
    healthWidth,
    tableHeight: freeRows - historyHeight,
    historyHeight,
    lanesHeight: hasEventsBelow ? listHeight : historyHeight,
    lanesWidth: isStacked ? healthWidth : isSplit ? Math.floor(columns * (hasEventsBeside ? 0.4 : 0.6)) : columns,
  };
}
