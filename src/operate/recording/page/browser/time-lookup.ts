// Looks up what a recording shows at a time, given in milliseconds since its start. A frame is one poll of the
// cluster, a lane is one node's history, and a period is a part of a lane in which the node's state stays the same.

import { findFirstPosition } from '../../../../lib/binary-search.ts';
import type { PageData, PageFrame, PagePeriod } from '../page-data.ts';

/** Returns each node's period at `offsetMs`, or undefined if it is not a member or its state is unknown. */
export function findPeriodsAt({ lanes, spanMs }: PageData, offsetMs: number): readonly (PagePeriod | undefined)[] {
  return lanes.map(({ periods }) => {
    const period = periods[findFirstPosition(periods, ([fromMs]) => fromMs > offsetMs) - 1];
    return period !== undefined && (offsetMs < period[1] || period[1] === spanMs) ? period : undefined;
  });
}

export function describeWritesAt({ refused, unknown, spanMs }: PageData, offsetMs: number): string {
  const containsTime = ([fromMs, toMs]: PageData['refused'][number]) =>
    fromMs <= offsetMs && (offsetMs < toMs || toMs === spanMs);
  if (refused.some(containsTime)) return 'Writes are not possible.';
  return unknown.some(containsTime) ? 'It is unknown whether writes are possible.' : 'Writes are accepted.';
}

/** Returns the position of the frame to show at `offsetMs`: the first one at or after that time. */
export function findFramePosition({ frames }: PageData, offsetMs: number): number {
  return Math.min(
    frames.length - 1,
    findFirstPosition(frames, ([frameMs]) => frameMs >= offsetMs),
  );
}

/** Returns each node's last `[term, lastIndex, commitIndex]` (field 3 of a frame) up to `framePosition`, or null. */
export function findLastLogStates({ frames, lanes }: PageData, framePosition: number): PageFrame[3] {
  return lanes.map((_, lanePosition) => {
    for (let i = framePosition; i >= 0; i--) {
      const logState = frames[i]?.[3][lanePosition];
      if (logState != null) return logState;
    }
    return null;
  });
}
