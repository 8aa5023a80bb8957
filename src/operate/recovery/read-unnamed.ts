// Reads the local nodes that a recovery resets although the user has not named them. Whatever is wrong with one of
// them, `--force` must still recover from the chosen survivor, so nothing here throws.

import { toRaftError } from '../../lib/errors.ts';
import { INDEX_JUMP } from './bootstrap-cluster.ts';
import { readPredecessorIn, type Survivor } from './read-survivor.ts';
import { type LeftOutDirectory, type NamedDirectory, readSurvivors } from './read-survivors.ts';

export async function readUnnamed(
  directories: readonly NamedDirectory[],
  chosen: Survivor,
): ReturnType<typeof readSurvivors> {
  const survivors: Survivor[] = [];
  const leftOut: LeftOutDirectory[] = [];
  for (const each of directories) {
    try {
      const read = await readSurvivors([each]);
      const [survivor] = read.survivors;
      if (survivor === undefined) leftOut.push(...read.leftOut);
      else if (survivor.identity.clusterId === chosen.identity.clusterId) survivors.push(survivor);
      else {
        const reason = `${each.directory} has the data of another cluster`;
        leftOut.push({ ...each, reason, logEnd: await findComparableEnd(survivor, chosen) });
      }
    } catch (error) {
      leftOut.push({ ...each, reason: toRaftError(error).message.replace(/\.$/, ''), logEnd: 'unknown' });
    }
  }
  return { survivors, leftOut };
}

/** The logs of two clusters are comparable only up to where one was recovered from the other. */
async function findComparableEnd(other: Survivor, chosen: Survivor): Promise<LeftOutDirectory['logEnd']> {
  if (other.damage !== undefined) return 'unknown';
  const ours = await readPredecessorIn(chosen.directory);
  if (ours?.clusterId === other.identity.clusterId)
    return other.lastTerm <= ours.lastTerm && other.lastIndex <= ours.lastIndex ? other : 'unknown';
  const theirs = await readPredecessorIn(other.directory);
  if (theirs?.clusterId !== chosen.identity.clusterId) return 'unknown';
  // A recovery appends one configuration entry, with or without a jump of the index.
  return [1, INDEX_JUMP + 1].includes(Number(other.lastIndex) - theirs.lastIndex)
    ? { lastIndex: BigInt(theirs.lastIndex), lastTerm: BigInt(theirs.lastTerm) }
    : 'unknown';
}
