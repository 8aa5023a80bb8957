import type { ChangeDescription } from '../../foreign-replay.ts';
import { formatStoredValue } from '../replay.ts';
import { quote } from '../value-words.ts';
import type { ConsulSession } from './catalog.ts';
import type { ConsulItem, KeyEvent } from './key-values.ts';
import type { RowLookup } from './tables.ts';

/** Describes what an entry did to a key. `describeHolder` names the session that acquired its lock. */
export function describeKeyEvent(
  event: KeyEvent,
  describeHolder: () => string,
): Pick<ChangeDescription, 'words' | 'more'> {
  const { before, after, cause, assumes } = event;
  const because = cause === undefined ? [] : [`because ${cause}`];
  if (after === undefined)
    return { words: '', more: ['released or DELETED, if it held the lock', ...because].join(', ') };
  if (after === null)
    return {
      words: 'DELETED',
      more: before === undefined && assumes === undefined ? 'if it existed' : because.join(),
    };
  const words = describeValueChange(before, after);
  const lock = describeLockChange(event, after, describeHolder);
  return {
    words: words || (lock === '' ? 'written again' : ''),
    more: [lock, ...because].filter(Boolean).join(', '),
  };
}

/** Names a session by its ID prefix, its name and its node. */
export function describeSession(id: string, session: RowLookup<ConsulSession>): string {
  const name = session?.name ? ` ${quote(session.name)}` : '';
  return `session ${id.slice(0, 8)}${name}${session?.node ? ` of node ${session.node}` : ''}`;
}

function describeValueChange(before: RowLookup<ConsulItem>, { value, flags }: ConsulItem): string {
  const newValue = formatStoredValue(value);
  if (before === null) return `created: ${newValue}`;
  if (before === undefined) return `written: ${newValue}`;
  const oldValue = formatStoredValue(before.value);
  if (oldValue !== newValue) return `${oldValue} -> ${newValue}`;
  return before.flags === flags ? '' : `flags ${before.flags} -> ${flags}`;
}

function describeLockChange(
  { before, isUnsure }: KeyEvent,
  after: ConsulItem,
  describeHolder: () => string,
): string {
  const holder = before?.session ?? '';
  if (holder === (after.session ?? '') && !isUnsure) return '';
  const words = after.session ? `locked by ${describeHolder()}` : 'released';
  if (!isUnsure) return words;
  return after.session ? `${words}, if it was free` : `${words}, if its session held the lock`;
}
