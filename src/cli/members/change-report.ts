// What a change of members does, as text and as JSON.

import { type ClusterView, findNodeName, getNodeNameOrId } from '../../client/admin/cluster-view.ts';
import { getCurrentMembership, type Membership } from '../../client/protocol/membership-plan.ts';
import { compareNaturally } from '../../lib/text/format.ts';
import { compareMemberships, type MemberChange, selectChanges } from '../../raft/model/membership-changes.ts';

/** The words for a result, and for a dry run. */
const VERBS = {
  added: ['Added', 'Would add'],
  removed: ['Removed', 'Would remove'],
  promoted: ['Promoted', 'Would promote'],
  demoted: ['Demoted', 'Would demote'],
  moved: ['Moved', 'Would move'],
} as const;

/** Compares the members in `view` with the desired ones. */
export function listChanges(view: ClusterView, members: Membership): readonly MemberChange[] {
  return compareMemberships(getCurrentMembership(view.leader?.members ?? []), members);
}

/** Returns a line for each kind of change, and one for each move. */
export function renderChanges(view: ClusterView, members: Membership, isDryRun: boolean): readonly string[] {
  const changes = listChanges(view, members);
  const getVerb = (type: keyof typeof VERBS) => VERBS[type][isDryRun ? 1 : 0];
  const lines = (['added', 'removed', 'promoted', 'demoted'] as const).flatMap((type) => {
    const selected = selectChanges(changes, type);
    return selected.length === 0 ? [] : `${getVerb(type)} ${formatNames(selected, view)}.`;
  });
  const moves = selectChanges(changes, 'moved').map(
    ({ id, previousUrl, url }) => `${getVerb('moved')} ${getNodeNameOrId(view, id)} from ${previousUrl} to ${url}.`,
  );
  return [...lines, ...moves];
}

export function toChangesJson(view: ClusterView, members: Membership): readonly object[] {
  return listChanges(view, members).map(({ type, id, ...rest }) => ({
    type,
    id,
    name: findNodeName(view, id),
    ...rest,
  }));
}

export function formatNames(members: readonly { readonly id: string }[], view: ClusterView): string {
  return members
    .map(({ id }) => getNodeNameOrId(view, id))
    .toSorted(compareNaturally)
    .join(', ');
}
