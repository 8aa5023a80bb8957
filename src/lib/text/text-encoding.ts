// Text is UTF-16 if its byte-order mark says so, and otherwise UTF-8.

import { getBOMEncoding } from '@exodus/bytes/encoding-lite.js';
import { concatBytes, EMPTY_BYTES, encodeUtf8, startsWith } from '../bytes.ts';

/** A clause for input that cannot be decoded. */
export const NOT_TEXT = 'it is neither UTF-8 nor UTF-16 with a byte-order mark';

export const SAVE_AS_UTF8_SUGGESTION =
  'Save it as UTF-8, or convert it from its encoding, such as LATIN1 or UTF-16LE: iconv -f ENCODING -t UTF-8 FILE';

export function getEncoding(leadingBytes: Uint8Array): string {
  return getBOMEncoding(leadingBytes) ?? 'utf-8';
}

/** Decodes a file, dropping any byte-order mark. Returns undefined if it is not text in its encoding. */
export function decodeTextFile(bytes: Uint8Array): string | undefined {
  try {
    const text = new TextDecoder(getEncoding(bytes), { fatal: true }).decode(bytes);
    // UTF-32, and UTF-16 without a mark, decode without an error, but have a NUL beside each ASCII character.
    return text.slice(0, 2).includes('\0') ? undefined : text;
  } catch {
    return undefined;
  }
}

export const ENCODING_PROBE_BYTES = 4;
const LINE_FEED = 0x0a;
const UTF8_BOM = Uint8Array.of(0xef, 0xbb, 0xbf);

/** Converts a stream to UTF-8 without a byte-order mark. Other data passes through unchanged. */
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
  const encoding = getEncoding(head);
  // Commands and JSON begin in ASCII. Anything else after the mark is binary data that only looks like UTF-16.
  if (encoding === 'utf-8' || /^[^\t-\r -~]/.test(new TextDecoder(encoding).decode(head, { stream: true }))) {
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
