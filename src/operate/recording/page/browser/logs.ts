// Draws each node's log as a bar on the HTML page of a recording. A frame is one poll of the cluster, and a log state
// is `[term, lastIndex, commitIndex]`.

import type { PageData, PageFrame, PagePeriod } from '../page-data.ts';
import { createHtmlElement } from './elements.ts';
import { formatThousands } from './labels.ts';
import { findLastLogStates } from './time-lookup.ts';

/** The bars show this many of the latest entries, or more if a node is further behind. */
const ENTRIES_SHOWN_MIN = 20;

/**
 * Compares each log with the previous frame's commit index. The current frame's would make a healthy node under load
 * seem behind, because the newest entries are in flight. `periods` has each node's `[fromMs, toMs, phase, term]`.
 */
export function renderLogBars(
  data: PageData,
  framePosition: number,
  periods: readonly (PagePeriod | undefined)[],
): readonly HTMLElement[] {
  const previousCommitIndex = Math.max(
    0,
    ...findLastLogStates(data, framePosition - 1).map((logState) => logState?.[2] ?? 0),
  );
  const logStates = findLastLogStates(data, framePosition);
  const barStartIndex = Math.min(
    previousCommitIndex - ENTRIES_SHOWN_MIN,
    ...logStates.flatMap((logState, i) => (logState === null || periods[i] === undefined ? [] : logState[2] - 1)),
  );
  return data.lanes.flatMap(({ name }, i) => {
    const [logState, phase] = [logStates[i] ?? null, periods[i]?.[2]];
    if (phase === undefined) return [];
    // Only a leader's or follower's last index ([1]) counts. Another node's uncommitted entries may be overwritten.
    const lastIndex = logState?.[phase === 'leader' || phase === 'follower' ? 1 : 2] ?? 0;
    const missingCount = Math.max(0, previousCommitIndex - lastIndex);
    const label =
      logState === null
        ? 'unknown'
        : missingCount === 0
          ? 'up to date'
          : `${formatThousands(missingCount)} ${missingCount === 1 ? 'entry' : 'entries'} behind`;
    return createHtmlElement(
      'li',
      missingCount === 0 ? '' : 'behind',
      createHtmlElement('b', '', name),
      renderLogBar(logState, barStartIndex, previousCommitIndex),
      createHtmlElement('span', '', label),
    );
  });
}

/** Renders the part of a log between two indexes, with the committed entries filled. */
function renderLogBar(logState: PageFrame[3][number], startIndex: number, endIndex: number): HTMLElement {
  const renderBarPart = (className: string, from: number, to: number): HTMLElement => {
    const element = createHtmlElement('i', className);
    element.style.width = `${(100 * Math.max(0, Math.min(to, endIndex) - from)) / (endIndex - startIndex)}%`;
    return element;
  };
  const [lastIndex, commitIndex] = [logState?.[1] ?? startIndex, logState?.[2] ?? startIndex];
  return createHtmlElement(
    'span',
    'log',
    renderBarPart('committed', startIndex, commitIndex),
    renderBarPart('open', commitIndex, lastIndex),
  );
}
