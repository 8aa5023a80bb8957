import { type Line, measureLine, span } from './line.ts';

/** A `paste` has its text as one line. Views ignore it outside a prompt. */
export type Key = TextKey | NamedKey | { readonly type: 'paste'; readonly text: string };

interface TextKey {
  readonly type: 'text';
  readonly character: string;
  /** It arrived together with other input: it was typed ahead, or pasted in a terminal that does not mark pastes. */
  readonly mayBePasted?: boolean;
}

/** A key that is not a printable character. The type is a union over all key names, discriminated by `type`. */
export type NamedKey = { readonly [Name in KeyName]: CtrlModifier & { readonly type: Name } }[KeyName];

interface CtrlModifier {
  /** The capital letter that was pressed with Ctrl, if any: `U` for Ctrl-U. */
  readonly ctrlLetter?: string;
}

type KeyName =
  | 'up'
  | 'down'
  | 'left'
  | 'right'
  | 'page-up'
  | 'page-down'
  | 'home'
  | 'end'
  | 'enter'
  | 'escape'
  | 'backspace'
  | 'delete'
  /** A line-editing key, such as Ctrl-A or Ctrl-W, that only a text prompt handles. */
  | 'edit'
  /** `ScreenSession` handles `redraw` and `suspend` itself, so they never reach a view. */
  | 'redraw'
  | 'suspend'
  | 'interrupt';

/** Returns the character of a printable key, and otherwise the key's name. */
export function getKeyName(key: Key): string {
  return key.type === 'text' ? key.character : key.type;
}

/** One line of a help page: the keys, and what they do. */
export type KeyHelp = readonly [keys: string, what: string];

/** Renders key hints for a status bar. Drops the last ones if they do not fit in `columns`. */
export function renderKeys(keys: readonly KeyHelp[], columns = Number.POSITIVE_INFINITY): Line {
  const hints = keys.flatMap(([key, what], i) => [span(i === 0 ? '' : '  '), span(key, 'key'), span(` ${what}`)]);
  return keys.length > 1 && measureLine(hints) > columns ? renderKeys(keys.slice(0, -1), columns) : hints;
}

export const INSPECTOR_KEY_HELP: readonly KeyHelp[] = [
  ['↑ ↓  j k', 'move up or down one row'],
  ['PgUp PgDn  b Space', 'move one page; u and d move half a page'],
  ['g G', 'first or last row; 1000G index 1000; 50% the middle'],
  ['← →', 'scroll long rows sideways'],
  [':', 'go to an index, or to a time such as 14:05'],
  ['@', 'go to a byte offset in this segment (decimal or 0x...)'],
  ['/', 'search for a regular expression; Esc cancels'],
  ['&', 'filter by a regex (! negates) or as --where; Esc clears'],
  ['L', 'hide or show lease renewals'],
  ['n N', 'next or previous match'],
  ['e E', 'next or previous damaged range'],
  ['t T', 'next or previous term'],
  ['[ ]  C c', 'previous or next change to the same key'],
  ['o', 'next key, if the entry changes several'],
  ['f', 'follow the log as it grows'],
  ['x', 'switch between hex and text'],
  ['s', 'show the key-value state after this entry'],
  ['Enter', 'show the list, the details, or both'],
  ['y', 'copy the value or command'],
  ['Y', 'copy the command that undoes a delete'],
  ['J K', 'scroll the details'],
  ["m ''", "mark a row, and return to it or undo the last jump; ma and 'a use a named mark"],
  ['Ctrl-Z', 'suspend; resume with fg'],
  ['?', 'show this help'],
  ['q', 'quit'],
];

export const TABLE_KEY_HELP: readonly KeyHelp[] = [
  ['n N', 'next or previous difference between the logs'],
  ['e E', 'next or previous conflict or damage'],
  ['/', 'search all logs; n N then repeat the search, until Esc'],
  ['← →', 'select a log'],
  ['Enter', 'open the selected log alone, to filter it or see its state; q returns'],
  [':', 'go to an index'],
  ...INSPECTOR_KEY_HELP.filter(([keys]) => /^(?:↑|PgUp|g G|t T|f$|J K|m |Ctrl-Z|\?|q)/.test(keys)),
];
