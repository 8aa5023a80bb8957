// Keeps only the most recent values of a replay in memory. The others are read again from their file when needed.

import type { RereadValue } from '../../../inspect/model/foreign-replay.ts';
import { CACHED_VALUE_BYTES_MAX } from '../../../lib/limits.ts';
import { crc32 } from '../../../logfmt/crc.ts';

export interface StoredKey {
  readonly value: Uint8Array;
  readonly createRevision: number;
  readonly modRevision: number;
  /** The number of puts since the key was created, including the first. */
  readonly version: number;
  /** The ID of the attached lease; 0n for none. */
  readonly lease: bigint;
}

/** A shorter value takes less memory than its position would. */
const CACHED_VALUE_BYTES_MIN = 128;

/** Bytes that values are views of. `reread` finds them at `offset`. */
interface ValueOrigin {
  readonly bytes: Uint8Array;
  readonly offset: number;
  readonly reread: RereadValue;
}

export class ValueCache {
  /** Where the values that are stored next come from. Values from elsewhere stay in memory. */
  origin: ValueOrigin | undefined;
  readonly #loadedKeys: CachedKey[] = [];
  #loadedBytes = 0;

  /** Returns a key that equals `stored`, but may release its value. That value is a copy of `view`. */
  adopt(stored: StoredKey, view: Uint8Array): StoredKey {
    const { origin } = this;
    if (origin?.bytes.buffer !== view.buffer || view.length < CACHED_VALUE_BYTES_MIN) return stored;
    return new CachedKey(stored, this, origin.reread, origin.offset + view.byteOffset - origin.bytes.byteOffset);
  }

  /** Counts a loaded value. If the cache is full, its older half is released first. */
  admit(key: CachedKey): void {
    if (this.#loadedBytes > CACHED_VALUE_BYTES_MAX)
      for (const old of this.#loadedKeys.splice(0, Math.ceil(this.#loadedKeys.length / 2))) {
        old.release();
        this.#loadedBytes -= old.length;
      }
    this.#loadedKeys.push(key);
    this.#loadedBytes += key.length;
  }
}

class CachedKey implements StoredKey {
  readonly createRevision: number;
  readonly modRevision: number;
  readonly version: number;
  readonly lease: bigint;
  readonly length: number;
  readonly #cache: ValueCache;
  readonly #reread: RereadValue;
  readonly #offset: number;
  #crc = 0;
  #value: Uint8Array | undefined;

  constructor(stored: StoredKey, cache: ValueCache, reread: RereadValue, offset: number) {
    this.createRevision = stored.createRevision;
    this.modRevision = stored.modRevision;
    this.version = stored.version;
    this.lease = stored.lease;
    this.length = stored.value.length;
    this.#cache = cache;
    this.#reread = reread;
    this.#offset = offset;
    this.#value = stored.value;
    cache.admit(this);
  }

  get value(): Uint8Array {
    if (this.#value !== undefined) return this.#value;
    this.#value = this.#reread(this.#offset, this.length, this.#crc);
    this.#cache.admit(this);
    return this.#value;
  }

  release(): void {
    this.#crc = crc32(this.value);
    this.#value = undefined;
  }
}
