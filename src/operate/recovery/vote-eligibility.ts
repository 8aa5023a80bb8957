// Restates the election rules offline, to predict which survivors could vote and elect a leader. A survivor is a
// node's data directory that is left after a loss of quorum.

import { Donor } from '../../inspect/tools/repair/donor.ts';
import { planRepair } from '../../inspect/tools/repair/plan.ts';
import { surveyLog } from '../../inspect/tools/repair/survey.ts';
import type { NodeId } from '../../raft/model/brands.ts';
import {
  type Configuration,
  getVoterGroups,
  hasMajorities,
  isSoleVoter,
  listAllMembers,
  type Member,
  type VoterGroups,
} from '../../raft/model/configuration.ts';
import type { Survivor } from './read-survivor.ts';

/** Whether a node would vote if it were started. */
export function canVote(survivor: Survivor, allSurvivors: readonly Survivor[]): boolean {
  return survivor.damage === undefined && !survivor.isBehindSnapshot && hasNoDataLoss(survivor, allSurvivors);
}

/** Whether the candidate could get the votes of a quorum of the configuration in its own log (§6). */
export function canWinElection(candidate: Survivor, votingSurvivors: readonly Survivor[]): boolean {
  const supporters = votingSurvivors.filter(
    (voter) =>
      !hasNewerLog(voter, candidate) &&
      coversTruncatedEntries(candidate, voter) &&
      // An empty log may mean a new disk. Such a node votes only after a quorum of its own configuration has
      // confirmed that it lost no data (see `mustAbstain` in the core).
      (voter.lastIndex > 0n || isQuorumAmong(votingSurvivors, getSurvivorVoterGroups(voter))),
  );
  return mayCampaign(candidate, votingSurvivors) && isQuorumAmong(supporters, getSurvivorVoterGroups(candidate));
}

/** Whether `survivors` include a majority of each voter group. There are two groups during joint consensus. */
function isQuorumAmong(survivors: readonly Survivor[], voterGroups: VoterGroups): boolean {
  const isPresent = (id: NodeId) => survivors.some(({ identity }) => identity.id === id);
  return hasMajorities(voterGroups, isPresent);
}

/** Whether the log of `donorSurvivor` can replace all damaged entries of `survivor`, so that it could vote again. */
export async function canVoteAfterRepair(
  survivor: Survivor,
  donorSurvivor: Survivor,
  allSurvivors: readonly Survivor[],
): Promise<boolean> {
  if (survivor.damage === undefined || donorSurvivor.damage !== undefined || !hasNoDataLoss(survivor, allSurvivors))
    return false;
  if (survivor.location === undefined || donorSurvivor.location === undefined) return false;
  const survey = await surveyLog(survivor.location);
  await using donor = await Donor.open({
    name: donorSurvivor.name,
    location: donorSurvivor.location,
    writerStatus: 'none',
  });
  const { verdict, abstainThrough } = await planRepair(survey, donor);
  // `abstainThrough` is set if the repair would still lose entries.
  return verdict === 'repairable' && abstainThrough === undefined;
}

/** Whether an outdated node is the only voter in its own configuration, and so may have committed entries alone. */
export function mayHaveRunAlone(survivor: Survivor, allSurvivors: readonly Survivor[]): boolean {
  return isOutdated(survivor, allSurvivors) && isSoleVoter(getSurvivorVoterGroups(survivor), survivor.identity.id);
}

/**
 * Whether a node is known to run on an older copy of its data, or on a new disk: peers expect another incarnation
 * (data directory id), or have seen a higher start count, term or commit index.
 */
export function isOutdated(
  { identity, state, lastIndex, isMarkedOutdated, lacksIdentity }: Survivor,
  allSurvivors: readonly Survivor[],
): boolean {
  if (isMarkedOutdated) return true;
  // Nothing shows that such a log has strayed, so what it has committed must count.
  if (lacksIdentity === true) return false;
  const peerRecords = allSurvivors.flatMap((other) => other.peers.get(identity.id) ?? []);
  const expectedIncarnation =
    findMemberInNewestLog(allSurvivors, identity.id)?.incarnation ?? peerRecords[0]?.incarnation;
  if (expectedIncarnation !== undefined && expectedIncarnation !== identity.incarnation) return true;
  if (state === undefined) return false;
  return peerRecords.some(
    ({ incarnation, startCount, term, commitIndex }) =>
      incarnation === identity.incarnation &&
      (startCount > state.startCount ||
        term > state.currentTerm ||
        commitIndex > Math.max(Number(lastIndex), state.abstainThrough)),
  );
}

