import { nextChance, nextInteger, type Prng, pickRandom } from '../../../lib/prng.ts';
import type { MembershipRequest } from '../../../raft/service.ts';
import { type SimMembers, toMembershipRequest } from '../clients/operator.ts';
import type { SimNode } from '../node.ts';

/**
 * Chooses a minority of followers to fail, and a change to request before the leader has missed them. The new voters
 * may or may not have a majority without them. The other voters become learners, so that no node has to rejoin.
 */
export function planChangeAfterCrash(
  { voters, learners }: SimMembers,
  leader: SimNode,
  prng: Prng,
): { readonly failing: readonly SimNode[]; readonly request: MembershipRequest } {
  const followers = voters.filter((node) => node !== leader);
  const drawCount = nextInteger(prng, 1, Math.floor(followers.length / 2));
  const failing = [...new Set(Array.from({ length: drawCount }, () => pickRandom(prng, followers)))];
  const members = [...voters, ...learners];
  const kept = pickRandom(prng, voters);
  const newVoters = members.filter((node) => node === kept || nextChance(prng, 0.5));
  const newLearners = members.filter((node) => !newVoters.includes(node));
  const expectIndex = leader.server?.status().configuration.index ?? null;
  return { failing, request: toMembershipRequest({ voters: newVoters, learners: newLearners }, expectIndex) };
}
