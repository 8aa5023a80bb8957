import type { PageData } from '../page-data.ts';
import { circleOf } from './circle.ts';
import { find, html } from './elements.ts';
import { elections, interruptionBoxes, laneRows, percentOf, ticksOf, writeBars } from './lanes.ts';
import { logsOf } from './logs.ts';
import { frameAt, periodsAt, writesAt } from './moment.ts';
import { clockOf, count, dayOf, PHASES, REFUSED, UNKNOWN } from './words.ts';

const data: PageData = JSON.parse(find('#data').textContent ?? '');
const { spanMs, moments, lanes, header } = data;

/** Of a fast recording, such as that of a simulation, tenths of a second are known. */
const digits = header.intervalMs < 1_000 ? 1 : 0;

const track = find('#track');
const cursor = find('#cursor');
const play = find<HTMLButtonElement>('#play');
const speed = find<HTMLSelectElement>('#speed');

let nowMs = 0;
/** What the pictures show. */
let shown = '';
let playing: number | undefined;

const links = moments.map(({ atMs, text }) => {
  const link = html('a', '', html('time', '', clockOf(data, atMs, digits)), html('span', '', text));
  link.setAttribute('href', `#t=${atMs / 1_000}`);
  link.addEventListener('click', () => {
    stop();
    show(atMs);
    find('#stage').scrollIntoView({ block: 'nearest' });
  });
  return link;
});

function fill(): void {
  document.title = data.headline;
  // A number stays with its unit.
  find('h1').textContent = data.headline.replace(/(\d) s\b/g, '$1\u00a0s');
  const nodes = lanes.length === 1 ? '1 node' : `${lanes.length} nodes`;
  const times = `${clockOf(data, 0)} to ${clockOf(data, spanMs)}`;
  find('#about').textContent = `${dayOf(data)}, ${times}. ${nodes}. Recorded by raft ${header.version}.`;
  find('#story ol').append(...links.map((link) => html('li', '', link)));
  const { chart, max } = writeBars(data);
  find('#names').append(...lanes.map(({ name }) => html('span', '', name)));
  find('#names').append(html('span', 'writes', 'writes/s', html('small', '', `up to ${count(max)}`)));
  find('#lanes').append(...elections(data), ...laneRows(data));
  find('#writes').append(chart, ...interruptionBoxes(data));
  find('#legend').append(...legend());
  const fastest = [1, 2, 5, 10, 30, 60, 300, 1_800];
  speed.append(...fastest.map((times) => new Option(`${times}×`, String(times))));
  // A minute is as long as people watch.
  speed.value = String(fastest.find((times) => spanMs / times <= 60_000) ?? fastest.at(-1));
}

/** Only what there is to see. */
function legend(): readonly HTMLElement[] {
  const seen = new Set(lanes.flatMap(({ periods }) => periods.map(([, , phase]) => phase)));
  const marks: readonly (readonly [className: string, text: string])[] = [
    ...Object.entries(PHASES).flatMap(([phase, { name }]) =>
      [...seen].some((each) => each === phase) ? [[`period ${phase}`, name] as const] : [],
    ),
    ['election', 'new leader'],
    ['period refused', REFUSED],
    ...(data.unknown.length > 0 ? [['period unknown', UNKNOWN] as const] : []),
    ['idle', 'nobody wrote'],
  ];
  return marks.map(([className, text]) => html('li', '', html('i', className), text));
}

function show(atMs: number): void {
  nowMs = Math.min(spanMs, Math.max(0, atMs));
  cursor.style.left = percentOf(data, nowMs);
  const clock = clockOf(data, nowMs, digits);
  find('#now').textContent = clock;
  const frame = frameAt(data, nowMs);
  const periods = periodsAt(data, nowMs);
  const writes = writesAt(data, nowMs);
  const key = `${frame} ${writes} ${periods.map((period) => period?.[0]).join()}`;
  if (key === shown) return;
  shown = key;
  const [, remark = 0, cuts = 0] = data.frames[frame] ?? [];
  const text = `${writes} ${data.remarks[remark] ?? ''}`.trim();
  find('#remark').textContent = text;
  find('#circle').replaceChildren(circleOf(data, periods, data.cuts[cuts] ?? []));
  find('#logs ul').replaceChildren(...logsOf(data, frame, periods));
  const states = lanes.map(({ name }, i) => `${name}: ${PHASES[periods[i]?.[2] ?? 'silent'].name}`);
  track.setAttribute('aria-valuenow', String(Math.round(nowMs / 1_000)));
  track.setAttribute('aria-valuetext', `${clock}. ${states.join(', ')}. ${text}`);
  const current = moments.findLastIndex((moment) => moment.atMs <= nowMs);
  for (const [i, link] of links.entries()) link.toggleAttribute('aria-current', i === current);
}

function stop(): void {
  if (playing !== undefined) cancelAnimationFrame(playing);
  playing = undefined;
  play.textContent = 'Play';
}

function start(): void {
  if (nowMs >= spanMs) show(0);
  play.textContent = 'Stop';
  let beforeMs = performance.now();
  const step = (atMs: number) => {
    show(nowMs + Math.max(0, atMs - beforeMs) * Number(speed.value));
    beforeMs = atMs;
    if (nowMs >= spanMs) stop();
    else playing = requestAnimationFrame(step);
  };
  playing = requestAnimationFrame(step);
}

function seek({ clientX }: PointerEvent): void {
  const { left, width } = track.getBoundingClientRect();
  stop();
  show(((clientX - left) / width) * spanMs);
}

/** By the keys of a slider: to the next overview, by a tenth of the time, and to its ends. */
function moved(key: string): number | undefined {
  const frame = frameAt(data, nowMs);
  switch (key) {
    case 'ArrowLeft':
    case 'ArrowDown':
      return data.frames[frame - 1]?.[0] ?? 0;
    case 'ArrowRight':
    case 'ArrowUp':
      return data.frames[frame + (data.frames[frame]?.[0] === nowMs ? 1 : 0)]?.[0] ?? spanMs;
    case 'PageDown':
      return nowMs - spanMs / 10;
    case 'PageUp':
      return nowMs + spanMs / 10;
    case 'Home':
      return 0;
    case 'End':
      return spanMs;
    default:
      return undefined;
  }
}

function listen(): void {
  play.addEventListener('click', () => (playing === undefined ? start() : stop()));
  track.addEventListener('pointerdown', (event) => {
    track.setPointerCapture(event.pointerId);
    seek(event);
  });
  track.addEventListener('pointermove', (event) => {
    if (track.hasPointerCapture(event.pointerId)) seek(event);
  });
  track.addEventListener('keydown', (event) => {
    const toMs = moved(event.key);
    if (toMs === undefined) return;
    event.preventDefault();
    stop();
    show(toMs);
  });
  window.addEventListener('hashchange', showLinked);
  new ResizeObserver(() => {
    find('#ticks').replaceChildren(...ticksOf(data, Math.max(2, track.clientWidth / 90)));
  }).observe(track);
}

/** A link to the page can name a time: `#t=12.5`. */
function showLinked(): void {
  const seconds = Number(/^#t=([\d.]+)$/.exec(location.hash)?.[1]);
  if (Number.isFinite(seconds)) show(seconds * 1_000);
}

fill();
listen();
show(0);
showLinked();
