import { describe, expect, it } from 'vitest';
import { decodeTextFile } from '../../../src/lib/text/text-encoding.ts';

const TEXT = 'Grüße,\r\n☃';
const marked = Buffer.from(`\uFEFF${TEXT}`, 'utf16le');
const ascii = Buffer.from('{"a": 1}\n', 'utf16le');

describe('a text', () => {
  it.each([
    ['UTF-8', Buffer.from(TEXT), TEXT],
    ['UTF-8 with a byte-order mark', Buffer.from(`\uFEFF${TEXT}`), TEXT],
    ['UTF-16 LE with a mark', marked, TEXT],
    ['UTF-16 BE with a mark', Buffer.from(marked).swap16(), TEXT],
    ['UTF-16 LE without a mark', ascii, '{"a": 1}\n'],
    ['UTF-16 BE without a mark', Buffer.from(ascii).swap16(), '{"a": 1}\n'],
    ['nothing', Buffer.of(), ''],
  ])('is read in %s', (_, bytes, text) => {
    expect(decodeTextFile(bytes)).toBe(text);
  });

  it.each([
    ['Latin-1', Buffer.from('Grüße', 'latin1')],
    ['UTF-32', Buffer.of(0xff, 0xfe, 0, 0, 0x61, 0, 0, 0)],
    ['half a character of UTF-16', marked.subarray(0, -1)],
  ])('is not guessed from %s', (_, bytes) => {
    expect(decodeTextFile(bytes)).toBeUndefined();
  });

  it('is not made of binary data that has zeros', () => {
    const bytes = Buffer.of(1, 0, 2, 0, 3, 0);
    expect(decodeTextFile(bytes)).toBe(bytes.toString());
  });
});
