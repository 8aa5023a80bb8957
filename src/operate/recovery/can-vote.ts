import { Donor } from '../../inspect/repair/donor.ts';
import { planRepair } from '../../inspect/repair/plan.ts';
import { surveyLog } from '../../inspect/repair/survey.ts';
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

/**
 * Whether a node would vote if it was started: its log is whole, it knows its last vote, and has all that it may have
 * acknowledged, also by what `all` survivors remember of it. Entries that it has cut may be on another voter instead.
 */
export function canVote(survivor: Survivor, all: readonly Survivor[]): boolean {
  return survivor.damage === undefined && !survivor.isShort && hasAllThatItHad(survivor, all);
}

/** Whether a node would be elected by those that can vote. It goes by the configuration in its own log (§6). */
export function canWin(candidate: Survivor, voting: readonly Survivor[]): boolean {
  const votes = voting.filter(
    (voter) =>
      !isNewer(voter, candidate) &&
      coversCut(candidate, voter) &&
      // See `isProvenFor` in the core.
      (voter.lastIndex > 0n || areQuorum(voting, votersOf(voter))),
  );
  return mayCampaign(candidate, voting) && areQuorum(votes, votersOf(candidate));
}

function areQuorum(survivors: readonly Survivor[], voters: VoterGroups): boolean {
  const isThere = (id: NodeId) => survivors.some(({ identity }) => identity.id === id);
  return hasMajorities(voters, isThere);
}

/** Whether another log has all that is damaged in this one, and with it the node could vote. */
export async function canBeCompleted(
  survivor: Survivor,
  from: Survivor,
  all: readonly Survivor[],
): Promise<boolean> {
  if (survivor.damage === undefined || from.damage !== undefined || !hasAllThatItHad(survivor, all))
    return false;
  if (survivor.location === undefined || from.location === undefined) return false;
  const survey = await surveyLog(survivor.location);
  await using donor = await Donor.open({ name: from.name, location: from.location, writer: 'none' });
  const { verdict, abstainThrough } = await planRepair(survey, donor);
  return verdict === 'repairable' && abstainThrough === undefined;
}

/** Whether a node has lost data, and then had nobody to ask. Its log may have another history than the cluster. */
export function mayHaveRunAlone(survivor: Survivor, all: readonly Survivor[]): boolean {
  return isOutdated(survivor, all) && isSoleVoter(votersOf(survivor), survivor.identity.id);
}

/** Whether a node is known to have an older copy of its data, or a new disk. */
export function isOutdated(
  { identity, state, lastIndex, isMarkedOutdated }: Survivor,
  all: readonly Survivor[],
): boolean {
  if (isMarkedOutdated) return true;
  const records = all.flatMap((other) => other.peers.get(identity.id) ?? []);
  const expected = memberIn(all, identity.id)?.incarnation ?? records[0]?.incarnation;
  if (expected !== undefined && expected !== identity.incarnation) return true;
  if (state === undefined) return false;
  return records.some(
    ({ incarnation, startCount, term, commitIndex }) =>
      incarnation === identity.incarnation &&
      (startCount > state.startCount ||
        term > state.currentTerm ||
        commitIndex > Math.max(Number(lastIndex), state.abstainThrough)),
  );
}

function hasAllThatItHad(survivor: Survivor, all: readonly Survivor[]): boolean {
  const hasCutEntries = (other: Survivor) =>
    mayCampaign(other, all) && coversCut(other, survivor) && canVote(other, all);
  if (survivor.state === undefined || isOutdated(survivor, all)) return false;
  if (!hasCut(survivor)) return true;
  // A sole voter does not start then: see `restoreCore`.
  return !isSoleVoter(votersOf(survivor), survivor.identity.id) && all.some(hasCutEntries);
}

/** Also if it has the entries again: only a leader ends that. */
function hasCut({ state }: Survivor): boolean {
  return (state?.abstainThrough ?? 0) > 0;
}

function votersOf({ configuration, identity }: Survivor): VoterGroups {
  return configuration === undefined ? [identity.peers.map(({ id }) => id)] : getVoterGroups(configuration);
}

/** A voter may until it knows that its removal is committed, a learner if it blocks a candidate: see `mayCampaign` in the core. */
function mayCampaign(survivor: Survivor, all: readonly Survivor[]): boolean {
  const { identity, configurations, committedThrough } = survivor;
  const committed = configurations.findLastIndex(({ index }) => index <= committedThrough);
  const eligibleIn = (configuration: Configuration) =>
    blocksCandidate(survivor, all)
      ? listAllMembers(configuration).map(({ id }) => id)
      : getVoterGroups(configuration).flat();
  const possible = configurations
    .slice(Math.max(committed, 0))
    .flatMap(({ configuration }) => eligibleIn(configuration));
  const initial = committed === -1 ? identity.peers.map(({ id }) => id) : [];
  return [...initial, ...possible].includes(identity.id) && !hasCut(survivor);
}

/** Whether a node with an older log would start, and ask this one for its vote. */
function blocksCandidate(survivor: Survivor, all: readonly Survivor[]): boolean {
  return all.some(
    (other) =>
      other.damage === undefined &&
      !isOutdated(other, all) &&
      isNewer(survivor, other) &&
      votersOf(other).flat().includes(survivor.identity.id),
  );
}

/** See `coversCutEntries` in the core. */
function coversCut(candidate: Survivor, { state }: Survivor): boolean {
  if (state === undefined || state.abstainThrough === 0) return true;
  return !isNewer(
    { lastTerm: BigInt(state.currentTerm), lastIndex: BigInt(state.abstainThrough) },
    candidate,
  );
}

/** §5.4.1 */
function isNewer(one: Pick<Survivor, 'lastTerm' | 'lastIndex'>, other: Survivor): boolean {
  return one.lastTerm === other.lastTerm ? one.lastIndex > other.lastIndex : one.lastTerm > other.lastTerm;
}

/** The member with this id in the configuration of the newest log. */
function memberIn(all: readonly Survivor[], id: NodeId): Member | undefined {
  const newest = all.reduce((a, b) => (isNewer(b, a) ? b : a));
  return newest.configuration && listAllMembers(newest.configuration).find((member) => member.id === id);
}
