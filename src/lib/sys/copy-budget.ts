import { freemem } from 'node:os';
import { readContainerBytes } from './heap.ts';

/** A copy of this size is always made, so that small states behave alike on every host. */
const COPY_BYTES_MIN = 32 * 1024 * 1024;

/** How many bytes a temporary copy may take. The rest of the free memory, or of a container's limit, stays free. */
export function getCopyBudgetBytes(): number {
  const containerBytes = readContainerBytes();
  // In a container, `availableMemory` counts the page cache as used, although the kernel frees it on demand.
  const freeBytes =
    containerBytes === undefined
      ? process.availableMemory()
      : Math.min(freemem(), containerBytes - process.memoryUsage.rss());
  return Math.max(COPY_BYTES_MIN, freeBytes / 4);
}
