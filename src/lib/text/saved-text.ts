import { strictTextOf } from '../bytes.ts';

export type Encoding = 'utf-8' | 'utf-16le' | 'utf-16be';

/** Text without a byte-order mark counts as UTF-16 if this much of it is ASCII in UTF-16, or all of a shorter one. */
const SAMPLE_BYTES = 1_024;
const SAMPLE_BYTES_MIN = 4;

/** Text as editors, shells and spreadsheets save it, without its byte-order mark. Undefined if it is neither UTF-8 nor UTF-16. */
export function savedTextOf(bytes: Uint8Array): string | undefined {
  const encoding = encodingOf(bytes);
  if (encoding === 'utf-8') return strictTextOf(bytes)?.replace(/^\uFEFF/, '');
  try {
    return new TextDecoder(encoding, { fatal: true }).decode(bytes);
  } catch {
    return undefined;
  }
}

/** The encoding of a text that begins like this. Anything that is not certainly UTF-16 counts as UTF-8. */
export function encodingOf(head: Uint8Array): Encoding {
  const [first, second, third = 0, fourth = 0] = head;
  if (first === 0xff && second === 0xfe && isAsciiText(third) && fourth === 0) return 'utf-16le';
  if (first === 0xfe && second === 0xff && third === 0 && isAsciiText(fourth)) return 'utf-16be';
  if (isAsciiIn(head, 0)) return 'utf-16le';
  return isAsciiIn(head, 1) ? 'utf-16be' : 'utf-8';
}

/** Whether a text has ASCII characters at all even or odd places, and zeros between them. */
function isAsciiIn(head: Uint8Array, start: 0 | 1): boolean {
  const end = Math.min(head.length - (head.length % 2), SAMPLE_BYTES);
  if (end < SAMPLE_BYTES_MIN) return false;
  for (let at = 0; at < end; at += 2)
    if (!isAsciiText(head[at + start] ?? 0) || head[at + 1 - start] !== 0) return false;
  return true;
}

function isAsciiText(byte: number): boolean {
  return (byte >= 0x20 && byte < 0x7f) || (byte >= 0x09 && byte <= 0x0d);
}
