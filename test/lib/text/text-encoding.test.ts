import { buffer } from 'node:stream/consumers';
import { describe, expect, it } from 'vitest';
import { describeInvalidJson } from '../../../src/lib/text/error-place.ts';
import { convertToUtf8, decodeTextFile, NOT_TEXT } from '../../../src/lib/text/text-encoding.ts';

const TEXT = 'Grüße,\r\n☃';
const marked = Buffer.from(`\uFEFF${TEXT}`, 'utf16le');
const unmarked = Buffer.from('{"a": 1}\n', 'utf16le');

async function convertBytewise(bytes: Uint8Array): Promise<string> {
  async function* readBytes() {
    for (const byte of bytes) yield Uint8Array.of(byte);
  }
  return (await buffer(convertToUtf8(readBytes(), () => new Error(NOT_TEXT)))).toString();
}

describe('a file and a stream', () => {
  it.each([
    ['UTF-8', Buffer.from(TEXT), TEXT],
    ['UTF-8 with a byte-order mark', Buffer.from(`\uFEFF${TEXT}`), TEXT],
    ['UTF-8 with a NUL at its end', Buffer.from(`${TEXT}\0`), `${TEXT}\0`],
    ['UTF-16 LE with a mark', marked, TEXT],
    ['UTF-16 BE with a mark', Buffer.from(marked).swap16(), TEXT],
    ['UTF-16 that begins with any letter', Buffer.from('\uFEFFЖук', 'utf16le'), 'Жук'],
    ['nothing', Buffer.of(), ''],
  ])('are read in %s', async (_, bytes, text) => {
    expect(decodeTextFile(bytes)).toBe(text);
    expect(await convertBytewise(bytes)).toBe(text);
  });

  it.each([
    ['UTF-16 LE without a mark', unmarked],
    ['UTF-16 BE without a mark', Buffer.from(unmarked).swap16()],
    ['UTF-32 LE', Buffer.of(0xff, 0xfe, 0, 0, 0x61, 0, 0, 0)],
    ['UTF-32 BE', Buffer.of(0, 0, 0xfe, 0xff, 0, 0, 0, 0x61)],
    ['half a character of UTF-16', marked.subarray(0, -1)],
  ])('are not guessed from %s', async (_, bytes) => {
    expect(decodeTextFile(bytes)).toBeUndefined();
    await expect(convertBytewise(bytes)).rejects.toThrow(NOT_TEXT);
  });
});

it('JSON in another encoding is not called a syntax error', () => {
  expect(describeInvalidJson(unmarked)).toBe(NOT_TEXT);
  expect(describeInvalidJson(Buffer.from('{\n"Grüße": 1}', 'utf16le'))).toBe(NOT_TEXT);
  expect(describeInvalidJson(Buffer.from('{\n"Grüße": 1}', 'latin1'))).toBe('line 2 is not UTF-8');
});
