import { maxBigInt } from '../../../lib/math.ts';
import type { LogLocation } from '../locate.ts';
import type { LogProgress } from '../progress.ts';
import { readSelectedItems } from './output-rows.ts';
import type { Selection, TailBoundary } from './selection.ts';

/** Finds the selected entry before the last `count`, if there is one. Reads earlier segments only as needed. */
export async function findTailBoundary(
  location: LogLocation,
  selection: Selection,
  count: number,
): Promise<TailBoundary | undefined> {
  const { segments } = selection.skipEarlierSegments(location);
  for (let segmentCount = 1; ; segmentCount *= 4) {
    const part = selection.skipEarlierSegments(location, segments.at(-segmentCount)?.firstIndex);
    const boundary = await scanForBoundary(part, selection, count);
    if (boundary !== undefined || part.segments.length >= segments.length) return boundary;
  }
}

async function scanForBoundary(location: LogLocation, selection: Selection, count: number) {
  let [indexMax, termMax] = [0n, 0n];
  const progress: LogProgress = ({ item }) => {
    if (item.type !== 'entry') return;
    indexMax = maxBigInt(indexMax, item.frame.index);
    termMax = maxBigInt(termMax, item.frame.term);
  };
  const ring: TailBoundary[] = [];
  let next = 0;
  for await (const { item } of readSelectedItems(location, { selection, progress, marksOverwritten: false })) {
    if (item.type !== 'entry') continue;
    ring[next] = { index: item.frame.index, offset: item.frame.offset, indexMax, termMax };
    next = (next + 1) % (count + 1);
  }
  return ring[next];
}
