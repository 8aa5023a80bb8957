// The events page of `raft top`: events and outages, newest first.

import { formatRecentTime } from '../../../lib/sys/format-time.ts';
import { formatDuration } from '../../../lib/text/format.ts';
import { pluralize } from '../../../lib/text/pluralize.ts';
import { isKind } from '../../../operate/health/event-kind.ts';
import type { ClusterEvent, ClusterOverview } from '../../../operate/health/overview.ts';
import { formatOutageLength } from '../../../operate/recording/interruptions.ts';
import { type Outage, OutageLog } from '../../../operate/recording/outage-log.ts';
import { type Line, line, type Span, span } from '../screen/line.ts';
import { getPageScrollMax, measurePage, type PageText } from '../screen/page-view.ts';
import { measureText, wrapParagraph } from '../screen/text-width.ts';
import {
  type EventSubject,
  type EventsViewport,
  isSelectable,
  placeSelection,
  type SelectableRow,
} from './event-selection.ts';
import { describeVotes, getEventStyle } from './health-lines.ts';
import { includesIgnoreCase } from './node-order.ts';
import type { TopState } from './top-state.ts';

/** The filter keeps or drops the rows of an item together. */
interface Item {
  readonly atMs: number;
  readonly rows: readonly Span[];
  readonly subject?: EventSubject | undefined;
}

type EventsPage = PageText & { readonly title: string; readonly selectable: readonly SelectableRow[] };

const MARKER = '> ';

/** A long page takes too much time to build again for each key that scrolls it. */
let cache: { readonly inputs: readonly unknown[]; readonly page: EventsPage } | undefined;

export function buildEventsPage(
  state: TopState,
  overview: ClusterOverview,
): EventsPage & { readonly viewport: EventsViewport } {
  const inputs = [overview, state.outageLog, state.filter, state.size.columns, state.canOpenLogs];
  if (cache === undefined || cache.inputs.some((input, i) => input !== inputs[i]))
    cache = { inputs, page: renderEventsPage(state, overview) };
  const { page } = cache;
  const top = Math.min(state.page?.top ?? 0, getPageScrollMax(page, state.size));
  const height = measurePage(state.size).rows;
  const viewport = placeSelection({ rows: page.selectable, height, top }, state.selectedEvent);
  const { selected } = viewport;
  if (selected === undefined) return { ...page, viewport };
  // The first line of a row may be scrolled out of view.
  const marked = Math.max(selected.start, viewport.top);
  return { ...page, viewport, lines: page.lines.with(marked, markLine(page.lines[marked] ?? [])) };
}

function markLine([time, ...text]: Line): Line {
  return [span(MARKER + time?.text.slice(MARKER.length)), ...text.map((each) => span(each.text, 'selected'))];
}

function renderEventsPage(state: TopState, overview: ClusterOverview): EventsPage {
  const { filter, outageLog = new OutageLog(1_000, [overview]) } = state;
  const { events, outages, unknownSpans } = outageLog.read(overview);
  const items: readonly Item[] = [
    ...outages.map((outage) => ({
      atMs: outage.toMs,
      rows: describeOutage(outage, overview.atMs),
      subject: { outage },
    })),
    ...unknownSpans.map(({ fromMs, toMs }) => ({
      atMs: toMs,
      rows: [
        span(
          `Write availability unknown for about ${formatDuration(toMs - fromMs, 'precise')}`,
          toMs === overview.atMs ? 'note' : 'plain',
        ),
      ],
    })),
    ...events.map((event) => {
      const text = `${describeEvent(event)}${event.votes ? `; ${describeVotes(event.votes)}` : ''}`;
      return {
        atMs: event.atMs,
        rows: [span(text, getEventStyle(event, overview))],
        subject: isSelectable(event) ? { event } : undefined,
      };
    }),
  ];
  const shown = items
    .filter(({ rows }) => rows.some(({ text }) => includesIgnoreCase(text, filter)))
    .sort((a, b) => b.atMs - a.atMs);
  const lines: Line[] = [];
  const selectable: SelectableRow[] = [];
  for (const item of shown) {
    const start = lines.length;
    lines.push(...renderItem(item, overview.atMs, measurePage(state.size).columns));
    if (item.subject) selectable.push({ subject: item.subject, start, end: lines.length });
  }
  const enterHint = state.canOpenLogs && selectable.length > 0 ? 'Enter opens the log, ' : '';
  const outageCount = outages.filter((outage) => !isHandOver(outage)).length;
  const hasEstimates = outages.some(({ accuracy }) => accuracy === 'estimate' || accuracy === 'lower-bound');
  const caveat = `Times without writes are estimates: the nodes are polled every ${formatDuration(outageLog.intervalMs)}`;
  return {
    title: outageCount === 0 ? 'Events' : `Events, ${pluralize(outageCount, 'outage')}`,
    lines: lines.length > 0 ? lines : [line(filter === '' ? 'No events yet.' : 'No event matches the filter.', 'dim')],
    legend: hasEstimates ? [line(caveat, 'dim')] : [],
    keyHints: { scroll: 'j k move', back: `${enterHint}Esc goes back, / filters` },
    selectable,
  };
}

