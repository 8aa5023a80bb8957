import type { Phase } from '../../../monitor/timeline/phase.ts';
import type { PageData } from '../page-data.ts';

interface PhaseLabel {
  readonly name: string;
  /** The symbol on a node in the circle, so that the picture does not rely on colour alone. */
  readonly sign: string;
}

export const PHASE_LABELS: Readonly<Record<Phase, PhaseLabel>> = {
  leader: { name: 'leader', sign: '★' },
  follower: { name: 'follower', sign: '•' },
  'no-contact': { name: 'no contact', sign: '≠' },
  down: { name: 'down', sign: '×' },
  paused: { name: 'paused', sign: 'Ⅱ' },
  silent: { name: 'no answer', sign: '?' },
  starting: { name: 'starting', sign: '…' },
};

export const WRITES_REFUSED_LABEL = 'nobody could write';
export const WRITES_UNKNOWN_LABEL = 'unknown whether anybody could write';

/** Formats the time of day in the time zone of the recording. */
export function formatPageTime({ fromMs, header }: PageData, atMs: number, digits = 0): string {
  const roundingMs = digits === 0 ? 500 : 50;
  const iso = toLocalIso(fromMs + atMs + roundingMs, header.utcOffsetMinutes);
  return iso.slice(11, digits === 0 ? 19 : 20 + digits);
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
