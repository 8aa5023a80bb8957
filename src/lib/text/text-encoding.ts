import { concatBytes, EMPTY_BYTES, encodeUtf8, startsWith, tryDecodeUtf8 } from '../bytes.ts';

export type Encoding = 'utf-8' | 'utf-16le' | 'utf-16be';

/** Without a byte-order mark, a file counts as UTF-16 if a sample from its start is ASCII text in that encoding. */
const SAMPLE_BYTES = 1_024;
const SAMPLE_BYTES_MIN = 4;

/** Decodes a UTF-8 or UTF-16 file, dropping any byte-order mark. Returns undefined for other encodings. */
export function decodeTextFile(bytes: Uint8Array): string | undefined {
  const encoding = detectEncoding(bytes);
  if (encoding === 'utf-8') return tryDecodeUtf8(bytes)?.replace(/^\uFEFF/, '');
  try {
    return new TextDecoder(encoding, { fatal: true }).decode(bytes);
  } catch {
    return undefined;
  }
}

/** Detects the encoding from the first bytes of a file. Anything that is not clearly UTF-16 counts as UTF-8. */
export function detectEncoding(leadingBytes: Uint8Array): Encoding {
  const [first, second, third = 0, fourth = 0] = leadingBytes;
  // A byte-order mark counts only if an ASCII character follows it.
  if (first === 0xff && second === 0xfe && isAsciiText(third) && fourth === 0) return 'utf-16le';
  if (first === 0xfe && second === 0xff && third === 0 && isAsciiText(fourth)) return 'utf-16be';
  if (isAsciiAsUtf16(leadingBytes, 0)) return 'utf-16le';
  return isAsciiAsUtf16(leadingBytes, 1) ? 'utf-16be' : 'utf-8';
}

/** Whether each byte pair in the sample has an ASCII character at `asciiOffset`, and zero as the other byte. */
function isAsciiAsUtf16(leadingBytes: Uint8Array, asciiOffset: 0 | 1): boolean {
  const end = Math.min(leadingBytes.length - (leadingBytes.length % 2), SAMPLE_BYTES);
  if (end < SAMPLE_BYTES_MIN) return false;
  for (let offset = 0; offset < end; offset += 2)
    if (!isAsciiText(leadingBytes[offset + asciiOffset] ?? 0) || leadingBytes[offset + 1 - asciiOffset] !== 0)
      return false;
  return true;
}

function isAsciiText(byte: number): boolean {
  return (byte >= 0x20 && byte < 0x7f) || (byte >= 0x09 && byte <= 0x0d);
}

export const ENCODING_PROBE_BYTES = 4;
const LINE_FEED = 0x0a;
const UTF8_BOM = Uint8Array.of(0xef, 0xbb, 0xbf);

/** Converts a stream to UTF-8 without a byte-order mark. Binary data passes through unchanged. */
export async function* convertToUtf8(
  chunks: AsyncGenerator<Uint8Array>,
  createInvalidError: () => Error,
): AsyncGenerator<Uint8Array> {
  let head: Uint8Array = EMPTY_BYTES;
  // Stop at a line feed too: a user who has typed a very short line must not have to type more.
  while (head.length < ENCODING_PROBE_BYTES && !head.includes(LINE_FEED)) {
    const { done, value } = await chunks.next();
    if (done === true) break;
    head = concatBytes([head, value]);
  }
  const encoding = detectEncoding(head);
  if (encoding === 'utf-8') {
    yield startsWith(head, UTF8_BOM) ? head.subarray(UTF8_BOM.length) : head;
    yield* chunks;
    return;
  }
  const decoder = new TextDecoder(encoding, { fatal: true });
  try {
    yield encodeUtf8(decoder.decode(head, { stream: true }));
    for await (const chunk of chunks) yield encodeUtf8(decoder.decode(chunk, { stream: true }));
    yield encodeUtf8(decoder.decode());
  } catch (cause) {
    if (!(cause instanceof TypeError)) throw cause;
    throw createInvalidError();
  }
}
