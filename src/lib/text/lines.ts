import { concatBytes, EMPTY_BYTES } from '../bytes.ts';

const LINE_FEED = 0x0a;

export interface LineLimit {
  readonly bytesMax: number;
  /** Creates the error for a line longer than `bytesMax`. Line numbers start at 1. */
  createTooLongError(lineNumber: number): Error;
}

/**
 * Splits a byte stream into lines, without LF, and yields the lines that each chunk completes. Throws as soon as an
 * unfinished line exceeds `bytesMax`; finished lines are not checked.
 */
export async function* readLineBatches(
  chunks: AsyncIterable<Uint8Array>,
  { bytesMax, createTooLongError }: LineLimit,
): AsyncGenerator<readonly Uint8Array[], void> {
  let partialLine: Uint8Array = EMPTY_BYTES;
  let lineCount = 0;
  for await (const chunk of chunks) {
    const bytes = partialLine.length === 0 ? chunk : concatBytes([partialLine, chunk]);
    const end = bytes.lastIndexOf(LINE_FEED) + 1;
    partialLine = bytes.subarray(end);
    const lines = [...splitLines(bytes.subarray(0, end))];
    lineCount += lines.length;
    if (lines.length > 0) yield lines;
    if (partialLine.length > bytesMax) throw createTooLongError(lineCount + 1);
  }
  if (partialLine.length > 0) yield [partialLine];
}

/** Yields the lines of `text`, without LF. */
export function* splitLines(text: Uint8Array): Generator<Uint8Array, void> {
  let start = 0;
  for (let end = text.indexOf(LINE_FEED); end !== -1; end = text.indexOf(LINE_FEED, start)) {
    yield text.subarray(start, end);
    start = end + 1;
  }
  if (start < text.length) yield text.subarray(start);
}
