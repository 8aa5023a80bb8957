// Plans the recovery of one of raft's own clusters.

import { compareBigInts } from '../../lib/math.ts';
import { suggest } from '../../lib/text/suggestion.ts';
import { type Candidate, type PlanRecovery, rankUsable } from '../model/recovery.ts';

export const planNativeRecovery: PlanRecovery = async (candidates, directoriesWithoutLog) => {
  const [best] = rankUsable(candidates);
  // `raft recover plan` also compares the nodes' votes and snapshots, and reports what is lost.
  const command = suggest(
    'recover plan',
    candidates.map(({ name }) => name),
  );
  return {
    best: best && { log: best.name, command, notes: [] },
    damagedServers: directoriesWithoutLog,
    newerServers: [],
    repairs: pairWithDonors(candidates),
  };
};

/** A donor may be damaged too, in another place, so an intact log only wins a tie. */
function pairWithDonors(candidates: readonly Candidate[]) {
  const donors = candidates.toSorted(
    (a, b) => compareBigInts(b.commitIndex, a.commitIndex) || Number(a.isLogDamaged) - Number(b.isLogDamaged),
  );
  return candidates
    .filter(({ isLogDamaged }) => isLogDamaged)
    .flatMap((damaged) => {
      const donor = donors.find((each) => each !== damaged);
      return donor === undefined ? [] : { log: damaged.name, donor: donor.name };
    });
}
