import { RaftError } from '../lib/errors.ts';
import { canBeCompleted, canElect, canVote } from './can-vote.ts';
import { type DiffSummary, diffLogs } from './diff.ts';
import { readSurvivor, type Survivor } from './read-survivor.ts';

export interface RecoveryPlan {
  /** The best one first. */
  readonly survivors: readonly [Survivor, ...Survivor[]];
  /**
   * Nothing that was acknowledged is missing up to this index. Later entries of the best survivor may have been
   * acknowledged or not, and others may be lost.
   */
  readonly safeThrough: bigint;
  /** Up to this index, a survivor knows that entries were committed. More than `safeThrough` if the best one lacks some. */
  readonly committedThrough: bigint;
  /** Those that would vote if they were started. */
  readonly voting: readonly Survivor[];
  /** Whether these can elect a leader. Then no recovery is needed. */
  readonly isMajority: boolean;
  /**
   * Those that are damaged, and can vote once the log of the best survivor has completed theirs. With them, there is a
   * majority again. None if there is one without them, or not even with them.
   */
  readonly repairable: readonly Survivor[];
  /** How the logs of the survivors differ. */
  readonly differences: DiffSummary;
}

/**
 * Compares data directories, and finds the best one: an intact log that has all entries which are known to be committed, and
 * then, as in a vote (§5.4.1), the one with the latest last term and the highest last index. Errors: `no-such-file`, `damaged`,
 * `configuration` if they belong to different clusters.
 */
export async function planRecovery(
  directories: readonly { readonly name: string; readonly directory: string }[],
): Promise<RecoveryPlan> {
  const read: Survivor[] = [];
  for (const { name, directory } of directories) read.push(await readSurvivor(name, directory));
  const knower = read.toSorted((a, b) => compareNumbers(b.committedThrough, a.committedThrough))[0];
  const [best, ...others] = read.toSorted((a, b) =>
    knower === undefined ? 0 : inOrderOfWorth(a, b, knower),
  );
  if (best === undefined)
    throw new RaftError('no-such-file', 'No node has any data left.', {
      suggestions: ['raft snapshot restore --help   # starts a new cluster from a backup'],
    });
  const stranger = others.find(({ identity }) => identity.clusterId !== best.identity.clusterId);
  if (stranger !== undefined)
    throw new RaftError('configuration', `${stranger.name} and ${best.name} belong to different clusters.`);
  const voting = read.filter((survivor) => canVote(survivor, read));
  const repairable: Survivor[] = [];
  if (!canElect(voting))
    for (const survivor of others) if (await canBeCompleted(survivor, best, read)) repairable.push(survivor);
  return {
    survivors: [best, ...others],
    safeThrough: agreeThrough(best, knower ?? best),
    committedThrough: (knower ?? best).committedThrough,
    voting,
    isMajority: canElect(voting),
    repairable: canElect([...voting, ...repairable]) ? repairable : [],
    differences: await compare([best, ...others]),
  };
}

/** The best survivor first. `knower` knows of the most committed entries. */
function inOrderOfWorth(a: Survivor, b: Survivor, knower: Survivor): number {
  const lacks = (survivor: Survivor) => agreeThrough(survivor, knower) < knower.committedThrough;
  return (
    Number(a.damage !== undefined) - Number(b.damage !== undefined) ||
    Number(lacks(a)) - Number(lacks(b)) ||
    compareNumbers(b.lastTerm, a.lastTerm) ||
    compareNumbers(b.lastIndex, a.lastIndex)
  );
}

/**
 * Up to where a survivor has the entries that `knower` knows to be committed. Two logs with an entry of the same index and
 * term are equal up to there (§5.3, Log Matching).
 */
function agreeThrough(survivor: Survivor, knower: Survivor): bigint {
  let index = survivor.lastIndex < knower.committedThrough ? survivor.lastIndex : knower.committedThrough;
  for (;;) {
    const own = termAt(survivor, index);
    const known = termAt(knower, index);
    // What a snapshot has is committed.
    if (own === undefined || known === undefined || own.term === known.term) return index;
    index = (own.from > known.from ? own.from : known.from) - 1n;
  }
}

function termAt({ terms }: Survivor, index: bigint): Survivor['terms'][number] | undefined {
  return terms.findLast(({ from }) => from <= index);
}

function compareNumbers(a: bigint, b: bigint): number {
  return a === b ? 0 : a < b ? -1 : 1;
}

async function compare(survivors: readonly Survivor[]): Promise<DiffSummary> {
  const logs = diffLogs(
    survivors.flatMap(({ name, location }) =>
      location === undefined ? [] : { name, location, writer: 'none' },
    ),
  );
  for (;;) {
    const { done, value } = await logs.next();
    if (done === true) return value;
  }
}
