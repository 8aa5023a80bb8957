import { buffer } from 'node:stream/consumers';
import { describe, expect, it } from 'vitest';
import { describeInvalidJson } from '../../../src/lib/text/error-place.ts';
import { convertToUtf8, decodeTextFile, NOT_TEXT } from '../../../src/lib/text/text-encoding.ts';

const TEXT = 'Grüße,\r\n☃';
const marked = Buffer.from(`\uFEFF${TEXT}`, 'utf16le');
const unmarked = Buffer.from('{"a": 1}\n', 'utf16le');

function convertBytewise(bytes: Uint8Array): Promise<Buffer> {
  async function* readBytes() {
    for (const byte of bytes) yield Uint8Array.of(byte);
  }
  return buffer(convertToUtf8(readBytes(), () => new Error(NOT_TEXT)));
}

describe('a file and a stream', () => {
  it.each([
    ['UTF-8', Buffer.from(TEXT), TEXT],
    ['UTF-8 with a byte-order mark', Buffer.from(`\uFEFF${TEXT}`), TEXT],
    ['UTF-8 with a NUL at its end', Buffer.from(`${TEXT}\0`), `${TEXT}\0`],
    ['UTF-16 LE with a mark', marked, TEXT],
    ['UTF-16 BE with a mark', Buffer.from(marked).swap16(), TEXT],
    ['nothing', Buffer.of(), ''],
  ])('are read in %s', async (_, bytes, text) => {
    expect(decodeTextFile(bytes)).toBe(text);
    expect(String(await convertBytewise(bytes))).toBe(text);
  });

  it.each([
    ['UTF-16 LE without a mark', unmarked],
    ['UTF-16 BE without a mark', Buffer.from(unmarked).swap16()],
    ['UTF-32 LE', Buffer.of(0xff, 0xfe, 0, 0, 0x61, 0, 0, 0)],
    ['UTF-32 BE', Buffer.of(0, 0, 0xfe, 0xff, 0, 0, 0, 0x61)],
    ['binary data that begins like a mark', Buffer.of(0xff, 0xfe, 1, 2, 3)],
  ])('are not guessed from %s', async (_, bytes) => {
    expect(decodeTextFile(bytes)).toBeUndefined();
    expect(await convertBytewise(bytes)).toEqual(bytes);
  });

  it('are refused if they end in half a character of UTF-16', async () => {
    expect(decodeTextFile(marked.subarray(0, -1))).toBeUndefined();
    await expect(convertBytewise(marked.subarray(0, -1))).rejects.toThrow(NOT_TEXT);
  });
});

it('a file in UTF-16 may begin with any letter', () => {
  expect(decodeTextFile(Buffer.from('\uFEFFЖук', 'utf16le'))).toBe('Жук');
});

it('JSON in another encoding is not called a syntax error', () => {
  expect(describeInvalidJson(unmarked)).toBe(NOT_TEXT);
  expect(describeInvalidJson(Buffer.from('{\n"Grüße": 1}', 'utf16le'))).toBe(NOT_TEXT);
  expect(describeInvalidJson(Buffer.from('{\n"Grüße": 1}', 'latin1'))).toBe('line 2 is not UTF-8');
});
