import type { PageData, PageFrame, PagePeriod } from '../page-data.ts';

/** Returns each node's period at `atMs`, or undefined for a node without any. */
export function findPeriodsAt({ lanes }: PageData, atMs: number): readonly (PagePeriod | undefined)[] {
  return lanes.map(
    ({ periods }) => periods[findFirstIndex(periods, ([, toMs]) => toMs > atMs)] ?? periods.at(-1),
  );
}

/** Returns a sentence that states whether writes are accepted at `atMs`. */
export function describeWritesAt({ refused, unknown, spanMs }: PageData, atMs: number): string {
  const containsTime = ([fromMs, toMs]: PageData['refused'][number]) =>
    fromMs <= atMs && (atMs < toMs || toMs === spanMs);
  if (refused.some(containsTime)) return 'Nobody can write.';
  return unknown.some(containsTime) ? 'It is unknown whether anybody can write.' : 'Writes are accepted.';
}

/** Returns the index of the frame that covers `atMs`: the first one at or after it. */
export function findFrameIndex({ frames }: PageData, atMs: number): number {
  return Math.min(
    frames.length - 1,
    findFirstIndex(frames, ([frameMs]) => frameMs >= atMs),
  );
}

/** Returns the last log state that each node reported up to `frame`. */
export function findLastLogStates({ frames, lanes }: PageData, frame: number): PageFrame[3] {
  return lanes.map((_, lane) => {
    for (let at = frame; at >= 0; at--) {
      const logState = frames[at]?.[3][lane];
      if (logState != null) return logState;
    }
    return null;
  });
}

/** Binary search: returns the first index from which `predicate` is true. */
function findFirstIndex<T>(items: readonly T[], predicate: (item: T) => boolean): number {
  let [low, high] = [0, items.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    const item = items[middle];
    if (item !== undefined && predicate(item)) high = middle;
    else low = middle + 1;
  }
  return low;
}
