// Finds the cluster that a stopped node may rejoin, from its own, possibly damaged, data. Under `--auto-join`,
// `findLeader` chooses among the clusters that answer at these addresses and at those in the flags.

import type { ClusterEndpoints } from '../../client/admin/cluster-view.ts';
import { fetchNodeIdentity } from '../../client/node-identity.ts';
import type { NodeStatus } from '../../client/protocol/schema.ts';
import { RaftError } from '../../lib/errors.ts';
import { suggest } from '../../lib/text/suggestion.ts';
import type { Credentials } from '../../net/tls/credentials.ts';
import { listAllMembers } from '../../raft/model/configuration.ts';
import { NodeDisk } from '../../raft/storage/node-disk.ts';
import { readLastMembers } from '../../raft/storage/scan-log.ts';
import { SnapshotFiles } from '../../raft/storage/snapshots.ts';
import { readNodeIdentity } from '../data-directory.ts';
import { isOwnUrl, upgradeScheme } from '../own-address.ts';
import type { StartupSettings } from '../startup-settings.ts';
import { fetchLeaderStatus, waitUntilMemberDown } from './rejoin.ts';

/** What a data directory records about its cluster. The addresses can include former members. */
export interface RecordedPeers {
  /** From `node.json` or, if that is damaged, from the newest snapshot. */
  readonly clusterId: string | undefined;
  /** None if the node bootstrapped alone, joined later, or has a damaged `node.json`. */
  readonly initialUrls: readonly string[];
  readonly logUrls: readonly string[];
  /** Compaction removes configuration entries from the log. */
  readonly snapshotUrls: readonly string[];
}

export async function readRecordedPeers(dataDir: string, startup: StartupSettings): Promise<RecordedPeers> {
  const { clusterId, initial, inLog, inSnapshot } = await readRecordedMembers(dataDir);
  return {
    clusterId,
    initialUrls: listOtherUrls(initial, startup),
    logUrls: listOtherUrls(inLog, startup),
    snapshotUrls: listOtherUrls(inSnapshot, startup),
  };
}

/** Reads the initial members, and those of the latest configurations. The data may be damaged. */
export async function readRecordedMembers(dataDir: string) {
  const identity = await readNodeIdentity(dataDir);
  const disk = await NodeDisk.create(dataDir).catch(() => undefined);
  const snapshot = disk && (await new SnapshotFiles(disk).findNewestInfo().catch(() => undefined));
  return {
    clusterId: identity?.clusterId ?? snapshot?.clusterId,
    initial: identity?.peers ?? [],
    inLog: disk ? await readLastMembers(disk) : [],
    inSnapshot: snapshot ? listAllMembers(snapshot.configuration.configuration) : [],
  };
}

/** Returns the other members of the latest configurations in the log and in the snapshot. */
export function listRecordedMemberUrls({ logUrls, snapshotUrls }: RecordedPeers): readonly string[] {
  return [...new Set([...logUrls, ...snapshotUrls])];
}

export function listOtherUrls(
  members: readonly { readonly id: string; readonly url?: string | null | undefined }[],
  { id, tls }: StartupSettings,
): readonly string[] {
  return members.flatMap((member) => (member.id !== id && member.url ? upgradeScheme(member.url, tls) : []));
}

export interface ClusterSearch {
  readonly dataDir: string;
  readonly startup: StartupSettings;
  readonly recorded: RecordedPeers;
  readonly servers: readonly string[];
  /** Whether to look at the recorded addresses too, and prefer those that answer with the recorded cluster ID. */
  readonly usesRecordedUrls: boolean;
  /** Whether `servers` come from the node's list of peers, where another cluster may have reused an address. */
  readonly areServersRemembered: boolean;
  /** Only an operator may give up data for a cluster with another ID, as after a recovery or restore. */
  readonly acceptsOtherCluster: boolean;
  readonly credentials: Credentials | undefined;
}

export interface FoundCluster {
  readonly leader: NodeStatus;
  /** Names the leader's cluster, so that no later request reaches another one. */
  readonly targetCluster: ClusterEndpoints;
}

/** Errors: those of `fetchLeaderStatus` and `requireNoForeignMember`, and `configuration` for another cluster. */
export async function findClusterToRejoin(search: ClusterSearch): Promise<FoundCluster> {
  const { recorded, credentials } = search;
  const servers = search.usesRecordedUrls ? await choosePeers(search) : search.servers;
  if (servers.length === 0) throw new RaftError('unreachable', 'None of the other members answered.');
  const leader = await fetchLeaderStatus({ servers, localCluster: undefined, credentials });
  const targetCluster = { servers, localCluster: undefined, credentials, clusterId: leader.clusterId };
  if (leader.clusterId === recorded.clusterId) return { leader, targetCluster };
  if (recorded.clusterId !== undefined && !search.acceptsOtherCluster)
    throw new RaftError('configuration', 'The other nodes belong to another cluster.', {
      suggestions: [
        // Do not suggest `--server` here: it lets a rejoin evict the other cluster's member with this ID.
        `An unrelated cluster may have reused their addresses. Only if they were recovered or restored: ${suggest('node rejoin', [{ 'data-dir': search.dataDir }])}`,
      ],
    });
  await requireNoForeignMember(targetCluster, search);
  return { leader, targetCluster };
}

/**
 * Returns those of the recorded addresses and `servers` that answer with the recorded cluster ID, because another
 * cluster may have reused any of the rest. Returns `servers` unchecked if the ID is unknown, or if none does: the
 * peers may be down, or may have a new ID after a recovery.
 */
async function choosePeers({ recorded, servers, credentials }: ClusterSearch): Promise<readonly string[]> {
  const { clusterId } = recorded;
  if (clusterId === undefined) return servers;
  const urls = [...new Set([...servers, ...listRecordedMemberUrls(recorded)])];
  const identities = await Promise.all(urls.map((url) => fetchNodeIdentity(url, credentials).catch(() => undefined)));
  const confirmedUrls = urls.filter((_, position) => identities[position]?.clusterId === clusterId);
  return confirmedUrls.length > 0 ? confirmedUrls : servers;
}

/**
 * For data that is not known to belong to the target cluster: throws if that cluster's member with the same ID may be
 * an unrelated node. Such data is no reason in itself to refuse, because a recovery or restore changes the cluster ID.
 * Errors: `already-running` if the member is up. `configuration` if it has another address, and the servers were
 * only remembered.
 */
async function requireNoForeignMember(
  targetCluster: ClusterEndpoints,
  { dataDir, startup, areServersRemembered }: ClusterSearch,
): Promise<void> {
  const member = await waitUntilMemberDown(targetCluster, startup.id);
  if (member === undefined) return;
  const problem = `The cluster at ${targetCluster.servers.join(', ')} has a node ${member.id} at ${member.url}`;
  const doubt = 'The data here may be from another cluster, or from before a recovery or restore. Nothing was changed.';
  if (member.isHeard === true)
    throw new RaftError('already-running', `${problem}, which is running. ${doubt}`, {
      suggestions: ['Check that this is the right cluster. To replace that node, stop it first.'],
    });
  if (!areServersRemembered || (member.url !== null && isOwnUrl(startup, member.url))) return;
  throw new RaftError('configuration', `${problem}. ${doubt}`, {
    suggestions: [
      suggest(
        'node rejoin',
        [{ 'data-dir': dataDir, server: 'URL' }],
        `replaces node ${member.id} in the cluster at URL`,
      ),
    ],
  });
}
