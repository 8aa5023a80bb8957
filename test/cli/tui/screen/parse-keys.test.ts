import { describe, expect, it } from 'vitest';
import { parseKeys } from '../../../../src/cli/tui/screen/parse-keys.ts';

const ESC = '\u001b';

/** The keys in what a terminal sent, each in one word. */
function keysIn(text: string): readonly string[] {
  return parseKeys(text).map((key) => (key.type === 'text' ? key.character : key.type));
}

describe('what a terminal sends', () => {
  it.each([
    [`${ESC}[A`, 'up'],
    [`${ESC}OB`, 'down'],
    [`${ESC}[1;5H`, 'home'],
    [`${ESC}[4~`, 'end'],
    [`${ESC}[5;2~`, 'page-up'],
    [`${ESC}[6~`, 'page-down'],
    ['\u0006', 'page-down'],
    ['\u007f', 'backspace'],
    ['\u0003', 'interrupt'],
  ])('%j is %s', (sent, name) => {
    expect(keysIn(sent)).toEqual([name]);
  });

  it('is no key if it has no function here', () => {
    expect(keysIn(`${ESC}[15~${ESC}[[A${ESC}OP\t`)).toEqual([]);
  });

  it('is Esc if ESC does not begin a sequence', () => {
    expect(keysIn(ESC)).toEqual(['escape']);
    expect(keysIn(`${ESC}:7\r`)).toEqual(['escape', ':', '7', 'enter']);
    expect(keysIn(`${ESC}${ESC}[A${ESC}\u0003`)).toEqual(['escape', 'up', 'escape', 'interrupt']);
  });

  it('is text in any language', () => {
    expect(keysIn('кл☃😀')).toEqual(['к', 'л', '☃', '😀']);
  });
});
