import { expect } from 'vitest';
import { blocksOf } from './markdown.ts';

/** A command of a `console` block, with the output that the page shows for it. */
export interface ConsoleExample {
  readonly command: string;
  readonly shown: string;
}

export function findConsoleExamples(markdown: string): readonly ConsoleExample[] {
  return blocksOf(markdown)
    .filter(({ language }) => language === 'console')
    .flatMap(({ text }) => text.split(/^\$ /m).slice(1))
    .map((example) => {
      // A backslash or a pipe at the end of a line continues the command.
      const [command = '', ...output] = example.split(/(?<![\\|])\n/);
      return { command, shown: output.join('\n') };
    });
}

/** Checks that a command printed each line that a page shows, except `...`. A busy machine may have more to report. */
export function expectShown(printed: string, { command, shown }: ConsoleExample): void {
  const expected = normalizeLines(shown).filter((line) => line !== '...');
  expect(normalizeLines(printed), `${command}\n${printed}`).toEqual(expect.arrayContaining(expected));
}

/** A count of keys or nodes is the same in every run, and is often the point of its line. */
const COUNT_OR_NUMBER = /(\b\d+ (?:of \d+|(?:key|node|voter)s?(?![\w-])))|\d+/g;

/** Removes what differs from run to run: IDs, sizes, numbers other than counts, the leader, and column widths. */
function normalizeLines(output: string): readonly string[] {
  return output
    .replaceAll(/\b[\da-f]{8}(-?[\da-f]{4})*\b/g, '0')
    .replaceAll(/\b[\d.]+ (B|[kMG]B|[KMG]iB)\b/g, 'size')
    .replaceAll(COUNT_OR_NUMBER, (_, count = '0') => count)
    .replaceAll(/\b(leader|follower)\b/g, 'role')
    .split('\n')
    .map((line) => line.replaceAll(/\s+/g, ' ').trim())
    .filter((line) => line !== '');
}