/** Renders the headline of the latest outage, for the first page. Empty if there was none. */
export function renderLatestOutage({ outageLog }: TopState, overview: ClusterOverview): Line {
  const [latest] = outageLog?.read(overview).outages.toSorted((a, b) => b.toMs - a.toMs) ?? [];
  if (latest === undefined) return [];
  if (latest.isOngoing) return describeOutage(latest, overview.atMs).slice(0, 1);
  const kind = isHandOver(latest) ? 'hand-over' : 'outage';
  return line(`Last ${kind} ${formatAge(latest, overview.atMs)}: ${describeLength(latest)}`, 'dim');
}

/** Only the new leader's measurement is exact enough: polls may have seen writes stop for another reason. */
function isHandOver({ accuracy, election }: Outage): boolean {
  return accuracy === 'reported' && election?.isHandOver === true;
}

function formatAge({ toMs }: Outage, nowMs: number): string {
  return `${formatDuration(Math.max(0, nowMs - toMs))} ago`;
}

function describeEvent({ type, node, message }: ClusterEvent): string {
  return `${type === 'fault' ? 'Fault:' : node} ${message}`.trimStart();
}

function describeOutage(outage: Outage, nowMs: number): readonly Span[] {
  const { fromMs, accuracy, isOngoing, eventBefore, election } = outage;
  const hasStart = accuracy === 'reported' || accuracy === 'estimate';
  const start = hasStart ? `, from ${formatRecentTime(fromMs, nowMs)}` : '';
  const before = eventBefore ? describeEvent(eventBefore) : 'none seen';
  // An old leader that has exited leaves only its silence, or nothing, and neither explains a hand-over.
  const showsPlan = isKind(eventBefore, 'transferred', 'configuration') || eventBefore?.state === 'stopped';
  const cause =
    isHandOver(outage) && !showsPlan ? 'the old leader asked a successor to take over' : `event before: ${before}`;
  const leader = election ? `${election.node}, in term ${election.term}` : isOngoing ? 'none yet' : 'no election seen';
  const length = describeLength(outage) + start;
  return [
    isOngoing
      ? span(`Outage, ongoing: ${length}`, 'alarm')
      : span(`${isHandOver(outage) ? 'Hand-over' : 'Outage'}: ${length} (${formatAge(outage, nowMs)})`, 'bold'),
    span(`├ ${cause}`),
    span(`╰ new leader: ${leader}`),
  ];
}

function describeLength({ fromMs, toMs, accuracy, election }: Outage): string {
  const length = formatOutageLength(toMs - fromMs);
  switch (accuracy) {
    case 'reported':
      return `no leader for ${length}`;
    case 'estimate':
      return `no writes for about ${length}`;
    case 'lower-bound':
      return `no writes for at least ${length}`;
    case 'unknown':
      return `${election === undefined ? 'no writes' : 'no leader'} for an unknown time`;
  }
}

function renderItem({ atMs, rows }: Item, nowMs: number, columns: number): readonly Line[] {
  const time = `${' '.repeat(MARKER.length)}${formatRecentTime(atMs, nowMs)}  `;
  const width = Math.max(1, columns - time.length);
  return rows
    .flatMap((row) =>
      measureText(row.text) <= width ? row : wrapParagraph(row.text, width).map((text) => span(text, row.style)),
    )
    .map((row, i) => [span(i === 0 ? time : ' '.repeat(time.length), 'dim'), row]);
}
