import type { ClusterEndpoints } from '../client/admin/cluster-view.ts';
import type { ClusterOverview } from './health/overview.ts';
import type { Cluster } from './local/cluster-format.ts';

/** The cluster that a command works on: a local one (run by `raft cluster`), or one given by its addresses. */
export interface TargetCluster extends ClusterEndpoints {
  /** Undefined if the cluster was given by its addresses. */
  readonly localCluster: Cluster | undefined;
  /** The poller for a cluster of etcd, Consul, Nomad or Vault. Undefined for a cluster of this program. */
  readonly foreignPoller?: ClusterPoller | undefined;
}

/** Polls a cluster, and keeps what it has learned for the next poll. */
export interface ClusterPoller {
  /** Returns the cluster's current state. Waits at most `waitMs`; later responses are used by the next poll. */
  poll(waitMs: number): Promise<ClusterOverview>;
  close(): void;
}

export function toTargetCluster(cluster: Cluster): TargetCluster {
  const { clusterId, credentials } = cluster;
  return { servers: cluster.nodes.map(({ url }) => url), localCluster: cluster, clusterId, credentials };
}
