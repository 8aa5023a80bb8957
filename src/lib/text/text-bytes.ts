const BEYOND_LATIN_1 = /[\u0100-\uffff]/;

/**
 * Returns the size of `text` in memory or in UTF-8, whichever is larger. V8 uses two bytes for every character of a
 * string if any of them is beyond Latin-1.
 */
export function estimateTextBytes(text: string): number {
  const bytes = Buffer.byteLength(text);
  return bytes > text.length && BEYOND_LATIN_1.test(text) ? Math.max(bytes, 2 * text.length) : bytes;
}
