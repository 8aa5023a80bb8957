// Plans the recovery of a cluster that has lost its quorum. It compares the survivors, which are the remaining data
// directories, and picks the one to recover from.

import { type DiffSummary, diffLogs } from '../../inspect/tools/report/diff.ts';
import { requirePresent } from '../../lib/assert.ts';
import { RaftError } from '../../lib/errors.ts';
import { compareBigInts, maxBigInt, minBigInt } from '../../lib/math.ts';
import { suggest } from '../../lib/text/suggestion.ts';
import { canMachinesMix, describeMachine, isDefinedName, WrongMachineError } from '../../raft/model/machine-name.ts';
import { listKnownMembers, readPredecessorIn, type Survivor } from './read-survivor.ts';
import { type LeftOutDirectory, type NamedDirectory, readSurvivors } from './read-survivors.ts';
import { readUnnamed } from './read-unnamed.ts';
import { canVote, canVoteAfterRepair, canWinElection, isOutdated, mayHaveRunAlone } from './vote-eligibility.ts';

export interface RecoveryPlan {
  /** All survivors, the best of the named ones first. */
  readonly survivors: readonly [Survivor, ...Survivor[]];
  /** The survivors that were read only because a recovery would reset them. */
  readonly unnamed: readonly Survivor[];
  /** The plan for the named directories alone, if others were added. */
  readonly named?: RecoveryPlan;
  /**
   * The index up to which the best survivor certainly has every committed entry. Its later entries may never have
   * been committed, and committed ones may be missing.
   */
  readonly safeThrough: bigint;
  /** The highest commit index of a trusted survivor. Exceeds `safeThrough` if the best one may lack entries. */
  readonly committedThrough: bigint;
  /** The survivors that would vote if they were started. */
  readonly voting: readonly Survivor[];
  /** Whether the `voting` survivors can elect a leader, even without the unnamed ones. */
  readonly isMajority: boolean;
  readonly isMajorityWithUnnamed?: boolean;
  /** Whether a member that lacks committed entries could be elected, so that a start may overwrite them. */
  readonly isRolledBack: boolean;
  /** Damaged survivors whose repair from the best log restores a majority. Empty if repair is unneeded or futile. */
  readonly repairable: readonly Survivor[];
  /** Outdated survivors whose logs may have diverged. They rank last, and their commit indexes are not trusted. */
  readonly strayed: readonly Survivor[];
  /** Damaged survivors with more entries than the best one, whose log can repair them. Empty if `repairable` is not. */
  readonly improvable: readonly Survivor[];
  /** The directories that are not among the survivors. `mayBeNewer`: it may have entries that the best one lacks. */
  readonly leftOut: readonly (LeftOutDirectory & { readonly mayBeNewer: boolean })[];
  readonly differences: DiffSummary;
  /** Whether trusted logs have conflicting committed entries, so that any choice loses acknowledged writes. */
  readonly hasCommittedConflict: boolean;
}

/**
 * Compares data directories and finds the best one. It prefers, in this order: an intact log, one with all entries
 * known to be committed, and, as in an election (§5.4.1), the highest last term and last index.
 *
 * Throws `no-such-file`, `damaged`, or `configuration` if the directories belong to different clusters, or
 * are not of the machine `machineName`.
 */
export async function planRecovery(
  directories: readonly NamedDirectory[],
  machineName?: string,
  { hasUnnamed = false } = {},
): Promise<RecoveryPlan> {
  const { survivors, leftOut } = await readSurvivors(directories);
  const [first] = survivors;
  if (first === undefined)
    throw new RaftError(
      'no-such-file',
      [
        `No ${hasUnnamed ? 'named ' : ''}node has any usable data left.`,
        ...leftOut.map(({ name, reason }) => `${name}: ${reason}.`),
      ].join('\n'),
      {
        suggestions: [
          'If a disk is not mounted, or a directory was moved, put it back. Otherwise:',
          hasUnnamed
            ? suggest('recover plan', [], 'examines all nodes')
            : suggest('snapshot restore', [{ help: true }], 'starts a new cluster from a backup'),
        ],
      },
    );
  requireOneMachine(survivors, machineName);
  const fromOtherCluster = survivors.find(({ identity }) => identity.clusterId !== first.identity.clusterId);
  if (fromOtherCluster !== undefined) throw await createMixedError(survivors, [first, fromOtherCluster]);
  return await compareSurvivors(survivors, leftOut);
}

