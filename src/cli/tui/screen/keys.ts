export type Key = { readonly type: 'text'; readonly character: string } | NamedKey;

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

export const INSPECTOR_KEY_HELP: readonly KeyHelp[] = [
  ['↑ ↓  j k', 'one row up or down'],
  ['PgUp PgDn  b Space', 'one page up or down; u d half a page'],
  ['g G', 'first row, last row; 1000G index 1000, 50% the middle'],
  ['← →', 'the rest of long rows'],
  [':', 'go to an index or a time, such as 14:05 on the same day'],
  ['@', 'go to an offset in this segment, in decimal or as 0x...'],
  ['/', 'search for a regular expression; Esc stops'],
  ['&', 'list only what matches a regular expression, or all again without one'],
  ['n N', 'next match, previous match'],
  ['e E', 'next damage, previous damage'],
  ['t T', 'next term, previous term'],
  ['[ ]  C c', 'previous change of the same key, next change'],
  ['o', 'next key of an entry that changes several'],
  ['f', 'follow the log while it grows'],
  ['x', 'switch between hexadecimal and text'],
  ['s', 'show the key-value state after this entry'],
  ['Enter', 'show the list, the detail or both'],
  ['y', 'copy the value or the command'],
  ['J K', 'scroll the detail'],
  ["m ''", "mark a row, return to it; without a mark, return from the last jump; ma 'a: a mark with a name"],
  ['Ctrl-Z', 'suspend; fg continues'],
  ['?', 'this help'],
  ['q', 'quit'],
];
