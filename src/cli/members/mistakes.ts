// Recognizes valid changes that are probably mistakes. The leader must accept loopback addresses, because tunnels and
// moved clusters need them.

import { type ClusterView, getNodeNameOrId } from '../../client/admin/cluster-view.ts';
import type { Membership } from '../../client/protocol/membership-plan.ts';
import type { MemberStatus } from '../../client/protocol/schema.ts';
import { createUsageError, type RaftError } from '../../lib/errors.ts';
import { findNode } from '../../lib/find-node.ts';
import { isLoopbackUrl } from '../../lib/node-url.ts';
import { compareNaturally } from '../../lib/text/format.ts';
import { quoteShellArg } from '../../lib/text/quote.ts';
import { suggest } from '../../lib/text/suggestion.ts';
import { listMassRemoval, type MemberChange, selectChanges } from '../../raft/model/membership-changes.ts';
import type { Output } from '../io/output.ts';
import { warning } from '../io/paragraph.ts';
import { formatNames, listChanges } from './change-report.ts';
import { listHealthyVoters, listVoters } from './fault-tolerance.ts';

/** Throws `usage` if a bare loopback address would move a member. `bareIds` are those that were given without a name. */
export function rejectLoopbackMove(view: ClusterView, members: Membership, bareIds: readonly string[]): void {
  // If all members end up on loopback, they may share a host, where the change works.
  if (!usesNetwork(members)) return;
  const move = listLoopbackChanges(view, members).find(({ id, type }) => type === 'moved' && bareIds.includes(id));
  if (move === undefined) return;
  const name = getNodeNameOrId(view, move.id);
  throw createUsageError(
    `${move.url} is ${name}, which the other members reach at ${move.previousUrl}. A loopback address would cut it off from other hosts. Nothing was changed.`,
    [`Use its name instead of that address: ${name}`],
  );
}

export function listLoopbackWarnings(view: ClusterView, members: Membership): readonly string[] {
  return listLoopbackChanges(view, members).map(
    ({ id, url }) => `Members on other hosts cannot reach ${getNodeNameOrId(view, id)} at ${url}.`,
  );
}

/** Lists the members that leave the network for a loopback address, or join at one while another is on the network. */
function listLoopbackChanges(view: ClusterView, members: Membership): readonly MemberChange[] {
  return selectChanges(listChanges(view, members), 'added', 'moved').filter(
    ({ url, previousUrl }) =>
      isLoopbackUrl(url ?? '') && (previousUrl ? !isLoopbackUrl(previousUrl) : usesNetwork(members)),
  );
}

function usesNetwork({ voters, learners }: Membership): boolean {
  return [...voters, ...learners].some(({ url }) => url && !isLoopbackUrl(url));
}

/** Returns a refusal if most healthy voters would be removed or demoted. The user may have meant to add the `operands`. */
export function findMassRemoval(
  view: ClusterView,
  members: Membership,
  operands?: readonly string[],
): RaftError | undefined {
  const removed = listMassRemoval(listVoters(view), listHealthyVoters(view), members.voters);
  // No flag allows a cluster without voters.
  if (removed.length === 0 || members.voters.length === 0) return undefined;
  const areAllNew = selectChanges(listChanges(view, members), 'added').length === operands?.length;
  return createUsageError(
    `This would remove ${formatNames(removed, view)} from the voters, and leave ${formatNames(members.voters, view)} to vote. Nothing was changed.`,
    [
      'To remove most of the healthy voters, add --yes.',
      ...(operands ? [`To add members instead: ${suggest('config add', areAllNew ? operands : ['NODE'])}`] : []),
    ],
  );
}

/** Says what to set `RAFT_SERVER` to, if a change has removed the last member that it leads to. */
export function describeRetiredServers(view: ClusterView, { voters, learners }: Membership): Output {
  const servers = (process.env.RAFT_SERVER ?? '').split(',').map((server) => server.trim());
  const isAt = ({ id, url }: MemberStatus, address: string) => findNode([{ id, name: null, url: url ?? '' }], address);
  const previous = view.leader?.members ?? [];
  const listed = previous.filter((member) => servers.some((server) => isAt(member, server)));
  const keepsListedMember = [...voters, ...learners].some(({ id }) => listed.some((member) => member.id === id));
  // An address that answers, but is no member's own, may be a load balancer, which outlives the node behind it.
  const answering = view.answers.filter(({ status, isRelayed }) => status !== undefined && !isRelayed);
  const hasBalancer = answering.some(({ url }) => !previous.some((member) => isAt(member, url)));
  if (listed.length === 0 || keepsListedMember || hasBalancer) return undefined;
  const urls = voters.flatMap(({ url }) => url ?? []).sort(compareNaturally);
  return [
    warning('RAFT_SERVER no longer has the address of a member.'),
    `Use the current members: export RAFT_SERVER=${quoteShellArg(urls.join(','))}`,
  ];
}
