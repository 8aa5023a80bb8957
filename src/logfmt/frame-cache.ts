import type { Entry } from '../raft/model/entry.ts';
import { encodeFrames } from './frame.ts';

let frameCache: { readonly entries: readonly Entry[]; readonly frames: Uint8Array } | undefined;

/**
 * Like `encodeFrames`, but reuses the bytes of the most recently cached batch if the entries are identical. A leader
 * sends the same frames to its disk and to each peer, and a follower writes the frames that it received. Do not
 * modify the result.
 */
export function encodeFramesCached(entries: readonly Entry[]): Uint8Array {
  const isCached =
    frameCache?.entries.length === entries.length &&
    frameCache.entries.every((entry, i) => entry === entries[i]);
  return isCached && frameCache !== undefined
    ? frameCache.frames
    : cacheFrames([...entries], encodeFrames(entries));
}

/** Caches the valid `frames` of `entries` for the next call of `encodeFramesCached`, and returns them. */
export function cacheFrames(entries: readonly Entry[], frames: Uint8Array): Uint8Array {
  frameCache = { entries, frames };
  return frames;
}
