import { sum } from '../../lib/sum.ts';
import { pluralize } from '../../lib/text/counted.ts';
import { formatDuration } from '../../lib/text/format.ts';
import type { ClusterOverview } from '../health/overview.ts';
import type { Lane } from '../monitor/timeline/timeline.ts';
import { formatPreciseDuration } from './failure-words.ts';
import { findWriteInterruptions, type TimeSpan } from './interruptions.ts';
import { findLeadershipPeriods } from './reigns.ts';

/** Summarizes a recording in a sentence or two, starting with whether writes were possible. */
export function buildHeadline(lanes: readonly Lane[], overviews: readonly ClusterOverview[]): string {
  const { refused, unknown } = findWriteInterruptions(lanes, overviews);
  const endMs = overviews.at(-1)?.atMs ?? 0;
  const span = formatDuration(endMs - (overviews[0]?.atMs ?? 0));
  const lengths = refused.map(getDurationMs);
  const longest = Math.max(0, ...lengths);
  const total = sum(lengths);
  const changes = findLeadershipPeriods(lanes).length - 1;
  const writes =
    refused.length > 0
      ? `Nobody could write for ${formatPreciseDuration(total)}${refused.length > 1 ? ` in total, at most ${formatPreciseDuration(longest)} at a time` : ''}.`
      : unknown.length > 0
        ? `As far as is known, writes were always possible.`
        : 'Writes were always possible.';
  return [
    writes,
    ...(unknown.length > 0
      ? [`For ${formatPreciseDuration(sum(unknown.map(getDurationMs)))}, this is unknown.`]
      : []),
    ...(overviews.at(-1)?.writes === 'refused' ? ['At the end, nobody could write.'] : []),
    changes < 0
      ? `No node led in ${span}.`
      : changes === 0
        ? `The leader did not change in ${span}.`
        : `The leader changed ${changes === 1 ? 'once' : pluralize(changes, 'time')} in ${span}.`,
  ].join(' ');
}

function getDurationMs({ fromMs, toMs }: TimeSpan): number {
  return toMs - fromMs;
}
