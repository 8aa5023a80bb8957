// Memory for the Buffers that a state may keep for good. A slice of Node's shared pool would keep all of that alive:
// 64 KiB since Node 26.3, mostly garbage. An ArrayBuffer for each value would double the memory of small ones.

import { Buffer } from 'node:buffer';
import { markAsUntransferable } from 'node:worker_threads';

const SLAB_BYTES = 8 * 1024;

/** As in Node's pool, so that any typed array can view a value. */
const ALIGNMENT = 8;

let slab = new ArrayBuffer(0);
let usedBytes = 0;

/** Decodes base64. A small value shares its memory only with other values from this function. */
export function decodeKeptBuffer(base64: string): Buffer {
  const buffer = allocate(Buffer.byteLength(base64, 'base64'));
  return buffer.subarray(0, buffer.write(base64, 'base64'));
}

function allocate(size: number): Buffer {
  if (size >= SLAB_BYTES / 2) return Buffer.alloc(size);
  if (usedBytes + size > slab.byteLength) {
    slab = new ArrayBuffer(SLAB_BYTES);
    usedBytes = 0;
    // Transferring one value to a worker would empty its neighbours.
    markAsUntransferable(slab);
  }
  const buffer = Buffer.from(slab, usedBytes, size);
  usedBytes += Math.ceil(size / ALIGNMENT) * ALIGNMENT;
  return buffer;
}
