import type { ChangeWords } from '../../foreign-replay.ts';
import { shown } from '../replay.ts';
import { quoted } from '../value-words.ts';
import type { Session } from './catalog.ts';
import type { Item, KeyEvent } from './key-values.ts';
import type { Found } from './tables.ts';

/** What an entry did to a key. `sessionWords` names the session that got its lock. */
export function changeWords(
  event: KeyEvent,
  sessionWords: () => string,
): Pick<ChangeWords, 'words' | 'more'> {
  const { before, after, cause, assumes } = event;
  const because = cause === undefined ? [] : [`because ${cause}`];
  if (after === undefined)
    return { words: '', more: ['released or DELETED, if it held the lock', ...because].join(', ') };
  if (after === null)
    return {
      words: 'DELETED',
      more: before === undefined && assumes === undefined ? 'if it existed' : because.join(),
    };
  const words = valueWords(before, after);
  const lock = lockWords(event, after, sessionWords);
  return {
    words: words || (lock === '' ? 'written again' : ''),
    more: [lock, ...because].filter(Boolean).join(', '),
  };
}

/** The start of its id, its name and its node. */
export function wordsOfSession(id: string, session: Found<Session>): string {
  const name = session?.name ? ` ${quoted(session.name)}` : '';
  return `session ${id.slice(0, 8)}${name}${session?.node ? ` of node ${session.node}` : ''}`;
}

function valueWords(before: Found<Item>, { value, flags }: Item): string {
  const now = shown(value);
  if (before === null) return `created: ${now}`;
  if (before === undefined) return `written: ${now}`;
  const was = shown(before.value);
  if (was !== now) return `${was} -> ${now}`;
  return before.flags === flags ? '' : `flags ${before.flags} -> ${flags}`;
}

function lockWords({ before, isUnsure }: KeyEvent, after: Item, sessionWords: () => string): string {
  const holder = before?.session ?? '';
  if (holder === (after.session ?? '') && !isUnsure) return '';
  const words = after.session ? `locked by ${sessionWords()}` : 'released';
  if (!isUnsure) return words;
  return after.session ? `${words}, if it was free` : `${words}, if its session held the lock`;
}
