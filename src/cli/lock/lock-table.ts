import { formatLocalTime } from '../../lib/sys/format-time.ts';
import { escapeControlCharacters } from '../../lib/text/terminal-escape.ts';
import type { LockState } from '../../raft/model/lock.ts';
import type { Output } from '../io/output.ts';
import { alignRight, type Column, table } from '../io/table.ts';

const COLUMNS: readonly Column[] = [
  ...['lock', 'slot', 'holder', 'since'].map((title) => ({ title })),
  ...alignRight('token', 'lease', 'waiting'),
];

export function renderLockTable(locks: readonly LockState[]): Output {
  const rows = locks.flatMap(({ name, slots, holders, waiting }) =>
    holders.map(({ slot, owner, sinceMs, token, lease }, holderPosition) => [
      escapeControlCharacters(name),
      `${slot} of ${slots}`,
      escapeControlCharacters(owner),
      formatLocalTime(sinceMs),
      ...[token, lease, holderPosition === 0 ? waiting : ''].map(String),
    ]),
  );
  return table(COLUMNS, rows);
}
