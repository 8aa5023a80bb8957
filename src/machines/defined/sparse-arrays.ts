// Hashes, snapshots and copies of a state visit every hole of an array, so `users[912_345_678] = row` stalls a node.

/** This many holes in a state take about half a second, and 9 MB of each snapshot. */
export const HOLES_MAX = 1_000_000;
const SAMPLED_LENGTH_MIN = 10_000;
const SAMPLE_COUNT = 256;
/** Its multiples spread evenly, and follow no regular pattern of holes. */
const GOLDEN_RATIO = (1 + Math.sqrt(5)) / 2;

export type OnSparseArray = (path: string) => void;

/** Returns 0 unless the array is long and mostly holes. It takes samples, because counting would be the stall. */
export function estimateHoles(array: readonly unknown[]): number {
  if (array.length < SAMPLED_LENGTH_MIN) return 0;
  let misses = 0;
  for (let i = 0; i < SAMPLE_COUNT; i++) if (!(Math.floor(((i * GOLDEN_RATIO) % 1) * array.length) in array)) misses++;
  return misses > SAMPLE_COUNT / 2 ? (array.length * misses) / SAMPLE_COUNT : 0;
}

/** Warns only of the first array. */
export function createSparseWarning(warn = emitWarningNow): OnSparseArray {
  let hasWarned = false;
  return (path) => {
    if (hasWarned) return;
    hasWarned = true;
    warn(
      `${path} is a huge array that is mostly holes. Every hash and snapshot visits each hole, and writes wait meanwhile. Use a Map instead.`,
    );
  };
}

/** `process.emitWarning` waits for the next tick, which would come only after the stall. */
function emitWarningNow(message: string): void {
  process.emit('warning', Object.assign(new Error(message), { name: 'RaftWarning' }));
}
