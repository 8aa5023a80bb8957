import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import {
  measureText,
  splitAtWidth,
  truncateToWidth,
  wrapParagraph,
  wrapShellCommand,
} from '../../../../src/cli/tui/screen/text-width.ts';

describe('the width of a text on a terminal', () => {
  it.each([
    ['plain', 5],
    ['ключ', 4],
    ['日本語', 6],
    ['e\u0301', 1],
    ['किताबें', 5],
    ['😀!', 3],
    ['👨\u200D👩\u200D👧!', 3],
    ['👩\u200D…', 3],
    ['│░█', 3],
  ])('%s: %d columns', (text, columns) => {
    expect(measureText(text)).toBe(columns);
  });

  it('is not cut inside an emoji of several pictographs', () => {
    expect(splitAtWidth('👩\u200D💻👩\u200D🚀', 3)).toEqual(['👩\u200D💻', '👩\u200D🚀']);
  });

  it('is never exceeded by what is cut, and nothing of a text is lost where it is wrapped', async () => {
    const text = fc.string({ unit: fc.constantFrom('a', ' ', '語', '😀', 'e\u0301', '…'), maxLength: 60 });
    await fc.assert(
      fc.property(text, fc.integer({ min: 2, max: 20 }), (whole, columns) => {
        expect(measureText(truncateToWidth(whole, columns))).toBeLessThanOrEqual(columns);
        const pieces = splitAtWidth(whole, columns);
        expect(pieces.join('')).toBe(whole);
        for (const piece of [...pieces, ...wrapParagraph(whole, columns)]) {
          expect(measureText(piece)).toBeLessThanOrEqual(columns);
        }
        expect(wrapParagraph(whole, columns).join('').replaceAll(' ', '')).toBe(whole.replaceAll(' ', ''));
      }),
    );
  });

  it('breaks a sentence between words, and a word only where it is too long', () => {
    expect(wrapParagraph('a node refuses checksum-mismatch', 10)).toEqual([
      'a node',
      'refuses',
      'checksum-m',
      'ismatch',
    ]);
  });

  it('breaks a command so that a shell joins it again', () => {
    const command = "raft cluster start node2 --dir '/home/ann/Ann'\\''s own cluster'";
    expect(wrapShellCommand(command, 30)).toEqual([
      'raft cluster start node2 \\',
      ' --dir \\',
      " '/home/ann/Ann'\\''s own cluster'",
    ]);
    expect(wrapShellCommand(command, 65)).toEqual([command]);
  });
});
