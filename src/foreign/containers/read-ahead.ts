// Wrappers that change how the byte-range requests of a `ReadSteps` generator are served.

import type { ReadSteps } from '../../logfmt/window.ts';

const CHUNK_BYTES = 256 * 1024;
const CACHED_CHUNKS_MAX = 64;

/** The page size in which Linux maps files into memory. */
const MMAP_PAGE_BYTES = 4096;

/** Serves small read requests from a cache of larger chunks, because each disk read is slow. */
export function* readAhead<T>(steps: ReadSteps<T>): ReadSteps<T> {
  const chunksByOffset = new Map<number, Uint8Array>();
  let step = steps.next();
  while (step.done !== true) {
    const { position, length } = step.value;
    const chunkStart = Math.floor(position / CHUNK_BYTES) * CHUNK_BYTES;
    // A request that crosses a chunk boundary bypasses the cache.
    if (position + length > chunkStart + CHUNK_BYTES) {
      step = steps.next(yield step.value);
      continue;
    }
    const chunk = chunksByOffset.get(chunkStart) ?? (yield { position: chunkStart, length: CHUNK_BYTES });
    // Reinsert the chunk, so that the least recently used one is evicted first.
    chunksByOffset.delete(chunkStart);
    chunksByOffset.set(chunkStart, chunk);
    const [oldestChunkStart = 0] = chunksByOffset.keys();
    if (chunksByOffset.size > CACHED_CHUNKS_MAX) chunksByOffset.delete(oldestChunkStart);
    const { buffer, byteOffset, byteLength } = chunk.subarray(position - chunkStart, position - chunkStart + length);
    // Views of a plain Uint8Array are much cheaper than those of a Buffer.
    step = steps.next(new Uint8Array(buffer, byteOffset, byteLength));
  }
  return step.value;
}

/** Serves read requests as if the file were memory-mapped: its last page is padded with zeros. */
export function* padLikeMmap<T>(steps: ReadSteps<T>): ReadSteps<T> {
  let step = steps.next();
  while (step.done !== true) {
    const { position, length } = step.value;
    let bytes = yield step.value;
    if (bytes.length > 0 && bytes.length < length) {
      const mappedEnd = Math.ceil((position + bytes.length) / MMAP_PAGE_BYTES) * MMAP_PAGE_BYTES;
      const padded = new Uint8Array(Math.min(length, mappedEnd - position));
      padded.set(bytes);
      bytes = padded;
    }
    step = steps.next(bytes);
  }
  return step.value;
}
