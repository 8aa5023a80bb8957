import type { ClusterEvent } from '../health/overview.ts';
import { getGauge } from './metrics.ts';
import type { EtcdMember, EtcdObservation } from './observation.ts';

/** Returns the members' process starts, and any change of leader since the previous poll, newest first. */
export function collectEtcdEvents(
  now: EtcdObservation,
  before: EtcdObservation | undefined,
): readonly ClusterEvent[] {
  const { atMs, leader, members } = now;
  const events = members.flatMap((member): readonly ClusterEvent[] => {
    const startedMs = getStartTimeMs(member);
    // etcd does not report when a member found a leader, so `leaderlessMs` is 0.
    const about = { type: 'started', message: 'started', leaderlessMs: 0 } as const;
    return startedMs === undefined ? [] : [{ atMs: startedMs, node: member.name, ...about }];
  });
  if (before !== undefined && leader !== null && leader.id !== before.leader?.id) {
    const term = Math.max(0, ...members.map(({ facts }) => facts?.term ?? 0));
    const base = { atMs, node: leader.name };
    // A `role` event without a term would be read as the loss of a leader.
    events.push(
      term === 0
        ? { ...base, type: 'other', message: 'became leader' }
        : { ...base, type: 'role', message: `became leader in term ${term}`, term },
    );
  }
  return events.sort((a, b) => b.atMs - a.atMs);
}

/** Returns when a member's process started, in milliseconds since 1970. */
function getStartTimeMs({ answer }: EtcdMember): number | undefined {
  const seconds = getGauge(answer?.readings.at(-1)?.metrics, 'process_start_time_seconds');
  return seconds === null ? undefined : Math.round(1000 * seconds);
}
