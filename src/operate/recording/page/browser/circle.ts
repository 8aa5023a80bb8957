// The cluster diagram on the HTML page of a recording. Runs in the browser.

import type { PageCut, PageData, PagePeriod } from '../page-data.ts';
import { createSvg } from './elements.ts';
import { PHASE_LABELS } from './labels.ts';

const WIDTH = 400;
const HEIGHT = 300;
const NAME_LENGTH_MAX = 12;

/**
 * Draws the nodes in a circle, with a line from the leader to each follower and a cross on each blocked link.
 * `periods` holds each node's current period, whose element 2 is its phase, such as leader or down. `cuts` holds the
 * blocked links as pairs of node indexes.
 */
export function renderNodeCircle(
  { lanes }: PageData,
  periods: readonly (PagePeriod | undefined)[],
  cuts: readonly PageCut[],
): SVGElement {
  const radius = lanes.length > 8 ? 15 : 21;
  const points = lanes.map((_, i) => {
    const angle = (2 * Math.PI * i) / lanes.length - Math.PI / 2;
    return [WIDTH / 2 + 96 * Math.cos(angle), HEIGHT / 2 + 92 * Math.sin(angle)] as const;
  });
  const leaderIndex = periods.findIndex((period) => period?.[2] === 'leader');
  const lines = periods.flatMap((period, i) =>
    leaderIndex >= 0 && period?.[2] === 'follower' ? [renderLink(points, leaderIndex, i, 'follows')] : [],
  );
  const nodes = lanes.map(({ name }, i) => {
    const [x, y] = points[i] ?? [0, 0];
    const phase = periods[i]?.[2] ?? 'silent';
    const shortName = name.length > NAME_LENGTH_MAX ? `${name.slice(0, NAME_LENGTH_MAX - 1)}…` : name;
    const state = PHASE_LABELS[phase].name;
    return createSvg(
      'g',
      { class: `node ${phase}` },
      createSvg('title', {}, `${name}: ${state}`),
      createSvg('circle', { cx: x, cy: y, r: radius }),
      createSvg('text', { x, y: y + 6, class: 'sign' }, PHASE_LABELS[phase].symbol),
      ...renderLabel([x, y], radius, shortName, state),
    );
  });
  return createSvg(
    'svg',
    { viewBox: `0 0 ${WIDTH} ${HEIGHT}`, 'aria-hidden': 'true' },
    ...lines,
    ...renderBlockedLinks(points, cuts),
    ...nodes,
  );
}

type Point = readonly [x: number, y: number];

/** Draws a node's name and state outside the circle, clear of the lines. */
function renderLabel([x, y]: Point, radius: number, name: string, state: string): readonly SVGElement[] {
  // -1 for a node left of the center, 1 for one to the right, 0 for one at the top or bottom.
  const horizontalSide = Math.abs(x - WIDTH / 2) < 20 ? 0 : Math.sign(x - WIDTH / 2);
  const isAbove = y < HEIGHT / 2;
  const nameY = horizontalSide !== 0 ? y - 1 : isAbove ? y - radius - 19 : y + radius + 15;
  const attributes = {
    x: x + horizontalSide * (radius + 6),
    'text-anchor': ['end', 'middle', 'start'][horizontalSide + 1] ?? 'middle',
  };
  return [
    createSvg('text', { ...attributes, y: nameY, class: 'name' }, name),
    createSvg('text', { ...attributes, y: nameY + 13, class: 'state' }, state),
  ];
}

/** Draws the blocked links. If a link is blocked in one direction only, its cross is near the unreachable node. */
function renderBlockedLinks(points: readonly Point[], cuts: readonly PageCut[]): readonly SVGElement[] {
  const isBlocked = (from: number, to: number) => cuts.some((cut) => cut[0] === from && cut[1] === to);
  return cuts.flatMap(([from, to]) => {
    const isBidirectional = isBlocked(to, from);
    if (isBidirectional && from > to) return [];
    const [[x1, y1], [x2, y2]] = [points[from] ?? [0, 0], points[to] ?? [0, 0]];
    const fraction = isBidirectional ? 0.5 : 0.75;
    const [x, y] = [x1 + (x2 - x1) * fraction, y1 + (y2 - y1) * fraction + 5];
    return [renderLink(points, from, to, 'cut'), createSvg('text', { x, y, class: 'cross' }, '×')];
  });
}

function renderLink(points: readonly Point[], from: number, to: number, className: string): SVGElement {
  const [[x1, y1], [x2, y2]] = [points[from] ?? [0, 0], points[to] ?? [0, 0]];
  return createSvg('line', { x1, y1, x2, y2, class: className });
}
