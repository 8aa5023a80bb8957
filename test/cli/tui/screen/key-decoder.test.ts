import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { createKeyDecoder } from '../../../../src/cli/tui/screen/key-decoder.ts';
import { decodeKeys, keysFrom } from '../keys-from.ts';

const ESC = '\u001b';

/** The keys in what a terminal sent, each in one word. */
function keysIn(text: string): readonly string[] {
  return decodeKeys(text).map((key) => (key.type === 'text' ? key.character : key.type));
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

  it('is Esc if ESC does not begin a sequence', async () => {
    expect(await new Promise((resolve) => createKeyDecoder(resolve)(Buffer.from(ESC)))).toEqual({ type: 'escape' });
    expect(keysIn(`${ESC}:7\r`)).toEqual(['escape', ':', '7', 'enter']);
    expect(keysIn(`${ESC}${ESC}[A${ESC}\u0003`)).toEqual(['escape', 'up', 'escape', 'interrupt']);
  });

  it('is the same wherever it is split', () => {
    const bytes = Buffer.from(`${ESC}[B${ESC}[200~q☃${ESC}[201~${ESC}[5;2~`);
    for (let i = 0; i < bytes.length; i++)
      expect(decodeKeys(bytes.subarray(0, i), bytes.subarray(i))).toEqual([
        { type: 'down' },
        { type: 'paste', text: 'q☃' },
        { type: 'page-up' },
      ]);
  });

  it('is one line of limited length if it was pasted', () => {
    const paste = (text: string) => decodeKeys(`${ESC}[200~${text}${ESC}[201~`);
    expect(paste(`a\r\n${ESC}[31mb\u0003\u001a\n`)).toEqual([{ type: 'paste', text: 'a b' }]);
    expect(paste('q'.repeat(5_000))).toEqual([{ type: 'paste', text: 'q'.repeat(1_000) }]);
  });

  it('is Ctrl-C even after a paste that never ends', () => {
    expect(keysFrom('<paste>a<ctrl-c>')).toEqual([{ type: 'interrupt', ctrlLetter: 'C' }]);
  });

  it.each(['[', 'O', '[1;', '[27;5;13~', '[?1;2c'])('is only Ctrl-C if that follows ESC %s', (rest) => {
    expect(keysIn(`${ESC}${rest}\u0003`)).toEqual(['interrupt']);
  });

  it.each([
    ['[', 300, ['text']],
    ['O', 300, ['text']],
    ['[200~a', 300, []],
    ['[200~a', 5_000, ['paste', 'text']],
  ])('ESC %s, %i ms of silence and a letter are %j', (rest, silenceMs, expected) => {
    vi.useFakeTimers();
    onTestFinished(() => void vi.useRealTimers());
    const types: string[] = [];
    const decode = createKeyDecoder(({ type }) => types.push(type));
    decode(Buffer.from(`${ESC}${rest}`));
    vi.advanceTimersByTime(silenceMs);
    decode(Buffer.from('q'));
    expect(types).toEqual(expected);
  });

  it('is text in any language', () => {
    expect(keysIn('кл☃😀')).toEqual(['к', 'л', '☃', '😀']);
  });
});
