import { counted } from '../../lib/counted.ts';

const UNITS = [
  ['day', 86_400_000],
  ['hour', 3_600_000],
  ['minute', 60_000],
] as const;

/** A time in a sentence, in the largest unit of which there are two: `90 s`, `5 minutes`, `36 hours`. */
export function timeWords(ms: number): string {
  const [name, unitMs] = UNITS.find(([, length]) => ms >= 2 * length) ?? ['s', 1_000];
  const count = Math.round(ms / unitMs);
  return name === 's' ? `${count} s` : counted(count, name);
}

/** A short time in a sentence, exactly enough to compare it: `740 ms`, `1.4 s`, `14 s`. */
export function exactTime(ms: number): string {
  if (ms < 1_000) return `${Math.round(ms)} ms`;
  return ms < 9_950 ? `${(ms / 1_000).toFixed(1)} s` : timeWords(ms);
}

/** A size in a sentence: `500 kB`, `1.5 MB`. */
export function sizeWords(bytes: number): string {
  return bytes < 1e6 ? `${Math.round(bytes / 1e3)} kB` : `${(bytes / 1e6).toFixed(1)} MB`;
}
