// The selection on the events page. Outages, elections and changes of members can be selected; other rows only scroll.

import { getEventKey, isKind } from '../../../operate/health/event-kind.ts';
import type { ClusterEvent } from '../../../operate/health/overview.ts';
import { overlaps } from '../../../operate/recording/interruptions.ts';
import type { Outage } from '../../../operate/recording/outage-log.ts';
import { getKeyName, type Key } from '../screen/keys.ts';

export type EventSubject = { readonly outage: Outage } | { readonly event: ClusterEvent };

/** A subject, and the lines of the page that it takes. `end` is exclusive. */
export interface SelectableRow {
  readonly subject: EventSubject;
  readonly start: number;
  readonly end: number;
}

/** The `height` lines from `top` on are visible. */
export interface EventsViewport {
  readonly rows: readonly SelectableRow[];
  readonly height: number;
  readonly top: number;
  readonly selected: SelectableRow | undefined;
}

export function isSelectable(event: ClusterEvent): boolean {
  return isKind(event, 'elected', 'configuration') || event.index !== undefined;
}

/** Keeps `subject` in view when new rows push it down. Without it, selects the first visible outage, or else row. */
export function placeSelection(
  view: Omit<EventsViewport, 'selected'>,
  subject: EventSubject | undefined,
): EventsViewport {
  const chosen = subject && view.rows.find((row) => isSameSubject(row.subject, subject));
  if (chosen) return isVisible(chosen, view) ? { ...view, selected: chosen } : reveal(chosen, view);
  const visible = view.rows.filter((row) => isVisible(row, view));
  return { ...view, selected: visible.find((row) => 'outage' in row.subject) ?? visible[0] };
}

/** Applies a movement key, which would scroll a plain page to `scrolledTop`. No line is skipped on the way. */
export function moveEventSelection(view: EventsViewport, key: Key, scrolledTop: number): EventsViewport {
  const { rows, selected } = view;
  const scrolled = { ...view, top: scrolledTop };
  const visible = rows.filter((row) => isVisible(row, scrolled));
  const name = getKeyName(key);
  const isUpward = ['k', 'up', 'b', 'page-up', 'g', 'home'].includes(name);
  const ordered = isUpward ? visible.toReversed() : visible;
  if (!['j', 'down', 'k', 'up'].includes(name)) return { ...scrolled, selected: ordered.at(-1) };
  const position = selected ? ordered.indexOf(selected) : -1;
  const next = ordered[position + 1];
  return next ? reveal(next, view) : { ...scrolled, selected: ordered[position] };
}

/** Selects a row, and scrolls as little as possible to show all of it, or else its start. */
function reveal(row: SelectableRow, view: Omit<EventsViewport, 'selected'>): EventsViewport {
  return { ...view, selected: row, top: Math.min(row.start, Math.max(view.top, row.end - view.height)) };
}

function isVisible({ start, end }: SelectableRow, { top, height }: Pick<EventsViewport, 'top' | 'height'>): boolean {
  return end > top && start < top + height;
}

/** Later polls move both ends of an outage, so outages that overlap are the same. */
function isSameSubject(a: EventSubject, b: EventSubject): boolean {
  if ('outage' in a && 'outage' in b) return overlaps(a.outage, b.outage) || a.outage.fromMs === b.outage.fromMs;
  return 'event' in a && 'event' in b && getEventKey(a.event) === getEventKey(b.event);
}
