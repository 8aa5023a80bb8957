// A restore or recovery changes all nodes of a local cluster, so `cluster.json` records it until the last one is done.

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { RaftError } from '../../lib/errors.ts';
import { suggest } from '../../lib/text/suggestion.ts';
import { NODE_FILE, RESTORE_FILE, STARTUP_FILE } from '../../raft/storage/layout.ts';
import { editCluster } from './cluster-file.ts';
import type { Cluster } from './cluster-format.ts';

/** False once a node has run, which release 0.7.0 does not prevent: the cluster may then have newer data. */
export function hasUnfinishedRestore({ nodes, unfinished }: Cluster): boolean {
  const countWith = (name: string) => nodes.filter(({ dataDir }) => existsSync(join(dataDir, name))).length;
  if (unfinished?.type !== 'restore' || countWith(STARTUP_FILE) > 0) return false;
  return countWith(NODE_FILE) < nodes.length || countWith(RESTORE_FILE) > 0;
}

/** Throws `configuration` if only some nodes may have their new files. */
export function requireFinished(cluster: Cluster): void {
  const isRestore = hasUnfinishedRestore(cluster);
  if (!isRestore && cluster.unfinished?.type !== 'recovery') return;
  const command = isRestore ? suggest('cluster up', [{ restore: 'FILE' }]) : suggest('recover apply');
  throw new RaftError(
    'configuration',
    `The ${cluster.unfinished?.type} of the cluster in ${cluster.dir} has not finished.`,
    {
      suggestions: [`Repeat its command: ${command}`],
    },
  );
}

export async function markFinished(cluster: Cluster): Promise<void> {
  await editCluster(cluster, async (current) => ({ ...current, unfinished: undefined }));
}
