import type { StatsFs } from 'node:fs';

/** Blocks count in units of `frsize`, which only newer versions of Node report. On virtiofs, `bsize` is far larger. */
type BlockCounts = Pick<StatsFs, 'blocks' | 'bavail' | 'bsize'> & { readonly frsize?: number };

export function countFreeBytes({ blocks, bavail, bsize, frsize }: BlockCounts): number {
  // A file system without a size limit, such as ramfs, reports no blocks at all.
  return blocks === 0 ? Number.POSITIVE_INFINITY : bavail * (frsize || bsize);
}
