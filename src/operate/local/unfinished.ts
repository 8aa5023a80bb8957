// A restore or recovery changes all nodes of a local cluster, so `cluster.json` records it until the last one is done.

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { RaftError } from '../../lib/errors.ts';
import { suggest } from '../../lib/text/suggestion.ts';
import { NODE_FILE, RESTORE_FILE, STARTUP_FILE } from '../../raft/storage/layout.ts';
import type { Cluster } from './cluster-format.ts';

/** Whether `cluster up --restore` may go on with this cluster. It keeps the nodes that already have their files. */
export function canResumeRestore(cluster: Cluster): boolean {
  if (cluster.unfinished?.type !== 'restore') return false;
  const lacksNode = countNodesWith(cluster, NODE_FILE) < cluster.nodes.length;
  const hasRecord = countNodesWith(cluster, RESTORE_FILE) > 0;
  return hasAnyNodeRun(cluster) ? lacksNode && hasRecord : lacksNode || hasRecord;
}

/** Returns the command that has left only some nodes with their new files. */
export async function findUnfinished(
  cluster: Cluster,
  { readsLog = true } = {},
): Promise<'restore' | 'recovery' | undefined> {
  if (cluster.unfinished === undefined) return undefined;
  if (canResumeRestore(cluster) && !hasAnyNodeRun(cluster)) return 'restore';
  const { findUnfinishedRecovery } = await import('./unfinished-recovery.ts');
  return (await findUnfinishedRecovery(cluster, { readsLog }))?.type;
}

/** Throws `configuration` if `findUnfinished` finds a command. */
export async function requireFinished(cluster: Cluster): Promise<void> {
  const type = await findUnfinished(cluster);
  if (type === undefined) return;
  const command = type === 'restore' ? suggest('cluster up', [{ restore: 'FILE' }]) : suggest('recover apply');
  throw new RaftError('configuration', `The ${type} of the cluster in ${cluster.dir} has not finished.`, {
    suggestions: [`Repeat its command: ${command}`],
  });
}

/** Release 0.7.0 starts nodes regardless, and the cluster may then have newer data. */
function hasAnyNodeRun(cluster: Cluster): boolean {
  return countNodesWith(cluster, STARTUP_FILE) > 0;
}

function countNodesWith({ nodes }: Cluster, name: string): number {
  return nodes.filter(({ dataDir }) => existsSync(join(dataDir, name))).length;
}
