import { existsSync } from 'node:fs';
import { pluralize } from '../../lib/text/pluralize.ts';
import { suggest } from '../../lib/text/suggestion.ts';
import type { Cluster } from '../../operate/local/cluster-format.ts';
import { omitDefaultDir } from '../../operate/local/names.ts';
import { type ClusterUpOptions, compareLayout, getInheritedFlags } from '../../operate/local/prepare.ts';

/**
 * Describes the flags of `raft cluster up` that are ignored because the cluster already exists, and suggests commands
 * that have the intended effect. Returns undefined if the cluster matches the flags.
 */
export function describeIgnoredFlags(
  cluster: Cluster,
  { count, basePort }: Pick<ClusterUpOptions, 'count' | 'basePort'>,
): string | undefined {
  const { dir, nodes } = cluster;
  const { hasOtherSize, hasOtherPorts, firstPort, differing: ignored } = compareLayout(cluster, { count, basePort });
  if (ignored.length === 0) return undefined;
  const suggestedPort = hasOtherPorts ? basePort : 0;
  const existingSummary = `${pluralize(nodes.length, 'node')}${hasOtherPorts ? `, from port ${firstPort}` : ''}`;
  return [
    `${ignored.join(' and ')} ${ignored.length === 1 ? 'was' : 'were'} ignored: ${dir} already has a cluster with ${existingSummary}.`,
    ...(hasOtherSize && count !== undefined ? [`  ${suggestResize(count, { dir, nodes })}`] : []),
    `  ${suggest('cluster up', [{ n: count ?? nodes.length, 'base-port': suggestedPort, ...getInheritedFlags(cluster), dir: findUnusedDirectory(dir) }], 'starts another cluster')}`,
  ].join('\n');
}

function suggestResize(count: number, { dir, nodes }: Pick<Cluster, 'dir' | 'nodes'>): string {
  const nodesToAdd = count - nodes.length;
  if (nodesToAdd > 0)
    return suggest(
      'cluster add',
      [{ n: nodesToAdd, dir: omitDefaultDir(dir) }],
      `adds ${pluralize(nodesToAdd, 'node')} once it is running`,
    );
  const names = nodes.slice(count).map(({ name }) => name);
  return suggest(
    'cluster remove',
    [...names, { dir: omitDefaultDir(dir) }],
    `removes ${pluralize(names.length, 'node')} once it is running`,
  );
}

/** Returns the first of `DIR-2`, `DIR-3`, … that does not exist. */
function findUnusedDirectory(dir: string): string {
  for (let suffix = 2; ; suffix++) if (!existsSync(`${dir}-${suffix}`)) return `${dir}-${suffix}`;
}
