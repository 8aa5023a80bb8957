// Stops a command that reads a large input before Node.js aborts it with "heap out of memory".

import { getHeapStatistics, setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { RaftError } from '../errors.ts';
import { suggestDoubleHeap } from '../state-limit.ts';
import { canMeasureHeap, readHeapBytesMax } from './heap.ts';

/** V8 gives up a little above this share of its limit, because its pages are never quite full. */
const USED_SHARE_MAX = 0.9;
/** Lower, so that a nearly full heap is not collected at every check. */
const LIVE_SHARE_MAX = 0.87;

/** The heap is measured after this many bytes, or after 256 small items. */
const CHECK_INTERVAL_BYTES = 256 * 1024;
const MAP_ENTRY_BYTES = 28;

let uncheckedBytes = 0;

/** Call this for each item that is kept. `bytes` must not exceed what the item needs. Throws `too-large`. */
export function reserveHeap(subject: string, bytes = 0): void {
  uncheckedBytes += Math.max(bytes, 1024);
  if (uncheckedBytes < CHECK_INTERVAL_BYTES) return;
  uncheckedBytes = 0;
  const measure = () => getHeapStatistics().used_heap_size + bytes;
  if (!canMeasureHeap() || measure() < USED_SHARE_MAX * readHeapBytesMax()) return;
  // Garbage must not count, or an input that fits would be refused.
  setFlagsFromString('--expose-gc');
  runInNewContext('gc()');
  if (measure() >= LIVE_SHARE_MAX * readHeapBytesMax()) throw createHeapError(`${subject} needs`, measure());
}

/** Like `reserveHeap`, for an item of the store that joins a map. */
export function reserveItem<Item extends { readonly value: { readonly length: number } }>(
  item: Item,
  mapSize = 0,
): Item {
  reserveHeap('The state', item.value.length + measureMapGrowth(mapSize));
  return item;
}

/** Returns what a `Map` allocates at once if `added` entries take it past a power of two: a table of twice the size. */
export function measureMapGrowth(size: number, added = 1): number {
  const capacity = 2 ** Math.ceil(Math.log2(size));
  return size + added > capacity ? 2 * capacity * MAP_ENTRY_BYTES : 0;
}

export function createHeapError(subjectAndVerb: string, neededBytes = 0): RaftError {
  const bytesMax = readHeapBytesMax();
  const message = `${subjectAndVerb} more than the ${bytesMax / 2 ** 20} MB of memory that Node.js allows.`;
  const option = suggestDoubleHeap(Math.max(neededBytes, bytesMax));
  return new RaftError('too-large', message, { suggestions: [`Allow more: export NODE_OPTIONS=${option}`] });
}
