// The browser script of the recording page: renders the timeline and controls playback. Times are milliseconds since
// the start of the recording. A frame is one poll of the cluster: `[atMs, …]`. A lane is one node's row of the
// timeline, and consists of periods: `[fromMs, toMs, phase, term]`. `moments` are the events that the page lists.

import type { PageData } from '../page-data.ts';
import { renderNodeCircle } from './circle.ts';
import { createHtmlElement, requireElement } from './elements.ts';
import {
  formatPageDate,
  formatPageTime,
  formatThousands,
  PHASE_LABELS,
  WRITES_REFUSED_LABEL,
  WRITES_UNKNOWN_LABEL,
} from './labels.ts';
import {
  renderElectionMarks,
  renderInterruptions,
  renderLaneRows,
  renderTicks,
  renderWriteChart,
  toTimelinePercent,
} from './lanes.ts';
import { renderLogBars } from './logs.ts';
import { describeStateAt, findFramePosition, findPeriodsAt } from './time-lookup.ts';

const data: PageData = JSON.parse(requireElement('#data').textContent ?? '');
const { spanMs, moments, lanes, header } = data;

/** Decimals of a second to show: one if the recording polled more than once a second, as a simulation does. */
const fractionDigits = header.intervalMs < 1_000 ? 1 : 0;

const timelineTrack = requireElement('#track');
const cursor = requireElement('#cursor');
const playButton = requireElement<HTMLButtonElement>('#play');
const speedSelect = requireElement<HTMLSelectElement>('#speed');

let positionMs = 0;
/** Identifies what is currently drawn, to skip redundant redraws. */
let lastRenderKey = '';
let animationId: number | undefined;

const eventLinks = moments.map(({ atMs, text }) => {
  const link = createHtmlElement(
    'a',
    '',
    createHtmlElement('time', '', formatPageTime(data, atMs, fractionDigits)),
    createHtmlElement('span', '', text),
  );
  link.setAttribute('href', `#t=${atMs / 1_000}`);
  link.addEventListener('click', () => {
    stopPlayback();
    showTime(atMs);
    // In a narrow window, show as much of the stage as leaves the event in view.
    for (const element of [requireElement('#stage'), link]) element.scrollIntoView({ block: 'nearest' });
  });
  return link;
});

function renderStaticContent(): void {
  document.title = data.headline;
  // A non-breaking space keeps each number with its unit.
  requireElement('h1').textContent = data.headline.replace(/(\d) s\b/g, '$1\u00a0s');
  const nodeCountText = lanes.length === 1 ? '1 node' : `${lanes.length} nodes`;
  const times = `${formatPageTime(data, 0)} to ${formatPageTime(data, spanMs)}`;
  const origin = header.seed === undefined ? formatPageDate(data) : `Simulation of seed ${header.seed}`;
  requireElement('#about').textContent = `${origin}, ${times}. ${nodeCountText}. Recorded by raft ${header.version}.`;
  requireElement('#story ol').append(...eventLinks.map((link) => createHtmlElement('li', '', link)));
  const { chart, max } = renderWriteChart(data);
  requireElement('#names').append(...lanes.map(({ name }) => createHtmlElement('span', '', name)));
  requireElement('#names').append(
    createHtmlElement('span', 'writes', 'writes/s', createHtmlElement('small', '', `up to ${formatThousands(max)}`)),
  );
  requireElement('#lanes').append(...renderElectionMarks(data), ...renderLaneRows(data));
  requireElement('#writes').append(chart, ...renderInterruptions(data));
  requireElement('#legend').append(...renderLegend());
  const speeds = [1, 2, 5, 10, 30, 60, 300, 1_800];
  speedSelect.append(...speeds.map((speed) => new Option(`${speed}×`, String(speed))));
  // Default to the slowest speed that plays the recording within a minute, which is about as long as people watch.
  speedSelect.value = String(speeds.find((speed) => spanMs / speed <= 60_000) ?? speeds.at(-1));
}

function renderLegend(): readonly HTMLElement[] {
  const occurringPhases = new Set(lanes.flatMap(({ periods }) => periods.map(([, , phase]) => phase)));
  const legendItems: readonly (readonly [className: string, text: string])[] = [
    ...Object.entries(PHASE_LABELS).flatMap(([phase, { name }]) =>
      [...occurringPhases].some((each) => each === phase) ? [[`period ${phase}`, name] as const] : [],
    ),
    ['election', 'new leader'],
    ['period refused', WRITES_REFUSED_LABEL],
    ...(data.unknown.length > 0 ? [['period unknown', WRITES_UNKNOWN_LABEL] as const] : []),
    ['idle', 'no writes'],
  ];
  return legendItems.map(([className, text]) => createHtmlElement('li', '', createHtmlElement('i', className), text));
}

