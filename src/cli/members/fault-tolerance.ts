// What a change of voters means for availability, and how to undo it.

import { type ClusterView, getNodeNameOrId } from '../../client/admin/cluster-view.ts';
import type { Membership } from '../../client/protocol/membership-plan.ts';
import type { MemberStatus } from '../../client/protocol/schema.ts';
import type { KnownNode } from '../../lib/find-node.ts';
import { detectPod } from '../../lib/sys/container.ts';
import { compareNaturally } from '../../lib/text/format.ts';
import { pluralize } from '../../lib/text/pluralize.ts';
import { suggest } from '../../lib/text/suggestion.ts';
import { getQuorumSize } from '../../raft/model/configuration.ts';

type Voters = readonly { readonly id: string; readonly url?: string | null | undefined }[];

/** A change, with the view from before it. */
interface Change {
  readonly view: ClusterView;
  readonly members: Membership;
}

/** Says how many nodes can fail, followed by `undo` if that number fell. Undefined if the voters are the same. */
export function describeVoterChange({ view, members: { voters } }: Change, undo: string): string | undefined {
  const before = listVoters(view);
  if (before.length === voters.length && before.every(({ id }) => voters.some((each) => each.id === id)))
    return undefined;
  const tolerance = describeFaultTolerance(view, voters);
  return countSpare(view, voters) < countSpare(view, before) ? `Warning: ${tolerance}\n${undo}` : tolerance;
}

export function describeFaultTolerance(view: ClusterView, voters: Voters = listVoters(view)): string {
  const [spare, needed] = [countSpare(view, voters), getQuorumSize(voters.length)];
  const down = voters.length - needed - spare;
  const majority = `a majority is ${needed} of ${pluralize(voters.length, 'voter')}`;
  const outage = down === 0 ? '' : `, and ${down} ${down === 1 ? 'is' : 'are'} unreachable`;
  return `${spare > 0 ? pluralize(spare, 'node') : 'No node'} can fail now: ${majority}${outage}.`;
}

/** Returns the steps that restore the earlier members. `raft config set` restarts only the removed `localNodes`. */
export function suggestUndo({ view, members }: Change, localNodes: readonly KnownNode[] = []): string {
  const before = view.leader?.members ?? [];
  const findLocalName = ({ id, url }: MemberStatus) =>
    localNodes.find((node) => node.id === id && node.url === url)?.name;
  const toArguments = (list: readonly MemberStatus[]) =>
    list.map((member) => findLocalName(member) ?? `${member.id}=${member.url}`).sort(compareNaturally);
  const learner = toArguments(before.filter(({ part }) => part === 'learner'));
  const restore = suggest('config set', [...toArguments(listVoters(view)), { learner }]);
  const kept = [...members.voters, ...members.learners];
  const exited = before.filter((member) => !findLocalName(member) && kept.every(({ id }) => id !== member.id));
  if (exited.length === 0) return `To undo this: ${restore}`;
  const pods = exited.flatMap(({ url }) => detectPod(url) ?? []);
  const runner = detectPod(members.voters[0]?.url);
  if (runner !== undefined && pods.length === exited.length)
    return `To undo this, keep or restore the number of replicas: a removed pod (${pods.join(', ')}) rejoins when it restarts.\nThen restore the member list: kubectl exec ${runner} -- ${restore}`;
  const names = exited.map(({ id }) => getNodeNameOrId(view, id)).join(', ');
  const rejoin = suggest('node rejoin', [
    { 'data-dir': 'DIR', server: members.voters.map(({ url }) => url).join(',') },
  ]);
  return `To undo this, run on the host of each removed node (${names}): ${rejoin}\nThen restore the member list: ${restore}`;
}

function listVoters({ leader }: ClusterView): readonly MemberStatus[] {
  return leader?.members.filter(({ part }) => part === 'voter' || part === 'leaving') ?? [];
}

/** Counts the live voters beyond a majority. A new member is alive, or the leader would not have accepted it. */
function countSpare({ leader, isLocal, answers }: ClusterView, voters: Voters): number {
  // The leader takes an election timeout to miss a node. A remote one may be unreachable only from this host.
  const down = leader?.members.filter(
    ({ id, isHeard }) => isHeard === false || (isLocal && answers.every(({ status }) => status?.id !== id)),
  );
  const alive = voters.filter(({ id, url }) => !down?.some((member) => member.id === id && member.url === url));
  return alive.length - getQuorumSize(voters.length);
}
