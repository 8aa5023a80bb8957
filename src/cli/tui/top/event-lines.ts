import { formatRecentTime } from '../../../lib/sys/time-text.ts';
import type { ClusterEvent, ClusterOverview } from '../../../operate/health/overview.ts';
import { type Line, span } from '../screen/line.ts';
import { measureText } from '../screen/width.ts';

/** Renders one line per event, newest first: time, node and message. */
export function renderClusterEvents(
  events: readonly ClusterEvent[],
  { atMs }: Pick<ClusterOverview, 'atMs'>,
): readonly Line[] {
  const times = events.map((event) => formatRecentTime(event.atMs, atMs));
  const timeWidth = Math.max(0, ...times.map(({ length }) => length));
  const nameWidth = Math.max(0, ...events.map(({ node }) => measureText(node)));
  return events.map(({ node, message }, i) => [
    span(`${(times[i] ?? '').padStart(timeWidth)}  `, 'dim'),
    span(`${node}${' '.repeat(nameWidth - measureText(node))}  `),
    span(message),
  ]);
}
