import { requirePresent } from '../../../lib/assert.ts';
import { RaftError } from '../../../lib/errors.ts';
import type { LogLocation } from '../../log/locate.ts';
import type { BisectResult } from './bisect.ts';

/** Searches the parts of a history that has gaps, oldest first. Throws `unsupported` if the entry is in a gap. */
export async function bisectRanges(
  [first, ...later]: readonly LogLocation[],
  bisect: (range: LogLocation) => Promise<BisectResult>,
): Promise<BisectResult> {
  let result = await bisect(requirePresent(first, 'a range'));
  for (const range of later) {
    if (result.type === 'found') break;
    const next = await bisect(range);
    const { snapshotIndex: gapEnd = 0n } = range;
    // Without a match so far, the condition is true before the gap only if it always was.
    if (next.heldBefore && !result.wasAlwaysTrue)
      throw new RaftError(
        'unsupported',
        `The condition became true in the gap that ends at index ${gapEnd}, so the entry is unknown.`,
      );
    const gaps = [...result.gaps, `The condition could not be tested in the gap that ends at index ${gapEnd}.`];
    if (next.type === 'found') return { ...next, gaps };
    result = { ...next, gaps, heldBefore: result.heldBefore, lastIndex: next.lastIndex || gapEnd };
  }
  return result;
}
