import type { PageData, PagePeriod } from '../page-data.ts';
import { html, svg } from './elements.ts';
import { clockOf, PHASES, REFUSED, UNKNOWN } from './words.ts';

/** Where a time is on the timeline, in percent. */
export function percentOf({ spanMs }: PageData, atMs: number): string {
  return `${(100 * atMs) / spanMs}%`;
}

/** A row for each node, with its periods as boxes. */
export function laneRows(data: PageData): readonly HTMLElement[] {
  return data.lanes.map(({ periods }) => {
    const boxes = periods.map((period) => boxOf(data, period));
    return html('div', 'lane', ...boxes);
  });
}

function boxOf(data: PageData, [fromMs, toMs, phase, term]: PagePeriod): HTMLElement {
  const text = phase === 'follower' ? '' : PHASES[phase].name;
  // The text moves to a hidden second line if it does not fit.
  const box = html('div', `period ${phase}`, html('i', ''), html('span', '', text));
  if (phase === 'leader' && term !== null) box.append(html('span', 'term', `term ${term}`));
  return placed(data, box, fromMs, toMs);
}

/** The writes per second as bars, and their maximum. */
export function writeBars({ writes, spanMs }: PageData): {
  readonly chart: SVGElement;
  readonly max: number;
} {
  const max = Math.max(1, ...writes.map(([, perSecond]) => perSecond ?? 0));
  let fromMs = 0;
  const path = writes.map(([toMs, perSecond]) => {
    const height = ((perSecond ?? 0) / max) * 100;
    const bar = `M${fromMs} 100V${(100 - height).toFixed(1)}H${toMs}V100`;
    fromMs = toMs;
    return height === 0 ? '' : bar;
  });
  const size = { viewBox: `0 0 ${spanMs} 100`, preserveAspectRatio: 'none', 'aria-hidden': 'true' };
  return { chart: svg('svg', size, svg('path', { d: path.join('') })), max };
}

/** When nobody could write, and when that is unknown: so an empty chart without them says that nobody wrote. */
export function interruptionBoxes(data: PageData): readonly HTMLElement[] {
  const boxes = (spans: PageData['refused'], className: string, text: string) =>
    spans.map(([fromMs, toMs]) => {
      const box = html('div', `period ${className}`, html('i', ''), html('span', '', text));
      box.title = `${text} for ${((toMs - fromMs) / 1_000).toFixed(1)} s`;
      return placed(data, box, fromMs, toMs);
    });
  return [...boxes(data.refused, 'refused', REFUSED), ...boxes(data.unknown, 'unknown', UNKNOWN)];
}

/** A line where a node became the leader. */
export function elections(data: PageData): readonly HTMLElement[] {
  const begun = data.lanes.flatMap(({ periods }) =>
    periods.flatMap(([fromMs, , phase]) => (phase === 'leader' && fromMs > 0 ? [fromMs] : [])),
  );
  return begun.map((atMs) => placed(data, html('div', 'election'), atMs, atMs));
}

function placed({ spanMs }: PageData, box: HTMLElement, fromMs: number, toMs: number): HTMLElement {
  box.style.left = `${(100 * fromMs) / spanMs}%`;
  if (toMs > fromMs) box.style.width = `${(100 * (toMs - fromMs)) / spanMs}%`;
  return box;
}

/** Full seconds, minutes or hours that are far enough apart to read. */
const TICKS_MS = [1, 5, 10, 15, 30, 60, 120, 300, 600, 900, 1_800, 3_600, 7_200, 14_400, 43_200, 86_400].map(
  (seconds) => seconds * 1_000,
);

export function ticksOf(data: PageData, countMax: number): readonly HTMLElement[] {
  const { fromMs, spanMs } = data;
  const stepMs = TICKS_MS.find((step) => spanMs / step <= countMax) ?? Math.ceil(spanMs / countMax);
  const first = stepMs - (fromMs % stepMs);
  const ticks = Array.from(
    { length: Math.max(0, Math.ceil((spanMs - first) / stepMs)) },
    (_, i) => first + i * stepMs,
  );
  return ticks.map((atMs) => {
    // The last one may have no place for its text.
    const hasPlace = (spanMs - atMs) * countMax > 0.75 * spanMs;
    const tick = html('span', '', hasPlace ? clockOf(data, atMs) : '');
    tick.style.left = percentOf(data, atMs);
    return tick;
  });
}
