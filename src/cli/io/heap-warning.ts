// Warns before Node.js aborts with "heap out of memory". Stopping instead would refuse input that fits: the heap's size
// includes garbage, and V8 sometimes gives up at 80 % of its limit and sometimes finishes above 95 %.

import { suggestDoubleHeap } from '../../lib/state-limit.ts';
import { readHeapBytesMax, readUsedHeapBytes } from '../../lib/sys/heap.ts';
import { printWarning } from './paragraph.ts';
import type { ProgressBar } from './progress-bar.ts';

/** Leaves room for what a command builds after it has read its input. */
const USED_HEAP_SHARE_MAX = 0.5;
const CHECK_INTERVAL_MS = 10;

/** `expectedBytes` is what the caller is about to allocate. Returns whether it warned. */
export function warnIfHeapIsLow(subject: string, expectedBytes: number, bar?: ProgressBar): boolean {
  const [neededBytes, bytesMax] = [readUsedHeapBytes() + expectedBytes, readHeapBytesMax()];
  if (neededBytes < USED_HEAP_SHARE_MAX * bytesMax) return false;
  const option = suggestDoubleHeap(Math.max(neededBytes, bytesMax));
  bar?.clear();
  printWarning(
    `${subject} may need more than the ${bytesMax / 2 ** 20} MiB of memory that Node.js allows. If raft crashes with "heap out of memory", run it again with NODE_OPTIONS=${option}.`,
  );
  return true;
}

/** Warns at most once while `read` runs. */
export async function withHeapWarning<Result>(
  subject: string,
  read: () => Promise<Result>,
  bar?: ProgressBar,
): Promise<Result> {
  const timer = setInterval(() => warnIfHeapIsLow(subject, 0, bar) && clearInterval(timer), CHECK_INTERVAL_MS).unref();
  return await read().finally(() => clearInterval(timer));
}
