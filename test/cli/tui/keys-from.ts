import type { Key } from '../../../src/cli/tui/screen/keys.ts';
import { parseKeys } from '../../../src/cli/tui/screen/parse-keys.ts';

/** Keys that have a name, as a test writes them, and what a terminal sends for them. */
const NAMES: Readonly<Record<string, string>> = {
  '<enter>': '\r',
  '<esc>': '\u001b',
  '<up>': '\u001b[A',
  '<down>': '\u001b[B',
  '<left>': '\u001b[D',
  '<right>': '\u001b[C',
  '<delete>': '\u001b[3~',
  '<pgup>': '\u001b[5~',
  '<pgdn>': '\u001b[6~',
  '<home>': '\u001b[H',
  '<end>': '\u001b[F',
  '<backspace>': '\u007f',
  '<ctrl-a>': '\u0001',
  '<ctrl-c>': '\u0003',
  '<ctrl-u>': '\u0015',
  '<ctrl-w>': '\u0017',
};

/** The keys that a test writes one after the other: letters, and names in angle brackets. */
export function keysFrom(text: string): readonly Key[] {
  return (text.match(/<[\w-]+>|[\s\S]/gu) ?? []).flatMap((each) => parseKeys(NAMES[each] ?? each));
}
