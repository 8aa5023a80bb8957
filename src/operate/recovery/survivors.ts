import { type DiffSummary, diffLogs } from '../../inspect/report/diff.ts';
import { compareBigInts, maxBigInt, minBigInt } from '../../lib/bigint.ts';
import { RaftError } from '../../lib/errors.ts';
import { canBeCompleted, canVote, canWin, isOutdated, mayHaveRunAlone } from './can-vote.ts';
import { readSurvivor, type Survivor } from './read-survivor.ts';

export interface RecoveryPlan {
  /** The best one first. */
  readonly survivors: readonly [Survivor, ...Survivor[]];
  /**
   * Nothing that was acknowledged is missing up to this index. Later entries of the best survivor may have been
   * acknowledged or not, and others may be lost.
   */
  readonly safeThrough: bigint;
  /** Up to this index, a survivor knows that entries were committed. More than `safeThrough` if the best one may lack some. */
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
  /** Those that have lost data and may have gone on with another history. They come last, and prove nothing. */
  readonly strayed: readonly Survivor[];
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
  const [first] = read;
  if (first === undefined)
    throw new RaftError('no-such-file', 'No node has any data left.', {
      suggestions: ['raft snapshot restore --help   # starts a new cluster from a backup'],
    });
  const stranger = read.find(({ identity }) => identity.clusterId !== first.identity.clusterId);
  if (stranger !== undefined)
    throw new RaftError('configuration', `${stranger.name} and ${first.name} belong to different clusters.`);
  const differences = await compare(ranked(read));
  const doubtful = read.filter((each) =>
    (differences.conflicts > 0 ? isOutdated : mayHaveRunAlone)(each, read),
  );
  const strayed = doubtful.length < read.length ? doubtful : [];
  const trusted = read.filter((each) => !strayed.includes(each));
  const knower = knowerAmong(trusted);
  const [best = first, ...others] = ranked(trusted);
  // Old copies of former members can be a majority of their own.
  const canElect = (voting: readonly Survivor[]) =>
    voting.some((candidate) => !lacksCommitted(candidate, knower) && canWin(candidate, voting));
  const voting = read.filter((survivor) => canVote(survivor, read));
  const repairable: Survivor[] = [];
  if (!canElect(voting))
    for (const survivor of others) if (await canBeCompleted(survivor, best, read)) repairable.push(survivor);
  return {
    survivors: [best, ...others, ...strayed],
    safeThrough: provenThrough(best, trusted),
    committedThrough: knower.committedThrough,
    voting,
    isMajority: canElect(voting),
    repairable: canElect([...voting, ...repairable]) ? repairable : [],
    strayed,
    differences,
  };
}

/** Whether logs that count have different committed entries. Whichever one is kept, acknowledged writes are lost. */
export function isContradictory({ differences, strayed }: RecoveryPlan): boolean {
  return differences.conflicts > 0 && strayed.length === 0;
}

/** The one that knows of the most committed entries. */
function knowerAmong(survivors: readonly Survivor[]): Survivor {
  return survivors.reduce((a, b) => (b.committedThrough > a.committedThrough ? b : a));
}

/** The best survivor first. */
function ranked(survivors: readonly Survivor[]): readonly Survivor[] {
  const knower = knowerAmong(survivors);
  return survivors.toSorted(
    (a, b) =>
      Number(a.damage !== undefined) - Number(b.damage !== undefined) ||
      Number(lacksCommitted(a, knower)) - Number(lacksCommitted(b, knower)) ||
      compareBigInts(b.lastTerm, a.lastTerm) ||
      compareBigInts(b.lastIndex, a.lastIndex),
  );
}

/** Whether a survivor certainly lacks an entry that `knower` knows to be committed. */
function lacksCommitted(survivor: Survivor, knower: Survivor): boolean {
  const index = minBigInt(knower.committedThrough, knower.lastIndex);
  const [own, known] = [termAt(survivor, index), termAt(knower, index)];
  const differs = own !== undefined && known !== undefined && own.term !== known.term;
  return survivor.lastIndex < knower.committedThrough || differs;
}

/** Up to where a survivor certainly has the committed entries. */
function provenThrough(survivor: Survivor, all: readonly Survivor[]): bigint {
  return all.map((knower) => agreeThrough(survivor, knower)).reduce(maxBigInt);
}

/**
 * The same by what one node knows. Two logs with an entry of the same index and term are equal up to there (§5.3, Log
 * Matching).
 */
function agreeThrough(survivor: Survivor, knower: Survivor): bigint {
  const possible = minBigInt(survivor.lastIndex, knower.committedThrough);
  // A leader has all that was committed until its term (§5.4.3), so this needs no log of `knower`.
  if (
    knower.state !== undefined &&
    survivor.lastTerm >= knower.state.currentTerm &&
    survivor.lastTerm >= knower.lastTerm
  )
    return possible;
  for (let index = minBigInt(possible, knower.lastIndex); ; ) {
    const own = termAt(survivor, index);
    const known = termAt(knower, index);
    if (own === undefined || known === undefined) return 0n;
    if (own.term === known.term) return index;
    index = maxBigInt(own.from, known.from) - 1n;
  }
}

function termAt({ terms }: Survivor, index: bigint): Survivor['terms'][number] | undefined {
  return terms.findLast(({ from }) => from <= index);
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
