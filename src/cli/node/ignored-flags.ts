import { existsSync } from 'node:fs';
import { pluralize } from '../../lib/text/counted.ts';
import type { Cluster } from '../../operate/local/cluster-format.ts';
import { isTlsNode } from '../../operate/local/cluster-tls.ts';
import { formatDirFlag, formatDirFlagIfNeeded } from '../../operate/local/names.ts';
import { CLUSTER_DEFAULTS, type ClusterRequest, getNodePort } from '../../operate/local/prepare.ts';

/**
 * Says which flags of `raft cluster up` an existing cluster ignores, and the commands that do what they ask for. Undefined if
 * it has what they ask for.
 */
export function ignoredFlags(
  { dir, nodes, initialPeers, machine }: Cluster,
  { count, basePort }: Pick<ClusterRequest, 'count' | 'basePort'>,
): string | undefined {
  // The command that created the cluster stays right after nodes were added or removed.
  const hasOtherSize = count !== undefined && ![nodes.length, initialPeers.length].includes(count);
  const firstPort = getNodePort(initialPeers[0] ?? { url: '' });
  const hasOtherPorts = basePort !== undefined && basePort !== 0 && basePort !== firstPort;
  const ignored = [
    ...(hasOtherSize ? [`-n ${count}`] : []),
    ...(hasOtherPorts ? [`--base-port ${basePort}`] : []),
  ];
  if (ignored.length === 0) return undefined;
  const port = hasOtherPorts ? basePort : 0;
  const alike = `${nodes.some(isTlsNode) ? ' --tls' : ''}${machine === CLUSTER_DEFAULTS.machine ? '' : ` --machine ${machine}`}`;
  const has = `${pluralize(nodes.length, 'node')}${hasOtherPorts ? `, from port ${firstPort}` : ''}`;
  return [
    `${ignored.join(' and ')} ${ignored.length === 1 ? 'was' : 'were'} ignored: ${dir} already has a cluster with ${has}.`,
    ...(hasOtherSize ? [`  ${resize(count, { dir, nodes })}`] : []),
    `  raft cluster up -n ${count ?? nodes.length} --base-port ${port}${alike}${formatDirFlag(unused(dir))}   # starts another cluster`,
  ].join('\n');
}

function resize(count: number, { dir, nodes }: Pick<Cluster, 'dir' | 'nodes'>): string {
  const more = count - nodes.length;
  if (more > 0)
    return `raft cluster add -n ${more}${formatDirFlagIfNeeded(dir)}   # adds ${pluralize(more, 'node')} once it runs`;
  const names = nodes.slice(count).map(({ name }) => name);
  return `raft cluster remove ${names.join(' ')}${formatDirFlagIfNeeded(dir)}   # removes ${pluralize(names.length, 'node')} once it runs`;
}

/** A directory beside this one that does not exist yet. */
function unused(dir: string): string {
  for (let number = 2; ; number++) if (!existsSync(`${dir}-${number}`)) return `${dir}-${number}`;
}
