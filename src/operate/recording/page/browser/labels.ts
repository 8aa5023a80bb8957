// Labels and time formats for the HTML page of a recording. A phase is a node's state as seen from outside;
// `no-contact` means that it runs but does not follow a leader.

import type { RecordedPhase } from '../../failures.ts';
import type { PageData } from '../page-data.ts';

interface PhaseLabel {
  readonly name: string;
  /** The symbol drawn on a node in the cluster diagram, so that the diagram does not rely on colour alone. */
  readonly symbol: string;
}

export const PHASE_LABELS: Readonly<Record<RecordedPhase, PhaseLabel>> = {
  leader: { name: 'leader', symbol: '★' },
  follower: { name: 'follower', symbol: '•' },
  'no-contact': { name: 'no contact', symbol: '≠' },
  down: { name: 'down', symbol: '×' },
  restarted: { name: 'restarted', symbol: '↻' },
  paused: { name: 'paused', symbol: 'Ⅱ' },
  silent: { name: 'no answer', symbol: '?' },
  starting: { name: 'starting', symbol: '…' },
};

export const WRITES_REFUSED_LABEL = 'writes unavailable';
export const WRITES_UNKNOWN_LABEL = 'unknown whether writes were possible';

/** Formats the time of day at `offsetMs` after the start of the recording, in the recording's time zone. */
export function formatPageTime({ fromMs, header }: PageData, offsetMs: number, fractionDigits = 0): string {
  // `fractionDigits` is 0 or 1. Add half a second or half a tenth, so that slicing the string rounds the time.
  const halfUnitMs = fractionDigits === 0 ? 500 : 50;
  const isoTime = toLocalIso(fromMs + offsetMs + halfUnitMs, header.utcOffsetMinutes);
  return isoTime.slice(11, fractionDigits === 0 ? 19 : 20 + fractionDigits);
}

/** Formats the date and time zone of the recording, such as `2026-12-24 (UTC+2)`. */
export function formatPageDate({ fromMs, header: { utcOffsetMinutes } }: PageData): string {
  const hours = Math.abs(utcOffsetMinutes) / 60;
  const minutes = Math.round((hours % 1) * 60);
  const offset = `${utcOffsetMinutes < 0 ? '−' : '+'}${Math.floor(hours)}${minutes === 0 ? '' : `:${minutes}`}`;
  return `${toLocalIso(fromMs, utcOffsetMinutes).slice(0, 10)} (UTC${utcOffsetMinutes === 0 ? '' : offset})`;
}

function toLocalIso(timeMs: number, utcOffsetMinutes: number): string {
  return new Date(timeMs + utcOffsetMinutes * 60_000).toISOString();
}

export function formatThousands(value: number): string {
  return value.toLocaleString('en');
}
