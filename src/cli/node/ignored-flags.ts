import { existsSync } from 'node:fs';
import type { MemberStatus } from '../../client/protocol/schema.ts';
import { pluralize } from '../../lib/text/pluralize.ts';
import { suggest } from '../../lib/text/suggestion.ts';
import type { Cluster } from '../../operate/local/cluster-format.ts';
import { omitDefaultDir } from '../../operate/local/names.ts';
import { type ClusterUpOptions, compareLayout, getInheritedFlags } from '../../operate/local/prepare.ts';

/**
 * Describes the flags of `raft cluster up` that are ignored because the cluster already exists, and suggests commands
 * that have the intended effect. Returns undefined if the cluster matches the flags. `absent` nodes are stopped, or do
 * not follow the leader.
 */
export function describeIgnoredFlags(
  cluster: Cluster,
  { count, basePort }: Pick<ClusterUpOptions, 'count' | 'basePort'>,
  members: readonly MemberStatus[],
  absent: readonly Pick<MemberStatus, 'id'>[],
): string | undefined {
  const { dir } = cluster;
  const {
    hasOtherSize,
    hasOtherPorts,
    firstPort,
    differing: ignored,
  } = compareLayout(cluster, { count, basePort }, members.length);
  if (ignored.length === 0) return undefined;
  const suggestedPort = hasOtherPorts ? basePort : 0;
  const existingSummary = `${pluralize(members.length, 'node')}${hasOtherPorts ? `, from port ${firstPort}` : ''}`;
  return [
    `${ignored.join(' and ')} ${ignored.length === 1 ? 'was' : 'were'} ignored: ${dir} already has a cluster with ${existingSummary}.`,
    ...(hasOtherSize && count !== undefined ? [`  ${suggestResize(count, cluster, members, absent)}`] : []),
    `  ${suggest('cluster up', [{ n: count ?? members.length, 'base-port': suggestedPort, ...getInheritedFlags(cluster), dir: findUnusedDirectory(dir) }], 'starts another cluster')}`,
  ].join('\n');
}

function suggestResize(
  count: number,
  { dir, nodes }: Cluster,
  members: readonly MemberStatus[],
  absent: readonly Pick<MemberStatus, 'id'>[],
): string {
  const nodesToAdd = count - members.length;
  if (nodesToAdd > 0)
    return suggest(
      'cluster add',
      [{ n: nodesToAdd, dir: omitDefaultDir(dir) }],
      `adds ${pluralize(nodesToAdd, 'node')}`,
    );
  const getPosition = ({ id }: MemberStatus) => nodes.findIndex((node) => node.id === id);
  // Keep the voters that answer, so that the smaller cluster has a quorum.
  const getRank = ({ id, part }: MemberStatus) =>
    part === 'learner' ? 2 : Number(absent.some((node) => node.id === id));
  const surplus = members.toSorted((a, b) => getRank(a) - getRank(b) || getPosition(a) - getPosition(b)).slice(count);
  const names = surplus.map((member) => nodes[getPosition(member)]?.name ?? member.id);
  const healthy = members.filter((member) => getRank(member) === 0);
  const yes = healthy.length > 2 * count;
  return suggest(
    surplus.every((member) => getPosition(member) >= 0) ? 'cluster remove' : 'config remove',
    [...names, { yes, dir: omitDefaultDir(dir) }],
    `removes ${pluralize(names.length, 'node')}`,
  );
}

/** Returns the first of `DIR-2`, `DIR-3`, … that does not exist. */
function findUnusedDirectory(dir: string): string {
  for (let suffix = 2; ; suffix++) if (!existsSync(`${dir}-${suffix}`)) return `${dir}-${suffix}`;
}
