/** A copy of this size is always made, so that small states behave alike on every host. */
const COPY_BYTES_MIN = 32 * 1024 * 1024;

/** How many bytes a temporary copy may take. The rest of the free memory, or of a container's limit, stays free. */
export function getCopyBudgetBytes(): number {
  return Math.max(COPY_BYTES_MIN, process.availableMemory() / 4);
}
