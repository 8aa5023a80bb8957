import type { PageData, PageFrame, PagePeriod } from '../page-data.ts';
import { html } from './elements.ts';
import { toldUntil } from './moment.ts';
import { count } from './words.ts';

/** The bars show this many entries, or more if a node lacks more. */
const SHOWN = 20;

/**
 * The end of each log, and whether each node has what was written until the overview before: the last entries are always on
 * their way.
 */
export function logsOf(
  data: PageData,
  frame: number,
  periods: readonly (PagePeriod | undefined)[],
): readonly HTMLElement[] {
  const written = Math.max(0, ...toldUntil(data, frame - 1).map((node) => node?.[2] ?? 0));
  const told = toldUntil(data, frame);
  const begin = Math.min(written - SHOWN, ...told.flatMap((node) => (node === null ? [] : node[2] - 1)));
  return data.lanes.map(({ name }, i) => {
    const [node, phase] = [told[i] ?? null, periods[i]?.[2]];
    // Of a node without a leader, only the committed entries are sure to stay.
    const last = node?.[phase === 'leader' || phase === 'follower' ? 1 : 2] ?? 0;
    const lacks = Math.max(0, written - last);
    const words =
      node === null
        ? 'not known'
        : lacks === 0
          ? 'up to date'
          : `lacks ${count(lacks)} ${lacks === 1 ? 'entry' : 'entries'}`;
    return html(
      'li',
      lacks === 0 ? '' : 'behind',
      html('b', '', name),
      barOf(node, begin, written),
      html('span', '', words),
    );
  });
}

/** The part of a log between two indexes: what is committed is filled. */
function barOf(node: PageFrame[3][number], begin: number, end: number): HTMLElement {
  const part = (name: string, from: number, to: number): HTMLElement => {
    const element = html('i', name);
    element.style.width = `${(100 * Math.max(0, Math.min(to, end) - from)) / (end - begin)}%`;
    return element;
  };
  const [last, committed] = [node?.[1] ?? begin, node?.[2] ?? begin];
  return html('span', 'log', part('committed', begin, committed), part('open', committed, last));
}
