import { concatBytes, EMPTY_BYTES } from '../lib/bytes.ts';
import type { ReadFile } from './snapshot.ts';

/** Adapts a stream to the `ReadFile` interface. Positions must never decrease from one call to the next. */
export function createStreamReader(stream: AsyncIterable<Uint8Array>): ReadFile {
  const chunks = stream[Symbol.asyncIterator]();
  let start = 0;
  let buffered = EMPTY_BYTES;
  return async (position, length) => {
    buffered = buffered.subarray(position - start);
    start = position;
    const parts = [buffered];
    for (let missing = length - buffered.length; missing > 0; ) {
      const { done, value } = await chunks.next();
      if (done === true) break;
      parts.push(value);
      missing -= value.length;
    }
    if (parts.length > 1) buffered = concatBytes(parts);
    return buffered.subarray(0, length);
  };
}