function showTime(atMs: number): void {
  positionMs = Math.min(spanMs, Math.max(0, atMs));
  cursor.style.left = toTimelinePercent(data, positionMs);
  const timeText = formatPageTime(data, positionMs, fractionDigits);
  requireElement('#now').textContent = timeText;
  const framePosition = findFramePosition(data, positionMs);
  const periods = findPeriodsAt(data, positionMs);
  const text = describeStateAt(data, positionMs);
  const currentEventPosition = moments.findLastIndex((moment) => moment.atMs <= positionMs);
  const renderKey = `${framePosition} ${currentEventPosition} ${text} ${periods.map((period) => period?.[0]).join()}`;
  if (renderKey === lastRenderKey) return;
  lastRenderKey = renderKey;
  const blockedLinksId = data.frames[framePosition]?.[2] ?? 0;
  requireElement('#remark').textContent = text;
  requireElement('#circle').replaceChildren(renderNodeCircle(data, periods, data.cuts[blockedLinksId] ?? []));
  requireElement('#logs ul').replaceChildren(...renderLogBars(data, framePosition, periods));
  const states = periods.flatMap((period, i) => (period ? [`${lanes[i]?.name}: ${PHASE_LABELS[period[2]].name}`] : []));
  timelineTrack.setAttribute('aria-valuenow', String(Math.round(positionMs / 1_000)));
  timelineTrack.setAttribute('aria-valuetext', `${timeText}. ${states.join(', ')}. ${text}`);
  for (const [i, link] of eventLinks.entries()) link.toggleAttribute('aria-current', i === currentEventPosition);
}

function stopPlayback(): void {
  if (animationId !== undefined) cancelAnimationFrame(animationId);
  animationId = undefined;
  playButton.textContent = 'Play';
}

function startPlayback(): void {
  if (positionMs >= spanMs) showTime(0);
  playButton.textContent = 'Stop';
  let previousTickAtMs = performance.now();
  const onAnimationFrame = (atMs: number) => {
    showTime(positionMs + Math.max(0, atMs - previousTickAtMs) * Number(speedSelect.value));
    previousTickAtMs = atMs;
    if (positionMs >= spanMs) stopPlayback();
    else animationId = requestAnimationFrame(onAnimationFrame);
  };
  animationId = requestAnimationFrame(onAnimationFrame);
}

function seekToPointer({ clientX }: PointerEvent): void {
  const { left, width } = timelineTrack.getBoundingClientRect();
  stopPlayback();
  showTime(((clientX - left) / width) * spanMs);
}

/** Returns the time that a key press on the slider seeks to. The arrow keys move by one frame. */
function getSeekTarget(keyName: string): number | undefined {
  const framePosition = findFramePosition(data, positionMs);
  switch (keyName) {
    case 'ArrowLeft':
    case 'ArrowDown':
      return data.frames[framePosition - 1]?.[0] ?? 0;
    case 'ArrowRight':
    case 'ArrowUp':
      // Between two frames, `framePosition` is already the later one.
      return data.frames[framePosition + (data.frames[framePosition]?.[0] === positionMs ? 1 : 0)]?.[0] ?? spanMs;
    case 'PageDown':
      return positionMs - spanMs / 10;
    case 'PageUp':
      return positionMs + spanMs / 10;
    case 'Home':
      return 0;
    case 'End':
      return spanMs;
    default:
      return undefined;
  }
}

function addEventListeners(): void {
  playButton.addEventListener('click', () => (animationId === undefined ? startPlayback() : stopPlayback()));
  timelineTrack.addEventListener('pointerdown', (event) => {
    timelineTrack.setPointerCapture(event.pointerId);
    seekToPointer(event);
  });
  timelineTrack.addEventListener('pointermove', (event) => {
    if (timelineTrack.hasPointerCapture(event.pointerId)) seekToPointer(event);
  });
  timelineTrack.addEventListener('keydown', (event) => {
    const targetMs = getSeekTarget(event.key);
    if (targetMs === undefined) return;
    event.preventDefault();
    stopPlayback();
    showTime(targetMs);
  });
  window.addEventListener('hashchange', showTimeFromUrl);
  new ResizeObserver(() => {
    // Draw at most one tick per 90 pixels.
    requireElement('#ticks').replaceChildren(...renderTicks(data, Math.max(2, timelineTrack.clientWidth / 90)));
  }).observe(timelineTrack);
}

/** Seeks to the time in the URL fragment, such as `#t=12.5`. */
function showTimeFromUrl(): void {
  const seconds = Number(/^#t=([\d.]+)$/.exec(location.hash)?.[1]);
  if (Number.isFinite(seconds)) showTime(Math.round(seconds * 1_000));
}

renderStaticContent();
addEventListeners();
showTime(0);
showTimeFromUrl();
