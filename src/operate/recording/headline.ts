import { sum } from '../../lib/sum.ts';
import { pluralize } from '../../lib/text/counted.ts';
import { formatDuration } from '../../lib/text/format.ts';
import type { ClusterOverview } from '../health/overview.ts';
import type { Lane } from '../monitor/timeline/timeline.ts';
import { exactWords } from './failure-words.ts';
import { interruptionsIn, type Span } from './interruptions.ts';
import { reignsIn } from './reigns.ts';

/** What somebody should know who reads only one or two sentences: first, whether people could write. */
export function headlineOf(lanes: readonly Lane[], overviews: readonly ClusterOverview[]): string {
  const { refused, unknown } = interruptionsIn(lanes, overviews);
  const endMs = overviews.at(-1)?.atMs ?? 0;
  const span = formatDuration(endMs - (overviews[0]?.atMs ?? 0));
  const lengths = refused.map(lengthOf);
  const longest = Math.max(0, ...lengths);
  const total = sum(lengths);
  const changes = reignsIn(lanes).length - 1;
  const writes =
    refused.length > 0
      ? `Nobody could write for ${exactWords(total)}${refused.length > 1 ? ` in total, at most ${exactWords(longest)} at a time` : ''}.`
      : unknown.length > 0
        ? `As far as is known, writes were always possible.`
        : 'Writes were always possible.';
  return [
    writes,
    ...(unknown.length > 0 ? [`For ${exactWords(sum(unknown.map(lengthOf)))}, this is unknown.`] : []),
    ...(overviews.at(-1)?.writes === 'refused' ? ['At the end, nobody could write.'] : []),
    changes < 0
      ? `No node led in ${span}.`
      : changes === 0
        ? `The leader did not change in ${span}.`
        : `The leader changed ${changes === 1 ? 'once' : pluralize(changes, 'time')} in ${span}.`,
  ].join(' ');
}

function lengthOf({ fromMs, toMs }: Span): number {
  return toMs - fromMs;
}
