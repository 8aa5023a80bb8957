import type { NodeId } from '../raft/model/brands.ts';
import { type Member, membersOf } from '../raft/model/configuration.ts';
import type { Survivor } from './read-survivor.ts';
import { Donor } from './repair/donor.ts';
import { planRepair } from './repair/plan.ts';
import { surveyLog } from './repair/survey.ts';

/**
 * Whether a node would vote if it was started: its log is whole, it knows its last vote, and has all that it may have
 * acknowledged, also by what `all` survivors remember of it. Entries that it has cut may be on another voter instead.
 */
export function canVote(survivor: Survivor, all: readonly Survivor[]): boolean {
  return survivor.damage === undefined && hasAllThatItHad(survivor, all);
}

/** Whether another log has all that is damaged in this one, and with it the node could vote. */
export async function canBeCompleted(
  survivor: Survivor,
  from: Survivor,
  all: readonly Survivor[],
): Promise<boolean> {
  if (survivor.damage === undefined || from.damage !== undefined || !hasAllThatItHad(survivor, all))
    return false;
  const survey = await surveyLog(survivor.location);
  await using donor = await Donor.open({ name: from.name, location: from.location, writer: 'none' });
  const { verdict, abstainThrough } = await planRepair(survey, donor);
  return verdict === 'repairable' && abstainThrough === undefined;
}

function hasAllThatItHad(survivor: Survivor, all: readonly Survivor[]): boolean {
  const { identity, state, lastIndex, peers } = survivor;
  if (state === undefined || (hasCut(survivor) && !all.some((other) => coversCut(other, state, all))))
    return false;
  // A node that was told that it is outdated has an entry for itself.
  if (peers.has(identity.id)) return false;
  const records = all.flatMap((other) => other.peers.get(identity.id) ?? []);
  const expected = memberIn(all, identity.id)?.incarnation ?? records[0]?.incarnation;
  if (expected !== undefined && expected !== identity.incarnation) return false;
  return records.every(
    ({ incarnation, startCount, term, commitIndex }) =>
      incarnation !== identity.incarnation ||
      (startCount <= state.startCount && term <= state.currentTerm && commitIndex <= lastIndex),
  );
}

function hasCut({ state, lastIndex }: Survivor): boolean {
  return (state?.abstainThrough ?? 0) > lastIndex;
}

/** Whether this one can be a candidate for whom a node votes that has cut entries: see `coversCutEntries` in the core. */
function coversCut(
  candidate: Survivor,
  { currentTerm, abstainThrough }: NonNullable<Survivor['state']>,
  all: readonly Survivor[],
): boolean {
  const { identity, configuration, lastTerm, lastIndex } = candidate;
  const isVoter = (configuration?.voters ?? identity.peers).some(({ id }) => id === identity.id);
  const isAsFar = lastTerm > currentTerm || (lastTerm === BigInt(currentTerm) && lastIndex >= abstainThrough);
  return isVoter && isAsFar && !hasCut(candidate) && canVote(candidate, all);
}

/** The member with this id in the configuration of the newest log. */
function memberIn(all: readonly Survivor[], id: NodeId): Member | undefined {
  const newest = all.reduce((a, b) =>
    b.lastTerm > a.lastTerm || (b.lastTerm === a.lastTerm && b.lastIndex > a.lastIndex) ? b : a,
  );
  return newest.configuration && membersOf(newest.configuration).find((member) => member.id === id);
}
