import type { Phase } from '../../../monitor/timeline/phase.ts';
import type { PageData } from '../page-data.ts';

interface PhaseWords {
  readonly name: string;
  /** On a node in the circle, so that nothing depends on colours. */
  readonly sign: string;
}

export const PHASES: Readonly<Record<Phase, PhaseWords>> = {
  leader: { name: 'leader', sign: '★' },
  follower: { name: 'follower', sign: '•' },
  'no-contact': { name: 'no contact', sign: '≠' },
  down: { name: 'down', sign: '×' },
  paused: { name: 'paused', sign: 'Ⅱ' },
  silent: { name: 'no answer', sign: '?' },
  starting: { name: 'starting', sign: '…' },
};

export const REFUSED = 'nobody could write';
export const UNKNOWN = 'unknown whether anybody could write';

/** The time of day where the recording was made. */
export function clockOf({ fromMs, header }: PageData, atMs: number, digits = 0): string {
  const half = digits === 0 ? 500 : 50;
  const iso = localIso(fromMs + atMs + half, header.utcOffsetMinutes);
  return iso.slice(11, digits === 0 ? 19 : 20 + digits);
}

/** `2026-12-24 (UTC+2)` */
export function dayOf({ fromMs, header: { utcOffsetMinutes } }: PageData): string {
  const hours = Math.abs(utcOffsetMinutes) / 60;
  const minutes = Math.round((hours % 1) * 60);
  const offset = `${utcOffsetMinutes < 0 ? '−' : '+'}${Math.floor(hours)}${minutes === 0 ? '' : `:${minutes}`}`;
  return `${localIso(fromMs, utcOffsetMinutes).slice(0, 10)} (UTC${utcOffsetMinutes === 0 ? '' : offset})`;
}

function localIso(timeMs: number, utcOffsetMinutes: number): string {
  return new Date(timeMs + utcOffsetMinutes * 60_000).toISOString();
}

export function count(value: number): string {
  return value.toLocaleString('en');
}
