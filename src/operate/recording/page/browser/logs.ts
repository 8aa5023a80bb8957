import type { PageData, PageFrame, PagePeriod } from '../page-data.ts';
import { createHtml } from './elements.ts';
import { formatThousands } from './labels.ts';
import { findLastLogStates } from './time-lookup.ts';

/** The bars show the last this many entries, or more if a node is further behind. */
const ENTRIES_SHOWN_MIN = 20;

/**
 * Renders the end of each node's log, and whether the node is up to date. Compares with the commit index of the
 * previous frame, because the latest entries are always still in flight.
 */
export function renderLogBars(
  data: PageData,
  frame: number,
  periods: readonly (PagePeriod | undefined)[],
): readonly HTMLElement[] {
  const previousCommitIndex = Math.max(
    0,
    ...findLastLogStates(data, frame - 1).map((node) => node?.[2] ?? 0),
  );
  const logStates = findLastLogStates(data, frame);
  const begin = Math.min(
    previousCommitIndex - ENTRIES_SHOWN_MIN,
    ...logStates.flatMap((node) => (node === null ? [] : node[2] - 1)),
  );
  return data.lanes.map(({ name }, i) => {
    const [node, phase] = [logStates[i] ?? null, periods[i]?.[2]];
    // For a node without a leader, count only committed entries: the others may be overwritten.
    const last = node?.[phase === 'leader' || phase === 'follower' ? 1 : 2] ?? 0;
    const missingCount = Math.max(0, previousCommitIndex - last);
    const label =
      node === null
        ? 'not known'
        : missingCount === 0
          ? 'up to date'
          : `lacks ${formatThousands(missingCount)} ${missingCount === 1 ? 'entry' : 'entries'}`;
    return createHtml(
      'li',
      missingCount === 0 ? '' : 'behind',
      createHtml('b', '', name),
      renderLogBar(node, begin, previousCommitIndex),
      createHtml('span', '', label),
    );
  });
}

/** Renders the part of a log between two indexes, with the committed entries filled. */
function renderLogBar(node: PageFrame[3][number], begin: number, end: number): HTMLElement {
  const renderSegment = (name: string, from: number, to: number): HTMLElement => {
    const element = createHtml('i', name);
    element.style.width = `${(100 * Math.max(0, Math.min(to, end) - from)) / (end - begin)}%`;
    return element;
  };
  const [last, committed] = [node?.[1] ?? begin, node?.[2] ?? begin];
  return createHtml(
    'span',
    'log',
    renderSegment('committed', begin, committed),
    renderSegment('open', committed, last),
  );
}
