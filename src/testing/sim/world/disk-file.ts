import { nextChance, nextInteger, type Prng } from '../../../lib/prng.ts';

/** The unit of atomic writes: a disk writes a sector completely or not at all. */
export const SECTOR_BYTES = 512;

type FileChange =
  | { readonly type: 'write'; readonly position: number; readonly bytes: Uint8Array }
  | { readonly type: 'truncate'; readonly size: number };

/**
 * A simulated file: the content that readers see (the page cache), the durable content, and the unsynced changes
 * between them. After a power loss, each sector independently has its content from some point since the last sync,
 * and the file has one of the sizes that it had since that sync.
 */
export class FakeFileContent {
  #pageCache = new GrowableBytes();
  #durable = new GrowableBytes();
  #unsyncedChanges: FileChange[] = [];
  #syncedCount = 0;

  get size(): number {
    return this.#pageCache.size;
  }

  /** The total number of changes so far. A sync that starts now makes exactly these durable. */
  get changeCount(): number {
    return this.#syncedCount + this.#unsyncedChanges.length;
  }

  read(position: number, length: number): Uint8Array {
    return this.#pageCache.read(position, length);
  }

  write(position: number, bytes: Uint8Array): void {
    if (bytes.length > 0) this.#recordChange({ type: 'write', position, bytes: bytes.slice() });
  }

  truncate(size: number): void {
    this.#recordChange({ type: 'truncate', size });
  }

  /** Makes the first `changeCount` changes durable, which are the ones made before the sync started. */
  syncThrough(changeCount: number): void {
    const synced = this.#unsyncedChanges.splice(0, Math.max(0, changeCount - this.#syncedCount));
    for (const change of synced) applyFileChange(change, this.#durable);
    this.#syncedCount += synced.length;
  }

  /**
   * Simulates a failed sync ("fsyncgate"): the size becomes durable, but some written pages never reach the disk.
   * Readers still see those pages, and the next sync finds nothing to write.
   */
  failSync(prng: Prng): void {
    const surviving = this.#buildSurvivingContent(prng);
    surviving.truncate(this.#pageCache.size);
    this.#durable = surviving;
    this.#clearUnsyncedChanges();
  }

  /** Drops, keeps or tears each unsynced change. Afterwards, readers see only the durable content. */
  losePower(prng: Prng): void {
    this.#durable = this.#buildSurvivingContent(prng);
    this.#pageCache = this.#durable.copy();
    this.#clearUnsyncedChanges();
  }

  #clearUnsyncedChanges(): void {
    this.#syncedCount += this.#unsyncedChanges.length;
    this.#unsyncedChanges = [];
  }

  #recordChange(change: FileChange): void {
    this.#unsyncedChanges.push(change);
    applyFileChange(change, this.#pageCache);
  }

  /** After a crash, each sector and the file size reflect a random prefix of the unsynced changes. */
  #buildSurvivingContent(prng: Prng): GrowableBytes {
    const changeCount = this.#unsyncedChanges.length;
    const chooseSurvivingCount = createSurvivalChooser(prng, changeCount);
    const sizes = this.#listSizeHistory();
    const surviving = this.#durable.copy();
    for (const sector of this.#findChangedSectors(Math.max(...sizes))) {
      const sectorOffset = sector * SECTOR_BYTES;
      const sectorBytes = this.#durable.copySector(sectorOffset);
      for (const change of this.#unsyncedChanges.slice(0, chooseSurvivingCount()))
        applyToSector(change, sectorBytes, sectorOffset);
      surviving.write(sectorOffset, sectorBytes);
    }
    surviving.truncate(sizes[chooseSurvivingCount()] ?? 0);
    return surviving;
  }

  /** Returns the durable size, followed by the size after each unsynced change. */
  #listSizeHistory(): number[] {
    const sizes = [this.#durable.size];
    for (const change of this.#unsyncedChanges) {
      const previousSize = sizes.at(-1) ?? 0;
      sizes.push(
        change.type === 'truncate' ? change.size : Math.max(previousSize, change.position + change.bytes.length),
      );
    }
    return sizes;
  }

  #findChangedSectors(sizeMax: number): ReadonlySet<number> {
    const sectors = new Set<number>();
    for (const change of this.#unsyncedChanges) {
      const from = change.type === 'truncate' ? change.size : change.position;
      const to = change.type === 'truncate' ? sizeMax : from + change.bytes.length;
      for (let sector = Math.floor(from / SECTOR_BYTES); sector * SECTOR_BYTES < to; sector++) sectors.add(sector);
    }
    return sectors;
  }
}

/**
 * Returns a function that chooses how many of `changeCount` changes reached the disk. It is called for each sector
 * and for the file size. Some power losses lose everything, some lose nothing, and most tear the writes.
 */
function createSurvivalChooser(prng: Prng, changeCount: number): () => number {
  const scenario = nextInteger(prng, 0, 5);
  if (scenario === 0) return () => 0;
  if (scenario === 1) return () => changeCount;
  const keepAllProbability = nextInteger(prng, 1, 9) / 10;
  return () => (nextChance(prng, keepAllProbability) ? changeCount : nextInteger(prng, 0, changeCount));
}

function applyFileChange(change: FileChange, content: GrowableBytes): void {
  if (change.type === 'truncate') content.truncate(change.size);
  else content.write(change.position, change.bytes);
}

function applyToSector(change: FileChange, sector: Uint8Array, sectorOffset: number): void {
  if (change.type === 'truncate') {
    if (change.size < sectorOffset + SECTOR_BYTES) sector.fill(0, Math.max(0, change.size - sectorOffset));
    return;
  }
  const from = Math.max(change.position, sectorOffset);
  const to = Math.min(change.position + change.bytes.length, sectorOffset + SECTOR_BYTES);
  if (from < to) sector.set(change.bytes.subarray(from - change.position, to - change.position), from - sectorOffset);
}

/** A growable byte array. Bytes that were never written are zero. */
class GrowableBytes {
  #bytes = new Uint8Array(0);
  #size = 0;

  get size(): number {
    return this.#size;
  }

  read(position: number, length: number): Uint8Array {
    return this.#bytes.slice(Math.min(position, this.#size), Math.min(position + length, this.#size));
  }

  write(position: number, bytes: Uint8Array): void {
    this.#reserve(position + bytes.length);
    this.#bytes.set(bytes, position);
    this.#size = Math.max(this.#size, position + bytes.length);
  }

  truncate(size: number): void {
    this.#reserve(size);
    if (size < this.#size) this.#bytes.fill(0, size, this.#size);
    this.#size = size;
  }

  copySector(start: number): Uint8Array {
    const sector = new Uint8Array(SECTOR_BYTES);
    sector.set(this.read(start, SECTOR_BYTES));
    return sector;
  }

  copy(): GrowableBytes {
    const copy = new GrowableBytes();
    copy.write(0, this.#bytes.subarray(0, this.#size));
    return copy;
  }

  #reserve(length: number): void {
    if (length <= this.#bytes.length) return;
    const grown = new Uint8Array(Math.max(length, this.#bytes.length * 2));
    grown.set(this.#bytes.subarray(0, this.#size));
    this.#bytes = grown;
  }
}
