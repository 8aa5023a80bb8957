import { createKeyDecoder } from '../../../src/cli/tui/screen/key-decoder.ts';
import type { Key } from '../../../src/cli/tui/screen/keys.ts';

/** Keys that have a name, as a test writes them, and what a terminal sends for them. */
const NAMES: Readonly<Record<string, string>> = {
  '<enter>': '\r',
  // The tab is dropped, and spares the wait for the rest of a sequence.
  '<esc>': '\u001b\t',
  '<paste>': '\u001b[200~',
  '<paste-end>': '\u001b[201~',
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
  return decodeKeys(...(text.match(/<[\w-]+>|[\s\S]/gu) ?? []).map((each) => NAMES[each] ?? each));
}

/** The keys in successive reads from a terminal. */
export function decodeKeys(...reads: readonly (string | Uint8Array)[]): readonly Key[] {
  const keys: Key[] = [];
  const decode = createKeyDecoder((key) => keys.push(key));
  for (const read of reads) decode(Buffer.from(read));
  return keys;
}
