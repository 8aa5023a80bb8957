// Memory for the Buffers that a state may keep for good. A slice of Node's shared pool would keep all of that alive:
// 64 KiB since Node 26.3, mostly garbage. An ArrayBuffer for each value would double the memory of small ones.

import { Buffer } from 'node:buffer';

const SLAB_BYTES = 8 * 1024;

/** As in Node's pool, so that any typed array can view a value. */
const ALIGNMENT = 8;

interface Slab {
  readonly memory: ArrayBuffer;
  usedBytes: number;
}

/** The open slab for each power of two, so that a digest does not keep the larger values of its command alive. */
const slabsBySizeClass = new Map<number, Slab>();

/** Decodes base64. A small value shares its memory only with values of a similar size from this module. */
export function decodeKeptBuffer(base64: string): Buffer {
  const buffer = allocate(Buffer.byteLength(base64, 'base64'));
  return buffer.subarray(0, buffer.write(base64, 'base64'));
}

function allocate(size: number): Buffer {
  if (size >= SLAB_BYTES / 2) return Buffer.alloc(size);
  const slab = reserveSlab(size);
  const buffer = Buffer.from(slab.memory, slab.usedBytes, size);
  slab.usedBytes += Math.ceil(size / ALIGNMENT) * ALIGNMENT;
  return buffer;
}

function reserveSlab(size: number): Slab {
  const sizeClass = Math.clz32(size);
  const open = slabsBySizeClass.get(sizeClass);
  if (open !== undefined && open.usedBytes + size <= SLAB_BYTES) return open;
  const slab = { memory: new ArrayBuffer(SLAB_BYTES), usedBytes: 0 };
  // Transferring one value to a worker would empty its neighbours. Most commands never get here, and so need not load this.
  process.getBuiltinModule('node:worker_threads').markAsUntransferable(slab.memory);
  slabsBySizeClass.set(sizeClass, slab);
  return slab;
}
