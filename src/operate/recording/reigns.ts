import type { Phase } from '../monitor/timeline/phase.ts';
import type { Lane, Period } from '../monitor/timeline/timeline.ts';

/** A time during which one node led. */
export interface Reign extends Period {
  readonly name: string;
  /** What the node did next; undefined if it led until the end. */
  readonly next: Phase | undefined;
}

/** Nobody notices a shorter time without a leader. */
export const SHORT_MS = 100;

/** No election takes longer, unless there is no majority. */
export const ELECTION_MS_MAX = 3_000;

/** The earliest first. */
export function reignsIn(lanes: readonly Lane[]): readonly Reign[] {
  const reigns = lanes.flatMap(({ name, periods }) => {
    const own: Reign[] = [];
    for (const [i, period] of periods.entries()) {
      if (period.phase !== 'leader') continue;
      const [last, next] = [own.at(-1), periods[i + 1]?.phase];
      // In one term, a leader that was not seen for a time has led all the time.
      if (last !== undefined && last.term === period.term)
        own[own.length - 1] = { ...last, toMs: period.toMs, next };
      else own.push({ ...period, name, next });
    }
    return own;
  });
  return reigns.toSorted((a, b) => a.fromMs - b.fromMs);
}
