import type { PageCut, PageData, PagePeriod } from '../page-data.ts';
import { svg } from './elements.ts';
import { PHASES } from './words.ts';

const WIDTH = 400;
const HEIGHT = 300;
const NAME_LENGTH_MAX = 12;

/** The nodes in a circle. The leader has a line to each follower, and a cut link has a cross. */
export function circleOf(
  { lanes }: PageData,
  periods: readonly (PagePeriod | undefined)[],
  cuts: readonly PageCut[],
): SVGElement {
  const radius = lanes.length > 8 ? 15 : 21;
  const places = lanes.map((_, i) => {
    const angle = (2 * Math.PI * i) / lanes.length - Math.PI / 2;
    return [WIDTH / 2 + 96 * Math.cos(angle), HEIGHT / 2 + 92 * Math.sin(angle)] as const;
  });
  const leader = periods.findIndex((period) => period?.[2] === 'leader');
  const lines = periods.flatMap((period, i) =>
    leader >= 0 && period?.[2] === 'follower' ? [lineBetween(places, leader, i, 'follows')] : [],
  );
  const nodes = lanes.map(({ name }, i) => {
    const [x, y] = places[i] ?? [0, 0];
    const phase = periods[i]?.[2] ?? 'silent';
    const short = name.length > NAME_LENGTH_MAX ? `${name.slice(0, NAME_LENGTH_MAX - 1)}…` : name;
    const state = PHASES[phase].name;
    return svg(
      'g',
      { class: `node ${phase}` },
      svg('title', {}, `${name}: ${state}`),
      svg('circle', { cx: x, cy: y, r: radius }),
      svg('text', { x, y: y + 6, class: 'sign' }, PHASES[phase].sign),
      ...labelOf([x, y], radius, short, state),
    );
  });
  return svg(
    'svg',
    { viewBox: `0 0 ${WIDTH} ${HEIGHT}`, 'aria-hidden': 'true' },
    ...lines,
    ...cutLines(places, cuts),
    ...nodes,
  );
}

type Place = readonly [x: number, y: number];

/** Outside of the circle, where no line is. */
function labelOf([x, y]: Place, radius: number, name: string, state: string): readonly SVGElement[] {
  const side = Math.abs(x - WIDTH / 2) < 20 ? 0 : Math.sign(x - WIDTH / 2);
  const isAbove = y < HEIGHT / 2;
  const top = side !== 0 ? y - 1 : isAbove ? y - radius - 19 : y + radius + 15;
  const place = {
    x: x + side * (radius + 6),
    'text-anchor': ['end', 'middle', 'start'][side + 1] ?? 'middle',
  };
  return [
    svg('text', { ...place, y: top, class: 'name' }, name),
    svg('text', { ...place, y: top + 13, class: 'state' }, state),
  ];
}

/** A link that is cut in one direction has its cross near the node that is not reached. */
function cutLines(places: readonly Place[], cuts: readonly PageCut[]): readonly SVGElement[] {
  const isCut = (from: number, to: number) => cuts.some((cut) => cut[0] === from && cut[1] === to);
  return cuts.flatMap(([from, to]) => {
    const isBoth = isCut(to, from);
    if (isBoth && from > to) return [];
    const [[x1, y1], [x2, y2]] = [places[from] ?? [0, 0], places[to] ?? [0, 0]];
    const part = isBoth ? 0.5 : 0.75;
    const [x, y] = [x1 + (x2 - x1) * part, y1 + (y2 - y1) * part + 5];
    return [lineBetween(places, from, to, 'cut'), svg('text', { x, y, class: 'cross' }, '×')];
  });
}

function lineBetween(places: readonly Place[], from: number, to: number, className: string): SVGElement {
  const [[x1, y1], [x2, y2]] = [places[from] ?? [0, 0], places[to] ?? [0, 0]];
  return svg('line', { x1, y1, x2, y2, class: className });
}
