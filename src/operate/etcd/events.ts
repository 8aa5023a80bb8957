import type { ClusterEvent } from '../health/overview.ts';
import { gaugeOf } from './metrics.ts';
import type { Member, Observation } from './observation.ts';

/** What the members tell of their past, and a leader that is new since the last look; the newest first. */
export function eventsIn(now: Observation, before: Observation | undefined): readonly ClusterEvent[] {
  const { atMs, leader, members } = now;
  const events = members.flatMap((member): readonly ClusterEvent[] => {
    const startedMs = startOf(member);
    // It does not tell when it found a leader.
    const about = { type: 'started', message: 'started', leaderlessMs: 0 } as const;
    return startedMs === undefined ? [] : [{ atMs: startedMs, node: member.name, ...about }];
  });
  if (before !== undefined && leader !== null && leader.id !== before.leader?.id) {
    const term = Math.max(0, ...members.map(({ facts }) => facts?.term ?? 0));
    const about = { atMs, node: leader.name };
    // An election without its term would read as the loss of a leader.
    events.push(
      term === 0
        ? { ...about, type: 'other', message: 'became leader' }
        : { ...about, type: 'role', message: `became leader in term ${term}`, term },
    );
  }
  return events.sort((a, b) => b.atMs - a.atMs);
}

/** When the process of a member started, in milliseconds since 1970. */
function startOf({ answer }: Member): number | undefined {
  const seconds = gaugeOf(answer?.readings.at(-1)?.metrics, 'process_start_time_seconds');
  return seconds === null ? undefined : Math.round(1000 * seconds);
}
