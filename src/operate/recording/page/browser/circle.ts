// The cluster diagram on the HTML page of a recording. Runs in the browser.

import type { PageBlockedLink, PageData, PagePeriod } from '../page-data.ts';
import { createSvgElement } from './elements.ts';
import { PHASE_LABELS } from './labels.ts';

const WIDTH = 400;
const HEIGHT = 300;
const NAME_LENGTH_MAX = 12;

/**
 * Draws the nodes in a circle. `periods` holds each node's current `[fromMs, toMs, phase, term]`, and `blockedLinks`
 * holds pairs of positions in `lanes`, which has one element per node.
 */
export function renderNodeCircle(
  { lanes }: PageData,
  periods: readonly (PagePeriod | undefined)[],
  blockedLinks: readonly PageBlockedLink[],
): SVGElement {
  const nodeRadius = lanes.length > 8 ? 15 : 21;
  const points = lanes.map((_, i) => {
    const angle = (2 * Math.PI * i) / lanes.length - Math.PI / 2;
    return [WIDTH / 2 + 96 * Math.cos(angle), HEIGHT / 2 + 92 * Math.sin(angle)] as const;
  });
  const leaderPosition = periods.findIndex((period) => period?.[2] === 'leader');
  const followerLines = periods.flatMap((period, i) =>
    leaderPosition >= 0 && period?.[2] === 'follower' ? [renderLink(points, leaderPosition, i, 'follows')] : [],
  );
  const nodes = lanes.flatMap(({ name }, i) => {
    const [x, y] = points[i] ?? [0, 0];
    const phase = periods[i]?.[2];
    if (phase === undefined) return [];
    const shortName = name.length > NAME_LENGTH_MAX ? `${name.slice(0, NAME_LENGTH_MAX - 1)}…` : name;
    const phaseLabel = PHASE_LABELS[phase].name;
    return createSvgElement(
      'g',
      { class: `node ${phase}` },
      createSvgElement('title', {}, `${name}: ${phaseLabel}`),
      createSvgElement('circle', { cx: x, cy: y, r: nodeRadius }),
      createSvgElement('text', { x, y: y + 6, class: 'sign' }, PHASE_LABELS[phase].symbol),
      ...renderLabel([x, y], nodeRadius, shortName, phaseLabel),
    );
  });
  return createSvgElement(
    'svg',
    { viewBox: `0 0 ${WIDTH} ${HEIGHT}`, 'aria-hidden': 'true' },
    ...followerLines,
    ...renderBlockedLinks(
      points,
      blockedLinks.filter(([from, to]) => periods[from] && periods[to]),
    ),
    ...nodes,
  );
}

type Point = readonly [x: number, y: number];

/** Draws a node's name and phase outside the circle, clear of the lines. */
function renderLabel([x, y]: Point, radius: number, name: string, phaseLabel: string): readonly SVGElement[] {
  // -1 for a node left of the center, 1 for one to the right, 0 for one at the top or bottom.
  const horizontalSide = Math.abs(x - WIDTH / 2) < 20 ? 0 : Math.sign(x - WIDTH / 2);
  const isAbove = y < HEIGHT / 2;
  const nameY = horizontalSide !== 0 ? y - 1 : isAbove ? y - radius - 19 : y + radius + 15;
  const attributes = {
    x: x + horizontalSide * (radius + 6),
    'text-anchor': ['end', 'middle', 'start'][horizontalSide + 1] ?? 'middle',
  };
  return [
    createSvgElement('text', { ...attributes, y: nameY, class: 'name' }, name),
    createSvgElement('text', { ...attributes, y: nameY + 13, class: 'state' }, phaseLabel),
  ];
}

/** Draws the blocked links. If a link is blocked in one direction only, its cross is near the unreachable node. */
function renderBlockedLinks(points: readonly Point[], blockedLinks: readonly PageBlockedLink[]): readonly SVGElement[] {
  const isBlocked = (from: number, to: number) => blockedLinks.some((link) => link[0] === from && link[1] === to);
  return blockedLinks.flatMap(([from, to]) => {
    const isBidirectional = isBlocked(to, from);
    if (isBidirectional && from > to) return [];
    const [[x1, y1], [x2, y2]] = [points[from] ?? [0, 0], points[to] ?? [0, 0]];
    const fraction = isBidirectional ? 0.5 : 0.75;
    const [x, y] = [x1 + (x2 - x1) * fraction, y1 + (y2 - y1) * fraction + 5];
    return [renderLink(points, from, to, 'cut'), createSvgElement('text', { x, y, class: 'cross' }, '×')];
  });
}

function renderLink(points: readonly Point[], from: number, to: number, className: string): SVGElement {
  const [[x1, y1], [x2, y2]] = [points[from] ?? [0, 0], points[to] ?? [0, 0]];
  return createSvgElement('line', { x1, y1, x2, y2, class: className });
}
