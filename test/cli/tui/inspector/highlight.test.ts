import { describe, expect, it } from 'vitest';
import { highlightMatches } from '../../../../src/cli/tui/inspector/highlight.ts';
import { span } from '../../../../src/cli/tui/screen/line.ts';
import { encodeFrames } from '../../../../src/logfmt/frame.ts';
import { entriesOf } from '../../../inspect/entries.ts';
import { TempDir } from '../../../inspect/temp-dir.ts';
import { Inspected } from '../inspected.ts';

describe('the matches of a search', () => {
  it('stand out where they begin in one part of a line and end in another', () => {
    const [shown] = highlightMatches([[span('key: ', 'kind'), span('abcabc')]], ': ab|c$');
    expect(shown).toEqual([
      span('key', 'kind'),
      span(': ', 'match'),
      span('ab', 'match'),
      span('cab'),
      span('c', 'match'),
    ]);
  });

  it.each(['(', '(a|a?)+$', '$^'])('leave the lines as they are for %s', (pattern) => {
    const lines = [[span(`${'a'.repeat(40)}b`)]];
    expect(highlightMatches(lines, pattern)).toEqual(lines);
  });

  it('stand out in the commands and in the detail, not in the numbers of a frame', async () => {
    await using dir = await TempDir.make();
    const entries = entriesOf([
      [1, 'put a 1'],
      [1, 'put b 2'],
    ]);
    const path = await dir.write('a.log', encodeFrames(entries));
    const screen = await Inspected.open(path, { columns: 80, rows: 24 });
    await screen.press('/1|b<enter>');
    const marked = screen.lines.map((line) => line.filter(({ style }) => style === 'match').length);
    // Two rows; then the words and the meaning of the first entry.
    expect(marked.filter((count) => count > 0)).toEqual([1, 1, 1, 1]);
    screen.close();
  });
});