/** Adds the other directories that a recovery resets. They show what it would lose, but never replace its survivor. */
export async function addUnnamed(plan: RecoveryPlan, directories: readonly NamedDirectory[]): Promise<RecoveryPlan> {
  if (directories.length === 0) return plan;
  const [chosen] = plan.survivors;
  const { survivors: unnamed, leftOut } = await readUnnamed(directories, chosen);
  const whole = await compareSurvivors([...plan.survivors, ...unnamed], [...plan.leftOut, ...leftOut], chosen);
  // Unnamed nodes can disprove that a start or a repair loses nothing, but are no reason to demand one.
  return {
    ...whole,
    unnamed,
    named: plan,
    isMajorityWithUnnamed: whole.isMajority,
    isMajority: plan.isMajority && whole.isMajority,
    repairable: whole.isMajority || whole.repairable.length > 0 ? plan.repairable : [],
    improvable: plan.improvable,
  };
}

async function compareSurvivors(
  survivors: readonly Survivor[],
  leftOut: readonly LeftOutDirectory[],
  chosen?: Survivor,
): Promise<RecoveryPlan> {
  const differences = await diffSurvivorLogs(rankSurvivors(survivors));
  // If the logs conflict, suspect every outdated survivor. Otherwise suspect only those that could commit alone.
  const possiblyDiverged = survivors.filter((each) =>
    (differences.conflicts > 0 ? isOutdated : mayHaveRunAlone)(each, survivors),
  );
  // If every survivor is suspect, none can be ruled out.
  const strayed = possiblyDiverged.length < survivors.length ? possiblyDiverged : [];
  const trusted = survivors.filter((each) => !strayed.includes(each));
  const mostCommitted = findMostCommitted(trusted);
  const ranked = rankSurvivors(trusted);
  const best = chosen ?? requirePresent(ranked[0], 'a trusted survivor');
  const others = ranked.filter((each) => each !== best);
  // Removed members with old logs could elect a leader among themselves, so require the committed entries too.
  const canElectLeader = (voting: readonly Survivor[]) =>
    voting.some((candidate) => !lacksCommittedEntries(candidate, mostCommitted) && canWinElection(candidate, voting));
  const voting = survivors.filter((survivor) => canVote(survivor, survivors));
  const repairable: Survivor[] = [];
  if (!canElectLeader(voting))
    for (const survivor of others) if (await canVoteAfterRepair(survivor, best, survivors)) repairable.push(survivor);
  const isRepairEnough = canElectLeader([...voting, ...repairable]);
  const members = [...voting, ...repairable].filter(({ identity }) =>
    listKnownMembers(mostCommitted).some(({ id }) => id === identity.id),
  );
  return {
    survivors: [best, ...others, ...strayed.filter((each) => each !== best)],
    unnamed: [],
    safeThrough: computeSafeIndex(best, trusted),
    committedThrough: mostCommitted.committedThrough,
    voting,
    isMajority: canElectLeader(voting),
    isRolledBack: members.some((each) => lacksCommittedEntries(each, mostCommitted) && canWinElection(each, members)),
    repairable: isRepairEnough ? repairable : [],
    improvable: isRepairEnough ? [] : repairable.filter(({ lastIndex }) => lastIndex > best.lastIndex),
    leftOut: leftOut.map((each) => ({ ...each, mayBeNewer: mayBeNewer(each, best) })),
    strayed,
    differences,
    hasCommittedConflict: (strayed.length === 0 ? differences : await diffSurvivorLogs(ranked)).conflicts > 0,
  };
}

/** Suggests a plan only for a cluster that is known to have replaced the other. Any other may have been given up. */
async function createMixedError(
  survivors: readonly Survivor[],
  pair: readonly [Survivor, Survivor],
): Promise<RaftError> {
  const message = `${pair[1].name} and ${pair[0].name} belong to different clusters.`;
  const listNames = (clusterId: string | undefined) =>
    survivors.flatMap(({ name, identity }) => (identity.clusterId === clusterId ? name : []));
  for (const { name, directory, identity } of survivors) {
    const predecessor = await readPredecessorIn(directory);
    const givenUp = predecessor?.successorId === identity.clusterId ? listNames(predecessor.clusterId).join(', ') : '';
    if (givenUp === '') continue;
    return new RaftError('configuration', `${message} ${name} was recovered from the cluster of ${givenUp}.`, {
      suggestions: [
        `Do not start ${givenUp} on that data. To go on with the recovered cluster: ${suggest('recover plan', listNames(identity.clusterId))}`,
      ],
    });
  }
  return new RaftError('configuration', message, {
    suggestions: ['Find out which cluster has your data, and name only its directories.'],
  });
}

function mayBeNewer({ logEnd }: LeftOutDirectory, best: Survivor): boolean {
  if (typeof logEnd === 'string') return logEnd === 'unknown';
  return logEnd.lastTerm > best.lastTerm || logEnd.lastIndex > best.lastIndex;
}

