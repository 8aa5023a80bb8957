// Draws the timeline on the HTML page of a recording: one lane (row) of periods for each node, and the write chart.
// Times are milliseconds since the start of the recording. `PageData.fromMs` is that start, as a Unix time.

import type { PageData, PagePeriod } from '../page-data.ts';
import { createHtmlElement, createSvgElement } from './elements.ts';
import { formatPageTime, PHASE_LABELS, WRITES_REFUSED_LABEL, WRITES_UNKNOWN_LABEL } from './labels.ts';

export function toTimelinePercent({ spanMs }: PageData, offsetMs: number): string {
  return `${(100 * offsetMs) / spanMs}%`;
}

export function renderLaneRows(data: PageData): readonly HTMLElement[] {
  return data.lanes.map(({ periods }) => {
    const boxes = periods.map((period) => renderPeriodBox(data, period));
    return createHtmlElement('div', 'lane', ...boxes);
  });
}

function renderPeriodBox(data: PageData, [fromMs, toMs, phase, term]: PagePeriod): HTMLElement {
  const text = phase === 'follower' ? '' : PHASE_LABELS[phase].name;
  // The empty <i> is a spacer as high as the box. A label that does not fit beside it wraps below it, out of view.
  const box = createHtmlElement(
    'div',
    `period ${phase}`,
    createHtmlElement('i', ''),
    createHtmlElement('span', '', text),
  );
  if (phase === 'leader' && term !== null) box.append(createHtmlElement('span', 'term', `term ${term}`));
  return positionBox(data, box, fromMs, toMs);
}

/** Renders the writes per second as a bar chart. `max` is the rate at the top of the chart. */
export function renderWriteChart({ writes, spanMs }: PageData): { readonly chart: SVGElement; readonly max: number } {
  const max = Math.max(1, ...writes.map(([, perSecond]) => perSecond ?? 0));
  let fromMs = 0;
  const barPaths = writes.map(([toMs, perSecond]) => {
    const height = ((perSecond ?? 0) / max) * 100;
    const bar = `M${fromMs} 100V${(100 - height).toFixed(1)}H${toMs}V100`;
    fromMs = toMs;
    return height === 0 ? '' : bar;
  });
  const svgAttributes = { viewBox: `0 0 ${spanMs} 100`, preserveAspectRatio: 'none', 'aria-hidden': 'true' };
  return { chart: createSvgElement('svg', svgAttributes, createSvgElement('path', { d: barPaths.join('') })), max };
}

/** Marks when writes were or may have been refused, to distinguish those times from idle ones. */
export function renderInterruptions(data: PageData): readonly HTMLElement[] {
  const renderBoxes = (spans: PageData['refused'], className: string, text: string) =>
    spans.map(([fromMs, toMs]) => {
      const box = createHtmlElement(
        'div',
        `period ${className}`,
        createHtmlElement('i', ''),
        createHtmlElement('span', '', text),
      );
      const lengthMs = Math.round(toMs - fromMs);
      box.title = `${text} for ${lengthMs < 1_000 ? `${lengthMs} ms` : `${(lengthMs / 1_000).toFixed(1)} s`}`;
      return positionBox(data, box, fromMs, toMs);
    });
  return [
    ...renderBoxes(data.refused, 'refused', WRITES_REFUSED_LABEL),
    ...renderBoxes(data.unknown, 'unknown', WRITES_UNKNOWN_LABEL),
  ];
}

/** Renders a vertical line at each time when a node became leader. */
export function renderElectionMarks(data: PageData): readonly HTMLElement[] {
  const electionTimesMs = data.lanes.flatMap(({ periods }) =>
    periods
      .filter(([, , phase]) => phase === 'leader')
      // A leader that continues its term after a pause is not new.
      .flatMap(([fromMs, , , term], i, all) => (fromMs > 0 && term !== all[i - 1]?.[3] ? [fromMs] : [])),
  );
  return electionTimesMs.map((offsetMs) => positionBox(data, createHtmlElement('div', 'election'), offsetMs, offsetMs));
}

function positionBox({ spanMs }: PageData, box: HTMLElement, fromMs: number, toMs: number): HTMLElement {
  box.style.left = `${(100 * fromMs) / spanMs}%`;
  box.style.width = `${(100 * (toMs - fromMs)) / spanMs}%`;
  return box;
}

/** Possible distances between axis ticks: round numbers of seconds, minutes or hours. */
const TICK_STEPS_MS = [1, 5, 10, 15, 30, 60, 120, 300, 600, 900, 1_800, 3_600, 7_200, 14_400, 43_200, 86_400].map(
  (seconds) => seconds * 1_000,
);

export function renderTicks(data: PageData, countMax: number): readonly HTMLElement[] {
  const { fromMs, spanMs } = data;
  const stepMs = TICK_STEPS_MS.find((step) => spanMs / step <= countMax) ?? Math.ceil(spanMs / countMax);
  const firstTickMs = stepMs - (fromMs % stepMs);
  const ticks = Array.from(
    { length: Math.max(0, Math.ceil((spanMs - firstTickMs) / stepMs)) },
    (_, i) => firstTickMs + i * stepMs,
  );
  return ticks.map((offsetMs) => {
    // A label needs 0.75 of the minimum distance between ticks, which the last tick may not have to its right.
    const hasRoomForLabel = (spanMs - offsetMs) * countMax > 0.75 * spanMs;
    const tick = createHtmlElement('span', '', hasRoomForLabel ? formatPageTime(data, offsetMs) : '');
    tick.style.left = toTimelinePercent(data, offsetMs);
    return tick;
  });
}