/** Whether every entry that the node may have acknowledged is in its log, or in that of a node that may campaign. */
function hasNoDataLoss(survivor: Survivor, allSurvivors: readonly Survivor[]): boolean {
  const isCandidateCoveringTruncation = (other: Survivor) =>
    mayCampaign(other, allSurvivors) && coversTruncatedEntries(other, survivor) && canVote(other, allSurvivors);
  // `state` is the hard state, and is undefined if it is unreadable.
  if (survivor.state === undefined || survivor.lacksIdentity === true || isOutdated(survivor, allSurvivors))
    return false;
  if (!isAbstaining(survivor)) return true;
  // A sole voter refuses to start after a truncation: see `restoreCore`.
  return (
    !isSoleVoter(getSurvivorVoterGroups(survivor), survivor.identity.id) &&
    allSurvivors.some(isCandidateCoveringTruncation)
  );
}

/**
 * Whether the node truncated entries that it may have acknowledged, up to the index `abstainThrough`. Only a leader
 * clears that field, so the result stays true even if the log contains those indexes again.
 */
function isAbstaining({ state }: Survivor): boolean {
  return (state?.abstainThrough ?? 0) > 0;
}

/** Returns the voters of the survivor's latest configuration, or else the initial members. */
function getSurvivorVoterGroups({ configuration, identity }: Survivor): VoterGroups {
  return configuration === undefined ? [identity.peers.map(({ id }) => id)] : getVoterGroups(configuration);
}

/**
 * Whether a node may start an election, as in the core's `mayCampaign`. A voter may campaign until it knows that its
 * removal is committed. A learner may campaign only if it blocks a candidate (see `mayBeBlockingElection`).
 */
function mayCampaign(survivor: Survivor, allSurvivors: readonly Survivor[]): boolean {
  const { identity, configurations, committedThrough } = survivor;
  const committedPosition = configurations.findLastIndex(({ index }) => index <= committedThrough);
  const listEligibleIds = (configuration: Configuration) =>
    mayBeBlockingElection(survivor, allSurvivors)
      ? listAllMembers(configuration).map(({ id }) => id)
      : getVoterGroups(configuration).flat();
  const eligibleIds = configurations
    .slice(Math.max(committedPosition, 0))
    .flatMap(({ configuration }) => listEligibleIds(configuration));
  const initialIds = committedPosition === -1 ? identity.peers.map(({ id }) => id) : [];
  return [...initialIds, ...eligibleIds].includes(identity.id) && !isAbstaining(survivor);
}

/** Whether another usable node counts `survivor` as a voter, but cannot get its vote: `survivor` has a newer log. */
function mayBeBlockingElection(survivor: Survivor, allSurvivors: readonly Survivor[]): boolean {
  return allSurvivors.some(
    (other) =>
      other.damage === undefined &&
      !isOutdated(other, allSurvivors) &&
      hasNewerLog(survivor, other) &&
      getSurvivorVoterGroups(other).flat().includes(survivor.identity.id),
  );
}

/** Whether the candidate's log is recent enough to contain what the voter truncated. Mirrors the core. */
function coversTruncatedEntries(candidate: Survivor, { state }: Survivor): boolean {
  if (state === undefined || state.abstainThrough === 0) return true;
  return !hasNewerLog({ lastTerm: BigInt(state.currentTerm), lastIndex: BigInt(state.abstainThrough) }, candidate);
}

/** Whether the log of `survivor` is more up to date than that of `other` (§5.4.1). */
export function hasNewerLog(survivor: Pick<Survivor, 'lastTerm' | 'lastIndex'>, other: Survivor): boolean {
  return survivor.lastTerm === other.lastTerm
    ? survivor.lastIndex > other.lastIndex
    : survivor.lastTerm > other.lastTerm;
}

function findMemberInNewestLog(allSurvivors: readonly Survivor[], id: NodeId): Member | undefined {
  const newest = allSurvivors.reduce((a, b) => (hasNewerLog(b, a) ? b : a));
  return newest.configuration && listAllMembers(newest.configuration).find((member) => member.id === id);
}
