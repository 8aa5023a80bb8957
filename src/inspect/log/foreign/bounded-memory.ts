// Lets a replay run on files that are larger than memory.

import { closeSync, openSync, readSync } from 'node:fs';
import { EMPTY_BYTES } from '../../../lib/bytes.ts';
import { RaftError } from '../../../lib/errors.ts';
import { isNotFoundError } from '../../../lib/fs-errors.ts';
import { canMeasureHeap, readHeapBytesMax, readUsedHeapBytes } from '../../../lib/sys/heap.ts';
import { createHeapError } from '../../../lib/sys/heap-guard.ts';
import { crc32 } from '../../../logfmt/crc.ts';
import type { LogEntry } from '../../model/foreign-entry.ts';
import type { RereadValue } from '../../model/foreign-replay.ts';
import type { ForeignFormat } from '../../model/log-format.ts';
import { createUnreadableLogError } from '../read-error.ts';

/** V8 gives up at about 80 % of the old space, and a command allocates more between two checks. */
const USED_HEAP_SHARE_MAX = 0.7;

/** Throws `too-large` shortly before Node.js would crash with "heap out of memory", if the heap grew by `growthFactor`. */
export function throwIfHeapIsFull(growthFactor = 1): void {
  if (canMeasureHeap() && growthFactor * readUsedHeapBytes() >= USED_HEAP_SHARE_MAX * readHeapBytesMax())
    throw createHeapError('The keys need');
}

/** Like `[...items]`. Errors: `too-large`. */
export function collectItems<Item>(items: Iterable<Item>): Item[] {
  return Array.from(items, (item, position) => {
    if (position % 1024 === 0) throwIfHeapIsFull();
    return item;
  });
}

export function createFileRereader(path: string): RereadValue {
  return (offset, length, crc) => requireUnchanged(path, readRange(path, offset, length), crc);
}

/** Offsets count from the start of the entry's command. The result does not keep the entry in memory. */
export function createEntryRereader(path: string, format: ForeignFormat, { offset, foreign }: LogEntry): RereadValue {
  const recordBytes = foreign?.recordBytes ?? 0;
  return (start, length, crc) => {
    const command = format.decodeEntry(readRange(path, offset, recordBytes), offset)?.command ?? EMPTY_BYTES;
    return requireUnchanged(path, new Uint8Array(command.subarray(start, start + length)), crc);
  };
}

function requireUnchanged(path: string, value: Uint8Array, crc: number): Uint8Array {
  if (crc32(value) === crc) return value;
  throw createChangedFileError(path);
}

export function createChangedFileError(name: string): RaftError {
  return new RaftError('damaged', `${name} changed while it was being read.`, {
    suggestions: ['If etcd is running, use a copy, or etcdctl snapshot save.'],
  });
}

/** The read is synchronous, because a replay and a condition use values without waiting. */
function readRange(path: string, position: number, length: number): Uint8Array {
  let descriptor: number | undefined;
  try {
    descriptor = openSync(path, 'r');
    const bytes = new Uint8Array(length);
    return bytes.subarray(0, readSync(descriptor, bytes, 0, length, position));
  } catch (error) {
    if (isNotFoundError(error)) return EMPTY_BYTES;
    throw createUnreadableLogError(path, error);
  } finally {
    if (descriptor !== undefined) closeSync(descriptor);
  }
}
