import { formatLocalTime } from '../../lib/sys/format-time.ts';
import { escapeControlCharacters } from '../../lib/text/terminal-escape.ts';
import type { LockState } from '../../raft/model/lock.ts';
import { alignRight, type Column, renderTable } from '../io/table.ts';

const COLUMNS: readonly Column[] = [
  ...['lock', 'slot', 'holder', 'since'].map((title) => ({ title })),
  ...alignRight('token', 'lease', 'waiting'),
];

export function renderLockTable(locks: readonly LockState[]): string {
  const rows = locks.flatMap(({ name, slots, holders, waiting }) =>
    holders.map(({ slot, owner, sinceMs, token, lease }, holderPosition) => [
      escapeControlCharacters(name),
      `${slot} of ${slots}`,
      escapeControlCharacters(owner),
      formatLocalTime(sinceMs),
      ...[token, lease, holderPosition === 0 ? waiting : ''].map(String),
    ]),
  );
  return renderTable(COLUMNS, rows);
}
