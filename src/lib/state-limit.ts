import { MACHINE_STATE_BYTES_MAX } from './limits.ts';

/** Besides the state machine's state, the heap also holds a snapshot in progress, requests and recent changes. */
const HEAP_TO_STATE_RATIO = 4;

const MIB = 2 ** 20;

/**
 * Returns the maximum size of the state machine's state. `heapBytes` includes the young generation, which holds no
 * lasting data, and can be most of a small heap: up to 96 MiB by default.
 */
export function computeStateBytesMax(heapBytes: number, oldGenerationBytes: number): number {
  return Math.floor(Math.min(MACHINE_STATE_BYTES_MAX, heapBytes / HEAP_TO_STATE_RATIO, oldGenerationBytes / 2));
}

/** Returns the Node.js option that doubles the state limit, up to `MACHINE_STATE_BYTES_MAX`; undefined at that cap. */
export function suggestLargerHeap(stateBytesMax: number): string | undefined {
  if (stateBytesMax >= MACHINE_STATE_BYTES_MAX) return undefined;
  const stateBytes = Math.min(MACHINE_STATE_BYTES_MAX, 2 * stateBytesMax);
  return `--max-old-space-size=${Math.ceil((HEAP_TO_STATE_RATIO * stateBytes) / MIB)}`;
}

/** Returns the Node.js option that doubles a heap of `heapBytes`. */
export function suggestDoubleHeap(heapBytes: number): string {
  return `--max-old-space-size=${Math.ceil((2 * heapBytes) / MIB)}`;
}

/** What a process needs besides its state. */
const PROCESS_BYTES = 64 * MIB;

/** Warns if a full state and its snapshot do not fit. The limit stays, because a lower one could make a store full. */
export function describeSmallContainer(stateBytesMax: number, containerBytes: number | undefined): string | undefined {
  if (containerBytes === undefined || 2 * stateBytesMax + PROCESS_BYTES <= containerBytes) return undefined;
  const [stateMib, containerMib] = [stateBytesMax, containerBytes].map((bytes) => Math.round(bytes / MIB));
  return `The state may grow to ${stateMib} MiB, which does not fit in this container's ${containerMib} MiB memory limit. That may be a soft limit. If it is a hard one, the node would be killed before the store is full: give it more memory or, if the state is small, a lower --max-old-space-size.`;
}
