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
import { changesVoters, selectChanges } from '../../raft/model/membership-changes.ts';
import type { Output } from '../io/output.ts';
import { warning } from '../io/paragraph.ts';
import { formatNames, listChanges } from './change-report.ts';

type Voters = readonly { readonly id: string; readonly url?: string | null | undefined }[];

/** A change, with the view from before it. */
interface Change {
  readonly view: ClusterView;
  readonly members: Membership;
}

/** Says how many nodes can fail, followed by `undo` if that number fell. Undefined if the voters are the same. */
export function describeVoterChange({ view, members }: Change, undo: string): Output {
  if (!listChanges(view, members).some(changesVoters)) return undefined;
  const tolerance = describeFaultTolerance(view, members.voters);
  return countSpare(view, members.voters) < countSpare(view) ? [warning(tolerance), undo.split('\n')] : tolerance;
}

/** `stopped` are the new voters that the change would have to start. */
export function compareFaultTolerance({ view, members }: Change, stopped: Voters): string {
  const spare = countSpare(view, members.voters);
  const [before, after] = [countSpare(view), spare - stopped.length].map((count) => Math.max(0, count));
  const comparison = `Nodes that can fail: ${before} before the change, ${after} after it`;
  if (spare < 0) return `${comparison}. The running voters would not be a majority.`;
  if (stopped.length === 0 || spare === 0) return `${comparison}.`;
  return `${comparison}, or ${spare} with ${formatNames(stopped, view)} running.`;
}

/** Lists the removed nodes of a local cluster that have exited, and that `members` makes voters again. */
export function listStoppedNewVoters({ view, members }: Change): Voters {
  if (!view.isLocal) return [];
  return selectChanges(listChanges(view, members), 'added').filter(
    ({ id, role, url }) =>
      role === 'voter' &&
      view.known.some((node) => node.id === id && node.url === url) &&
      view.answers.every(({ status }) => status?.id !== id),
  );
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
  const findLocalName = ({ id, url }: Pick<MemberStatus, 'id' | 'url'>) =>
    localNodes.find((node) => node.id === id && node.url === url)?.name;
  const toArguments = (list: readonly Pick<MemberStatus, 'id' | 'url'>[]) =>
    list.map((member) => findLocalName(member) ?? `${member.id}=${member.url}`).sort(compareNaturally);
  const learner = toArguments(before.filter(({ part }) => part === 'learner'));
  const changes = listChanges(view, members);
  const addedVoters = selectChanges(changes, 'added', 'promoted').filter(({ role }) => role === 'voter');
  const yes = 2 * addedVoters.length > members.voters.length;
  const restore = suggest('config set', [...toArguments(listVoters(view)), { learner, yes }]);
  const removed = selectChanges(changes, 'removed');
  const exited = removed.filter((member) => !findLocalName(member));
  // `raft status` and a removed node's own output name this way back too.
  if (exited.length === 0 && changes.every(({ type, role }) => type === 'removed' && role === 'voter'))
    return `To undo this: ${suggest('config add', toArguments(removed))}`;
  if (exited.length === 0) return `To undo this: ${restore}`;
  const runner = detectPod(members.voters[0]?.url);
  // A removed pod keeps running.
  if (runner !== undefined && exited.every(({ url }) => detectPod(url) !== undefined))
    return `To undo this, keep or restore the number of replicas, and run: kubectl exec ${runner} -- ${restore}`;
  const names = exited.map(({ id }) => getNodeNameOrId(view, id)).join(', ');
  const rejoin = suggest('node rejoin', [
    { 'data-dir': 'DIR', server: members.voters.map(({ url }) => url).join(',') },
  ]);
  return `To undo this, run on the host of each removed node that has exited (${names}): ${rejoin}\nThen restore the member list: ${restore}`;
}

export function listVoters({ leader }: ClusterView): readonly MemberStatus[] {
  return leader?.members.filter(({ part }) => part === 'voter' || part === 'leaving') ?? [];
}

function countSpare(view: ClusterView, voters: Voters = listVoters(view)): number {
  return listHealthyVoters(view, voters).length - getQuorumSize(voters.length);
}

/** A new member counts as healthy, or the leader would not accept it. */
export function listHealthyVoters(view: ClusterView, voters: Voters = listVoters(view)): Voters {
  const { leader, isLocal, answers } = view;
  // The leader takes an election timeout to miss a node. A remote one may be unreachable only from this host.
  const down = leader?.members.filter(
    ({ id, isHeard }) => isHeard === false || (isLocal && answers.every(({ status }) => status?.id !== id)),
  );
  return voters.filter(({ id, url }) => !down?.some((member) => member.id === id && member.url === url));
}
