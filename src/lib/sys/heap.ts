// Measures V8's old generation, which holds all lasting data. Node.js crashes when it is full.

import { getHeapSpaceStatistics, getHeapStatistics } from 'node:v8';
import { sum } from '../math.ts';

/** V8 reports only a limit that includes the young generation. That is a small part, unless an option sizes either. */
export function readHeapBytesMax(workerOldMib?: number): number {
  const options = `${process.env.NODE_OPTIONS} ${process.execArgv.join(' ')}`.replaceAll('_', '-');
  const readOption = (space: string) =>
    Number(new RegExp(`.*-max-${space}-space-size="?(\\d+)`).exec(options)?.[1] ?? 0);
  const totalMib = Math.round(getHeapStatistics().heap_size_limit / 2 ** 20);
  const oldMib = readOption('old') || workerOldMib || totalMib - 3 * readOption('semi');
  return Math.min(oldMib, totalMib) * 2 ** 20;
}

/** Includes garbage that has not been collected yet. */
export function readUsedHeapBytes(): number {
  const oldSpaces = getHeapSpaceStatistics().filter((space) => space.space_name !== 'new_space');
  return sum(oldSpaces.map((space) => space.space_used_size));
}
