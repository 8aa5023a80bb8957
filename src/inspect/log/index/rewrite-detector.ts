import { stat } from 'node:fs/promises';
import { isDeepStrictEqual } from 'node:util';
import { SCAN_CHUNK_BYTES } from '../../../lib/limits.ts';
import { crc32c } from '../../../logfmt/crc.ts';
import type { SegmentFile } from '../locate.ts';
import { readBytes } from '../log-file.ts';
import type { IndexedDamage, RowLookup } from './row-index.ts';

/** How often in succession a growing log is indexed again for a row that stays unreadable. */
const RETRIES_MAX = 3;

/** Decides when an indexer must start over, because bytes that it has already read have changed. */
export class RewriteDetector {
  hasUnreadableRow = false;
  #files: readonly Awaited<ReturnType<typeof readFileVersion>>[] = [];
  #hasChangedSinceRestart = false;
  #retries = 0;
  #damage: { readonly row: IndexedDamage; readonly crc: number } | undefined;

  /** Call this before each scan. */
  async shouldRestart(segments: readonly SegmentFile[]): Promise<boolean> {
    const previous = this.#files;
    const files = await Promise.all(segments.map(readFileVersion));
    const isChanged = previous.length > 0 && !isDeepStrictEqual(files, previous);
    const damage = this.#damage;
    // Appends change the last file too, so there only the damaged bytes themselves can show a repair.
    const isRewritten =
      previous.some(
        ({ id, ctimeMs }, i) => files[i]?.id !== id || (i < previous.length - 1 && files[i]?.ctimeMs !== ctimeMs),
      ) ||
      (isChanged && damage !== undefined && (await readChecksum(damage.row)) !== damage.crc);
    this.#files = files;
    this.#hasChangedSinceRestart ||= isChanged;
    if (isChanged && !this.hasUnreadableRow) this.#retries = 0;
    const shouldRetry = this.hasUnreadableRow && this.#hasChangedSinceRestart && this.#retries++ < RETRIES_MAX;
    this.hasUnreadableRow = false;
    if (!isRewritten && !shouldRetry) return false;
    this.#hasChangedSinceRestart = false;
    this.#damage = undefined;
    return true;
  }

  /** Call this after each scan. It ignores damage in the last row, which is scanned again anyway. */
  async watchDamage(rows: RowLookup): Promise<void> {
    const number = rows.findPreviousDamage(rows.rowCount - 1);
    const row = number === undefined ? undefined : rows.getRow(number);
    if (isDeepStrictEqual(row, this.#damage?.row)) return;
    this.#damage = row?.type === 'damage' ? { row, crc: await readChecksum(row) } : undefined;
  }
}

async function readFileVersion({ path }: SegmentFile) {
  const stats = await stat(path).catch(() => undefined);
  return { id: `${path} ${stats?.ino}`, ctimeMs: stats?.ctimeMs, size: stats?.size };
}

async function readChecksum({ segment, offset, length }: IndexedDamage): Promise<number> {
  return crc32c(await readBytes(segment.path, offset, Math.min(length, SCAN_CHUNK_BYTES)));
}
