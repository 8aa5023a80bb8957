// `RAFT_SERVER` and the current directory can name different clusters.

import { createUsageError } from '../../lib/errors.ts';
import { findNode } from '../../lib/find-node.ts';
import { quoteArguments } from '../../lib/text/suggestion.ts';
import { readCluster } from '../../operate/local/cluster-file.ts';
import type { Cluster } from '../../operate/local/cluster-format.ts';
import { mayAnyNodeRun } from '../../operate/local/copied-cluster.ts';
import { DEFAULT_CLUSTER_DIR, JOB_VARIABLE, NO_JOB } from '../../operate/local/names.ts';

/** A cluster file that cannot be read must not keep a command from the cluster in `RAFT_SERVER`. */
export function readDefaultCluster(): Promise<Cluster | undefined> {
  return readCluster(DEFAULT_CLUSTER_DIR).catch(() => undefined);
}

export function hasAnyNode({ nodes }: Cluster, addressesOrNames: readonly string[]): boolean {
  return addressesOrNames.some((text) => findNode(nodes, text) !== undefined);
}

/** Throws `usage` if `local` is running, and is not the cluster at `servers`, the addresses in `RAFT_SERVER`. */
export async function rejectTwoClusters(servers: readonly string[], local: Cluster | undefined): Promise<void> {
  // The command of `raft lock` or `raft kv watch` gets the variable in place of the flags that chose its cluster.
  const isJob = (process.env[JOB_VARIABLE] ?? NO_JOB) !== NO_JOB;
  if (isJob || local === undefined || hasAnyNode(local, servers) || !(await mayAnyNodeRun(local))) return;
  throw createUsageError(`RAFT_SERVER names one cluster, and another one runs in ${local.dir}. Nothing was done.`, [
    `For the cluster in RAFT_SERVER, add ${quoteArguments([{ server: servers.join(',') }]).join(' ')}`,
    `For the local one, add --dir ${DEFAULT_CLUSTER_DIR}, or unset RAFT_SERVER.`,
  ]);
}
