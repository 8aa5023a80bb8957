import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { onTestFinished } from 'vitest';
import { encodeFrames } from '../../../src/logfmt/frame.ts';
import { entriesOf, NOOP } from '../../inspect/entries.ts';
import { type PtyOptions, PtyTerminal } from '../../support/pty-terminal.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';

/** `raft log inspect` on a terminal, 80x24 unless said otherwise, that is closed when the test ends. */
export function inspect(log: string, args: readonly string[] = [], options: Partial<PtyOptions> = {}): PtyTerminal {
  const terminal = new PtyTerminal(['log', 'inspect', log, ...args], { columns: 80, rows: 24, ...options });
  onTestFinished(() => terminal.close());
  return terminal;
}

/** 300 entries in three terms, one of them damaged, in a directory of the test's own. */
export function damagedLog(): string {
  const entries = entriesOf(
    Array.from({ length: 300 }, (_, i) => [1 + Math.floor(i / 100), i % 100 === 0 ? NOOP : `put key${i + 1} value`]),
  );
  const path = join(temporaryDirectory(), 'node.log');
  const bytes = encodeFrames(entries);
  const before = encodeFrames(entries.slice(0, 149)).length;
  bytes[before + 30] = (bytes[before + 30] ?? 0) ^ 1;
  writeFileSync(path, bytes);
  return path;
}

/** Matches a screen whose cursor is on the row of this index. */
export const at = (index: number) => new RegExp(`>.* ${index} `);

/** Matches a screen whose cursor is on the damage of `damagedLog`, where the inspector opens. */
export const AT_DAMAGE = />.*!! .*bad checksum/;

/** How a terminal is given back. */
export const RESTORED = { isFirstScreen: true, isCursorShown: true, isCooked: true, isPasteBracketed: false } as const;

/** What the terminal was asked to put on the clipboard. */
export function copiedIn({ raw }: { readonly raw: string }): string | undefined {
  // biome-ignore lint/suspicious/noControlCharactersInRegex: It is a control sequence.
  const [, base64] = /\u001b\]52;c;([^\u0007]*)\u0007/.exec(raw) ?? [];
  return base64 && Buffer.from(base64, 'base64').toString();
}
