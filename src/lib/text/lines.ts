import { concatBytes } from '../bytes.ts';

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
  // The pieces of an unfinished line are joined once, at its end. Joining them for each chunk takes quadratic time.
  let pending: Uint8Array[] = [];
  let pendingBytes = 0;
  let lineCount = 0;
  for await (const chunk of chunks) {
    const end = chunk.lastIndexOf(LINE_FEED) + 1;
    if (end > 0) {
      const finished = chunk.subarray(0, end);
      const lines = [...splitLines(pendingBytes === 0 ? finished : concatBytes([...pending, finished]))];
      pending = [];
      pendingBytes = 0;
      lineCount += lines.length;
      yield lines;
    }
    pending.push(chunk.subarray(end));
    pendingBytes += chunk.length - end;
    if (pendingBytes > bytesMax) throw createTooLongError(lineCount + 1);
  }
  if (pendingBytes > 0) yield [concatBytes(pending)];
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