/** Throws if the survivors' state machines differ. Their cluster ids may still match: those derive from the members. */
function requireOneMachine(survivors: readonly Survivor[], givenName: string | undefined): void {
  const known = survivors.flatMap(({ name, machine }) => (machine === undefined ? [] : { name, machine }));
  const expected =
    givenName === undefined
      ? known.find(({ machine }) => isDefinedName(machine))
      : { name: '--machine', machine: givenName };
  const other = expected && known.find(({ machine }) => !canMachinesMix(machine, expected.machine));
  if (expected === undefined || other === undefined) return;
  throw new WrongMachineError(
    `${other.name} has the data of ${describeMachine(other.machine)}, but ${expected.name} has the data of ${describeMachine(expected.machine)}.`,
  );
}

function findMostCommitted(survivors: readonly Survivor[]): Survivor {
  return survivors.reduce((a, b) => (b.committedThrough > a.committedThrough ? b : a));
}

/** Sorts survivors, the best one first. */
function rankSurvivors(survivors: readonly Survivor[]): readonly Survivor[] {
  const mostCommitted = findMostCommitted(survivors);
  const isMember = (survivor: Survivor) => listKnownMembers(survivor).some(({ id }) => id === survivor.identity.id);
  return survivors.toSorted(
    (a, b) =>
      Number(a.damage !== undefined) - Number(b.damage !== undefined) ||
      Number(lacksCommittedEntries(a, mostCommitted)) - Number(lacksCommittedEntries(b, mostCommitted)) ||
      compareBigInts(b.lastTerm, a.lastTerm) ||
      compareBigInts(b.lastIndex, a.lastIndex) ||
      Number(isMember(b)) - Number(isMember(a)),
  );
}

/** Whether a survivor certainly lacks an entry that `mostCommitted` knows to be committed. */
function lacksCommittedEntries(survivor: Survivor, mostCommitted: Survivor): boolean {
  const index = minBigInt(mostCommitted.committedThrough, mostCommitted.lastIndex);
  const [survivorRun, mostCommittedRun] = [findTermRun(survivor, index), findTermRun(mostCommitted, index)];
  const hasDifferentTerm =
    survivorRun !== undefined && mostCommittedRun !== undefined && survivorRun.term !== mostCommittedRun.term;
  return survivor.lastIndex < mostCommitted.committedThrough || hasDifferentTerm;
}

/** Returns the highest index up to which any of `witnesses` (the trusted survivors) vouches for the log. */
function computeSafeIndex(survivor: Survivor, witnesses: readonly Survivor[]): bigint {
  return witnesses.map((witness) => computeSafeIndexByWitness(survivor, witness)).reduce(maxBigInt);
}

/**
 * Returns the index up to which `witness` proves that a survivor has the committed entries. Two logs with an entry of
 * the same index and term match up to that entry (§5.3, Log Matching).
 */
function computeSafeIndexByWitness(survivor: Survivor, witness: Survivor): bigint {
  const upperBound = minBigInt(survivor.lastIndex, witness.committedThrough);
  // The survivor's last entry is from a leader at least as recent as any that the witness saw. That leader had all
  // entries that the witness knows to be committed (§5.4.3), so the logs need not be compared.
  if (
    witness.state !== undefined &&
    survivor.lastTerm >= witness.state.currentTerm &&
    survivor.lastTerm >= witness.lastTerm
  )
    return upperBound;
  for (let index = minBigInt(upperBound, witness.lastIndex); ;) {
    const survivorRun = findTermRun(survivor, index);
    const witnessRun = findTermRun(witness, index);
    if (survivorRun === undefined || witnessRun === undefined) return 0n;
    if (survivorRun.term === witnessRun.term) return index;
    index = maxBigInt(survivorRun.from, witnessRun.from) - 1n;
  }
}

/** Returns the term of entry `index`, and where that term starts. Undefined if a snapshot hides that term. */
export function findTermRun({ terms }: Survivor, index: bigint): Survivor['terms'][number] | undefined {
  return terms.findLast(({ from }) => from <= index);
}

async function diffSurvivorLogs(survivors: readonly Survivor[]): Promise<DiffSummary> {
  const diffSteps = diffLogs(
    survivors.flatMap(({ name, location }) =>
      // `writerStatus: 'none'`: no running process appends to these logs.
      location === undefined ? [] : { name, location, writerStatus: 'none' },
    ),
  );
  for (;;) {
    const { done, value } = await diffSteps.next();
    if (done === true) return value;
  }
}
