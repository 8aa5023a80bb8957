// Looks up what a recording shows at a time, given in milliseconds since its start. A frame is one poll of the
// cluster, a lane is one node's history, and a period is a part of a lane in which the node's state stays the same.

import { findFirstPosition } from '../../../../lib/binary-search.ts';
import { describePhases } from '../../describe-phases.ts';
import type { PageData, PageFrame, PagePeriod, PageSpan } from '../page-data.ts';

/** Returns each node's period at `offsetMs`, or undefined if it is not a member or its state is unknown. */
export function findPeriodsAt({ lanes, spanMs }: PageData, offsetMs: number): readonly (PagePeriod | undefined)[] {
  return lanes.map(({ periods }) => {
    const period = periods[findFirstPosition(periods, ([fromMs]) => fromMs > offsetMs) - 1];
    return period !== undefined && (offsetMs < period[1] || period[1] === spanMs) ? period : undefined;
  });
}

const WRITES_SENTENCES = {
  accepted: 'Writes are accepted.',
  refused: 'Writes are not possible.',
  unknown: 'It is unknown whether writes are possible.',
};

/** Describes what the diagram shows at `offsetMs`. A poll's problems are quoted only if it found that same state. */
export function describeStateAt(data: PageData, offsetMs: number): string {
  const phases = findPeriodsAt(data, offsetMs).map((period) => period?.[2]);
  const [problems, polledPhases, polledWrites] =
    data.remarks[data.frames[findFramePosition(data, offsetMs)]?.[1] ?? 0] ?? [];
  const isPolled = polledPhases === phases.join();
  const containsTime = ([fromMs, toMs]: PageSpan) => fromMs <= offsetMs && (offsetMs < toMs || toMs === data.spanMs);
  const hasLeader = phases.includes('leader');
  const classifyWrites = () => {
    if (data.refused.some(containsTime)) return 'refused';
    if (data.unknown.some(containsTime)) return 'unknown';
    // The spans leave out brief gaps, and may begin later than the failure that the diagram shows.
    if (!hasLeader) return phases.includes('silent') ? 'unknown' : 'refused';
    const running = phases.filter((phase) => phase === 'leader' || phase === 'follower' || phase === 'no-contact');
    if (2 * running.length > phases.filter(Boolean).length) return 'accepted';
    // Only a poll knows which of the nodes vote.
    return (isPolled && polledWrites) || 'unknown';
  };
  const writes = classifyWrites();
  if (isPolled && polledWrites === writes && problems) return `${WRITES_SENTENCES[writes]} ${problems}`;
  const outages = describePhases(
    data.lanes.map(({ name }, i) => [name, phases[i]]),
    hasLeader,
  );
  const leaderNote = hasLeader || writes === 'unknown' ? [] : ['There is no leader.'];
  return [WRITES_SENTENCES[writes], ...outages, ...leaderNote].join(' ');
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
