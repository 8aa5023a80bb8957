// Formats one overview as the plain text that `raft top` prints without a terminal. Scripts may read this text.

import { formatRecentTime } from '../../../lib/sys/format-time.ts';
import { escapeControlCharacters } from '../../../lib/text/terminal-escape.ts';
import { mergeBusyHosts } from '../../../operate/health/busy-hosts.ts';
import { describeStoreSize } from '../../../operate/health/describe-overview.ts';
import type { ClusterOverview } from '../../../operate/health/overview.ts';
import { type Line, line, toPlainText, wrapSpans, wrapToLines } from '../screen/line.ts';
import { measureText } from '../screen/text-width.ts';
import {
  describeLeader,
  describeMembershipChange,
  renderAllProblems,
  renderClusterEvents,
  renderLocks,
  renderUpgradeStatus,
  renderWriteStatus,
} from './health-lines.ts';
import { renderNodeTable } from './node-table.ts';
import { buildInitialTimeline, renderTextTimeline } from './timeline-view.ts';

export function formatTopText(overview: ClusterOverview, { columns }: { readonly columns: number }): string {
  const { nodes, system } = overview;
  const change = describeMembershipChange(overview);
  const status = [...(system ? [line(system.title)] : []), ...wrapSpans(renderWriteStatus(overview), columns, ' ')];
  const sections = [
    [...addClock(status, overview, columns), line(describeLeader(overview))],
    renderAllProblems(mergeBusyHosts(overview), overview, columns),
    change === '' ? [] : wrapToLines(change, columns),
    renderUpgradeStatus(overview, columns),
    renderNodeTable(nodes, overview, columns),
    overview.store ? [line(`${describeStoreSize(overview.store)}.`)] : [],
    renderLocks(overview, Number.POSITIVE_INFINITY),
    renderTextTimeline({ overview, timeline: buildInitialTimeline(overview), nodes, zoom: 0 }, columns),
    renderClusterEvents(overview.events, overview),
  ];
  return sections
    .filter(({ length }) => length > 0)
    .map((lines) => lines.map((each) => escapeControlCharacters(toPlainText(each))).join('\n'))
    .join('\n\n');
}

/** Adds the time of the overview in the upper right corner, if there is room. */
function addClock(
  [first = [], ...others]: readonly Line[],
  { atMs }: ClusterOverview,
  columns: number,
): readonly Line[] {
  const [text, time] = [toPlainText(first), formatRecentTime(atMs, atMs)];
  const gap = columns - measureText(text) - time.length;
  return [gap >= 2 ? line(text + ' '.repeat(gap) + time) : first, ...others];
}
