import type { ClusterEvent } from '../../../operate/health/overview.ts';
import { getGauge } from './metrics.ts';
import type { EtcdObservation } from './observation.ts';
import { getLatestMetrics } from './observation.ts';

/** Returns each member's process start, and any change of leader since the previous poll, newest first. */
export function collectEtcdEvents(
  current: EtcdObservation,
  previous: EtcdObservation | undefined,
): readonly ClusterEvent[] {
  const { atMs, leader, members } = current;
  const events = members.flatMap((member): readonly ClusterEvent[] => {
    const startSeconds = getGauge(getLatestMetrics(member.pollResult), 'process_start_time_seconds');
    // `leaderlessMs` is the time from the start until the member found a leader. etcd does not report it, so use 0.
    const details = { type: 'started', message: 'started', leaderlessMs: 0 } as const;
    return startSeconds === null ? [] : [{ atMs: Math.round(1000 * startSeconds), node: member.name, ...details }];
  });
  if (previous !== undefined && leader !== null && leader.id !== previous.leader?.id) {
    const term = Math.max(0, ...members.map(({ reported }) => reported?.term ?? 0));
    const base = { atMs, node: leader.name };
    // Use `other` if the term is unknown: a `role` event without a term means that the node lost its leader.
    events.push(
      term === 0
        ? { ...base, type: 'other', message: 'became leader' }
        : { ...base, type: 'role', message: `became leader in term ${term}`, term },
    );
  }
  return events.sort((a, b) => b.atMs - a.atMs);
}
