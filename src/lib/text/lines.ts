import { concatBytes, EMPTY_BYTES } from '../bytes.ts';

const LINE_FEED = 0x0a;

export interface LineLimit {
  readonly bytesMax: number;
  /** The error for a line that is longer. The first line has number 1. */
  tooLong(line: number): Error;
}

/** Yields the lines that each chunk completes, without LF. A long line is refused before all of it is read. */
export async function* linesIn(
  chunks: AsyncIterable<Uint8Array>,
  { bytesMax, tooLong }: LineLimit,
): AsyncGenerator<readonly Uint8Array[], void> {
  let rest: Uint8Array = EMPTY_BYTES;
  let count = 0;
  for await (const chunk of chunks) {
    const bytes = rest.length === 0 ? chunk : concatBytes([rest, chunk]);
    const end = bytes.lastIndexOf(LINE_FEED) + 1;
    rest = bytes.subarray(end);
    const lines = [...linesOf(bytes.subarray(0, end))];
    count += lines.length;
    if (lines.length > 0) yield lines;
    if (rest.length > bytesMax) throw tooLong(count + 1);
  }
  if (rest.length > 0) yield [rest];
}

/** The lines of a text, without LF. */
export function* linesOf(text: Uint8Array): Generator<Uint8Array, void> {
  let start = 0;
  for (let end = text.indexOf(LINE_FEED); end !== -1; end = text.indexOf(LINE_FEED, start)) {
    yield text.subarray(start, end);
    start = end + 1;
  }
  if (start < text.length) yield text.subarray(start);
}
