import { assertNever } from '../../lib/assert.ts';
import { withoutScheme } from '../../lib/node-url.ts';
import { pluralize, pluralizeNoun } from '../../lib/text/counted.ts';
import type { ClusterOverview, NodeOverview } from './overview.ts';

/** Its name, else its id, else its address. */
export function nameOf({ name, id, url }: NodeOverview): string {
  return name || id || withoutScheme(url);
}

export function nameOfId({ nodes }: Pick<ClusterOverview, 'nodes'>, id: string): string {
  const node = nodes.find((each) => each.id === id);
  return node === undefined ? id : nameOf(node);
}

/** The role of a node, or why it has none. `leader` is the id of the leader that a majority follows. */
export function roleWord(node: NodeOverview, leader: string | null): string {
  const { state, role, part, id } = node;
  if (part === 'removed') return part;
  switch (state) {
    case 'stopped':
      return 'down';
    case 'paused':
    case 'silent':
    case 'starting':
      return state;
    case 'unreachable':
      return 'no answer';
    case 'incompatible':
      return 'old release';
    case 'running':
      break;
    default:
      return assertNever(state, 'state');
  }
  switch (role) {
    case null:
      return 'no answer';
    case 'leader':
      // An isolated leader does not know yet that it has been replaced.
      return id === leader ? role : 'no quorum';
    case 'candidate':
    case 'pre-candidate':
      return 'candidate';
    case 'follower':
      return part === null || part === 'voter' ? role : part;
    default:
      return assertNever(role, 'role');
  }
}

export function writeWords({ writes }: Pick<ClusterOverview, 'writes'>): string {
  switch (writes) {
    case 'accepted':
      return 'Writes are accepted.';
    case 'refused':
      return 'Writes are not possible.';
    case 'unknown':
      return 'It is unknown whether writes are possible.';
    default:
      return assertNever(writes, 'writes');
  }
}

export function toleranceWords({ nodes, toleratedFailures }: ClusterOverview): string {
  const voters = nodes.filter(isVoter);
  const isWhole = voters.every(({ state }) => state === 'running');
  if (toleratedFailures === 0) return 'The next failure may stop writes.';
  if (isWhole) return `${toleratedFailures} of ${pluralize(voters.length, 'node')} can fail.`;
  return `${toleratedFailures} more ${pluralizeNoun(toleratedFailures, 'node')} can fail.`;
}

/** Whether a node has a vote, in the old or in the new configuration. */
export function isVoter({ part }: NodeOverview): boolean {
  return part === 'voter' || part === 'joining' || part === 'leaving';
}
