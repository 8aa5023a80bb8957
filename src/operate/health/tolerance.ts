import { getVoterSets } from '../../client/protocol/leadership.ts';
import type { MemberStatus } from '../../client/protocol/schema.ts';
import { getQuorumSize } from '../../raft/model/configuration.ts';
import { isAccepted } from './links.ts';
import type { Observation, ObservedNode } from './observation.ts';
import { isStalling } from './process-load.ts';
import { canVote } from './reach.ts';
import { nodesRestartingOften } from './rules/restart-rule.ts';
import { STUCK_WRITE_MS } from './slow-writes.ts';
import { canConfirm } from './write-quorum.ts';

/** A voter that could lead, and the voters that would follow it: those that accept its messages, and itself. */
export interface Candidate {
  readonly id: string;
  readonly followers: ReadonlySet<string>;
}

/**
 * Sets of failed nodes that are tried. That is enough for all sets of nine voters. With more, and many broken links, the result
 * may be too low, but never too high.
 */
const TRIED_MAX = 2 ** 9;

/** How many more voters can fail, whichever they are, before writes stop. */
export function toleratedFailures(observation: Observation): number {
  const members = observation.leader?.status.members ?? [];
  return mostFailures(candidatesIn(observation), getVoterSets(members));
}

/** Whether the others could elect a leader if the present one failed. */
export function canReplaceLeader(observation: Observation): boolean {
  return canLose(observation, new Set([observation.leader?.status.id ?? '']));
}

/** Whether one of the others could lead without these nodes. */
export function canLose(observation: Observation, ids: ReadonlySet<string>): boolean {
  const sets = getVoterSets(observation.leader?.status.members ?? []);
  return candidatesIn(observation).some((candidate) => spareOf(candidate, ids, sets) >= 0);
}

/** The ids of the voters that follow the leader and have no problem of their own. */
export function reliableVoters(observation: Observation): readonly string[] {
  return candidatesIn(observation).map(({ id }) => id);
}

/** Whether another node could lead while the present leader still votes for it. */
export function canHandOver(observation: Observation): boolean {
  const { id, members } = observation.leader?.status ?? { id: '', members: [] };
  const sets = getVoterSets(members);
  return candidatesIn(observation).some(
    (candidate) => candidate.id !== id && spareOf(candidate, new Set(), sets) >= 0,
  );
}

/** Only nodes that follow the leader have all committed entries. Other running nodes can still vote. */
function candidatesIn(observation: Observation): readonly Candidate[] {
  const { leader, nodes } = observation;
  if (leader === null) return [];
  // A node that restarts again and again may be away when it is needed.
  const unsteady = nodesRestartingOften(observation).map(({ node }) => node.id);
  const leading = nodes.find(({ report }) => report === leader);
  const voters = leader.status.members
    .filter(({ id, part }) => part !== 'learner' && !unsteady.includes(id))
    .map((member) => {
      const node = nodes.find(({ id }) => id === member.id);
      return {
        id: member.id,
        node,
        follows: canConfirm(member, node, leader) && canConnect(node) && !stalls(node) && writes(node),
      };
    });
  const canAsk = (from: ObservedNode | undefined, to: ObservedNode | undefined): boolean | undefined =>
    from && to && isAccepted(from, to);
  const running = voters.filter(
    ({ node, follows }) =>
      follows || (node !== undefined && canVote(node) && canAsk(leading, node) === false),
  );
  return running
    .filter(({ follows }) => follows)
    .map(({ id, node }) => {
      const followers = running.filter((other) => canAsk(node, other.node) ?? other.follows);
      return { id, followers: new Set(followers.map((other) => other.id)) };
    });
}

/** Not if its disk hangs. */
function writes(node: ObservedNode | undefined): boolean {
  return (node?.report?.stats.writingForMs ?? 0) < STUCK_WRITE_MS;
}

function stalls(node: ObservedNode | undefined): boolean {
  return node?.report != null && isStalling(node.report);
}

/** A node whose certificate is refused keeps its connections, but cannot make new ones when another node fails. */
function canConnect(node: ObservedNode | undefined): boolean {
  return node === undefined || node.report !== null || node.probeFailure?.type !== 'forbidden';
}

/** How many voters may fail, whichever they are, so that a candidate is left with a majority in each set of voters (§6). */
export function mostFailures(
  candidates: readonly Candidate[],
  sets: readonly (readonly MemberStatus[])[],
): number {
  const spares = candidates.map((candidate) => spareOf(candidate, new Set(), sets));
  for (let failures = 1; ; failures++) {
    // Each candidate that can spare as many must itself be among those that fail.
    const strong = spares.filter((spare) => spare >= failures).length;
    if (strong <= failures && canEnd(candidates, sets, failures)) return failures - 1;
  }
}

/** Whether some set of `failures` voters can fail so that no candidate is left. */
function canEnd(
  candidates: readonly Candidate[],
  sets: readonly (readonly MemberStatus[])[],
  failures: number,
): boolean {
  const tried = new Set<string>();
  const search = (failed: ReadonlySet<string>): boolean => {
    const key = [...failed].sort().join();
    if (tried.has(key)) return false;
    tried.add(key);
    if (tried.size > TRIED_MAX) return true;
    const left = failures - failed.size;
    const able = candidates
      .map((candidate) => ({ candidate, spare: spareOf(candidate, failed, sets) }))
      .filter(({ spare }) => spare >= 0)
      .sort((a, b) => a.spare - b.spare);
    const [weakest] = able;
    if (weakest === undefined) return true;
    // These keep a majority whoever else fails, so they must fail themselves.
    const strong = able.filter(({ spare }) => spare >= left).map(({ candidate }) => candidate.id);
    if (strong.length > left) return false;
    if (strong.length > 0) return search(new Set([...failed, ...strong]));
    return [...weakest.candidate.followers].some((id) => !failed.has(id) && search(new Set([...failed, id])));
  };
  return search(new Set());
}

/** How many of its followers a candidate can lose. Negative if it cannot lead. */
function spareOf(
  { id, followers }: Candidate,
  failed: ReadonlySet<string>,
  sets: readonly (readonly MemberStatus[])[],
): number {
  if (failed.has(id)) return -1;
  const spares = sets.map((voters) => {
    const left = voters.filter((voter) => followers.has(voter.id) && !failed.has(voter.id));
    return left.length - getQuorumSize(voters.length);
  });
  return Math.min(...spares);
}
