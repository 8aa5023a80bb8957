import type { ClusterEndpoints } from '../client/admin/cluster-view.ts';
import type { ClusterOverview } from './health/overview.ts';
import type { Cluster } from './local/cluster-format.ts';

/** The cluster that a command works on: a local one, or one that the user gave by its addresses. */
export interface FoundCluster extends ClusterEndpoints {
  /** The local cluster; undefined if the cluster was found by its addresses. */
  readonly cluster: Cluster | undefined;
  /** Set for a cluster of another system, such as etcd, which needs its own watcher. */
  readonly watcher?: ClusterPoller | undefined;
}

/** Polls a cluster, and keeps what it has learned for the next poll. */
export interface ClusterPoller {
  /** Responses that take longer than `waitMs` count from the next poll on. */
  poll(waitMs: number): Promise<ClusterOverview>;
  close(): void;
}

export function toFoundCluster(cluster: Cluster): FoundCluster {
  const { clusterId, credentials } = cluster;
  return { servers: cluster.nodes.map(({ url }) => url), cluster, clusterId, credentials };
}
