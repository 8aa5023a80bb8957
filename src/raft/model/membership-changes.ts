// The one comparison of two memberships. Every text about a change of members is made from its result.

/** A member as far as a source knows it. Its identity is its id. */
export interface ComparedMember {
  readonly id: string;
  readonly url?: string | null | undefined;
  readonly incarnation?: string | null;
}

export interface ComparedMembership<M = ComparedMember> {
  readonly voters: readonly M[];
  readonly learners: readonly M[];
}

export interface MemberChange {
  readonly type: 'added' | 'removed' | 'promoted' | 'demoted' | 'moved' | 'rejoined';
  readonly id: string;
  /** The member's role after the change. For `removed`, this and `url` are from before. */
  readonly role: 'voter' | 'learner';
  readonly url: string | null;
  /** Only for `moved`. */
  readonly previousUrl?: string;
}

/**
 * Lists what turns `before` into `after`: first for the members that stay or come, then the removals. One member can
 * have several changes. It has `rejoined` if it has another data directory, or if it is added and in `formerIds`. An
 * unknown address or data directory counts as unchanged.
 */
export function compareMemberships(
  before: ComparedMembership,
  after: ComparedMembership,
  formerIds: ReadonlySet<string> = new Set(),
): readonly MemberChange[] {
  const [oldMembers, newMembers] = [indexMembers(before), indexMembers(after)];
  const changes: MemberChange[] = [];
  for (const { incarnation, ...member } of newMembers.values()) {
    const old = oldMembers.get(member.id);
    if (old === undefined) changes.push({ type: 'added', ...member });
    else if (old.role !== member.role)
      changes.push({ type: member.role === 'voter' ? 'promoted' : 'demoted', ...member });
    if (old?.url && member.url && old.url !== member.url)
      changes.push({ type: 'moved', ...member, previousUrl: old.url });
    const hasOtherData = old?.incarnation && incarnation && old.incarnation !== incarnation;
    if (hasOtherData || (old === undefined && formerIds.has(member.id))) changes.push({ type: 'rejoined', ...member });
  }
  for (const { id, role, url } of oldMembers.values())
    if (!newMembers.has(id)) changes.push({ type: 'removed', id, role, url });
  return changes;
}

export function selectChanges(
  changes: readonly MemberChange[],
  ...types: readonly MemberChange['type'][]
): readonly MemberChange[] {
  return changes.filter(({ type }) => types.includes(type));
}

/** Whether a change gives or takes a vote, which needs joint consensus. */
export function changesVoters({ type, role }: MemberChange): boolean {
  return type === 'promoted' || type === 'demoted' || ((type === 'added' || type === 'removed') && role === 'voter');
}

function indexMembers({ voters, learners }: ComparedMembership) {
  const toEntries = (members: readonly ComparedMember[], role: MemberChange['role']) =>
    members.map(({ id, url = null, incarnation = null }) => [id, { id, role, url, incarnation }] as const);
  return new Map([...toEntries(voters, 'voter'), ...toEntries(learners, 'learner')]);
}

/** Returns the healthy ones of the `current` voters that `voters` leaves out if they are more than half, or else none. */
export function listMassRemoval<Voter extends { readonly id: string }>(
  current: readonly Voter[],
  heard: readonly Voter[],
  voters: readonly { readonly id: string }[],
): readonly Voter[] {
  // A leader that has not heard a majority is new or about to step down, and cannot tell who is healthy.
  const healthy = 2 * heard.length > current.length ? heard : current;
  const removed = healthy.filter(({ id }) => voters.every((voter) => voter.id !== id));
  return 2 * removed.length > healthy.length ? removed : [];
}
