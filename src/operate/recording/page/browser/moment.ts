import type { PageData, PageFrame, PagePeriod } from '../page-data.ts';

/** The period of each node at a time; undefined if nothing is known. */
export function periodsAt({ lanes }: PageData, atMs: number): readonly (PagePeriod | undefined)[] {
  return lanes.map(({ periods }) => periods[firstFrom(periods, ([, toMs]) => toMs > atMs)] ?? periods.at(-1));
}

/** Whether people can write at a time. */
export function writesAt({ refused, unknown, spanMs }: PageData, atMs: number): string {
  const isIn = ([fromMs, toMs]: PageData['refused'][number]) =>
    fromMs <= atMs && (atMs < toMs || toMs === spanMs);
  if (refused.some(isIn)) return 'Nobody can write.';
  return unknown.some(isIn) ? 'It is unknown whether anybody can write.' : 'Writes are accepted.';
}

/** The place of the overview that tells of a time: the first one after it. */
export function frameAt({ frames }: PageData, atMs: number): number {
  return Math.min(
    frames.length - 1,
    firstFrom(frames, ([frameMs]) => frameMs >= atMs),
  );
}

/** What each node told last until a frame. */
export function toldUntil({ frames, lanes }: PageData, frame: number): PageFrame[3] {
  return lanes.map((_, lane) => {
    for (let at = frame; at >= 0; at--) {
      const told = frames[at]?.[3][lane];
      if (told != null) return told;
    }
    return null;
  });
}

/** The first place from which on a condition is true. */
function firstFrom<T>(items: readonly T[], isTrue: (item: T) => boolean): number {
  let [low, high] = [0, items.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    const item = items[middle];
    if (item !== undefined && isTrue(item)) high = middle;
    else low = middle + 1;
  }
  return low;
}
