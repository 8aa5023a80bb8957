import { counted } from '../lib/counted.ts';
import type { ClusterOverview } from '../operate/health/overview.ts';
import { heldWords, type LockHolder } from '../raft/model/lock.ts';
import { type Line, line, span } from './line.ts';
import { clock } from './units.ts';

/** Who holds which lock since when, in at most `rows` lines. */
export function lockLines({ locks, atMs }: ClusterOverview, rows: number): readonly Line[] {
  if (locks === undefined || rows < 1) return [];
  const holder = ({ owner, sinceMs, token }: LockHolder) =>
    `${owner} since ${clock(sinceMs, atMs)} (token ${token})`;
  const lines = locks.first
    .slice(0, locks.count > rows ? rows - 1 : rows)
    .map((lock) => [
      span('Lock '),
      span(lock.name, 'bold'),
      span(`: ${heldWords(lock, holder)}${lock.waiting === 0 ? '' : `, ${lock.waiting} waiting`}`),
    ]);
  const all = line(`${counted(locks.count, 'lock')} in all: raft lock --list`, 'dim');
  return lines.length === locks.count ? lines : [...lines, all];
}
