import { formatRecentTime } from '../../../lib/sys/time-text.ts';
import { pluralize } from '../../../lib/text/counted.ts';
import { getNodeLabelById } from '../../../operate/health/describe-overview.ts';
import type { ClusterOverview } from '../../../operate/health/overview.ts';
import { formatLockHolders, type LockHolder, parseReservationName } from '../../../raft/model/lock.ts';
import { type Line, line, span } from '../screen/line.ts';

/** Renders each lock with its holder and the time it was acquired, in at most `rows` lines. */
export function renderLocks({ locks, atMs, nodes }: ClusterOverview, rows: number): readonly Line[] {
  if (locks === undefined || rows < 1) return [];
  const describeHolder = ({ owner, sinceMs, token }: LockHolder) =>
    `${owner} since ${formatRecentTime(sinceMs, atMs)} (token ${token})`;
  const formatLockName = (name: string) => {
    const reserved = parseReservationName(name);
    return reserved === undefined ? name : `to stop ${getNodeLabelById({ nodes }, reserved.id)}`;
  };
  const lines = locks.first
    .slice(0, locks.count > rows ? rows - 1 : rows)
    .map((lock) => [
      span('Lock '),
      span(formatLockName(lock.name), 'bold'),
      span(
        `: ${formatLockHolders(lock, describeHolder)}${lock.waiting === 0 ? '' : `, ${lock.waiting} waiting`}`,
      ),
    ]);
  const totalLine = line(`${pluralize(locks.count, 'lock')} in all: raft lock --list`, 'dim');
  return lines.length === locks.count ? lines : [...lines, totalLine];
}
