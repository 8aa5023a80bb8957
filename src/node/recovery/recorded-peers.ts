// Finds a rejoining node's peers in its own, possibly damaged, log and snapshots.

import { fetchNodeIdentity } from '../../client/node-identity.ts';
import type { Credentials } from '../../net/tls/credentials.ts';
import { listAllMembers } from '../../raft/model/configuration.ts';
import { NodeDisk } from '../../raft/storage/node-disk.ts';
import { readLastMembers } from '../../raft/storage/scan-log.ts';
import { SnapshotFiles } from '../../raft/storage/snapshots.ts';
import { readNodeIdentity } from '../data-directory.ts';
import { upgradeScheme } from '../own-address.ts';
import type { StartupSettings } from '../startup-settings.ts';

export interface RecordedPeers {
  /** From `node.json` or, if that is damaged, from the newest snapshot. */
  readonly clusterId: string | undefined;
  /** Can include former members. */
  readonly urls: readonly string[];
}

/** Reads the newest snapshot as well as the log, because compaction removes configuration entries. */
export async function readRecordedPeers(dataDir: string, { id, tls }: StartupSettings): Promise<RecordedPeers> {
  const disk = await NodeDisk.create(dataDir).catch(() => undefined);
  if (disk === undefined) return { clusterId: undefined, urls: [] };
  const snapshot = await new SnapshotFiles(disk).findNewestInfo().catch(() => undefined);
  const members = [
    ...(await readLastMembers(disk)),
    ...(snapshot ? listAllMembers(snapshot.configuration.configuration) : []),
  ];
  const urls = members.flatMap((member) => (member.id !== id && member.url ? upgradeScheme(member.url, tls) : []));
  return { clusterId: (await readNodeIdentity(dataDir))?.clusterId ?? snapshot?.clusterId, urls: [...new Set(urls)] };
}

/**
 * Returns those of the recorded addresses and `fallbackUrls` that answer with the recorded cluster ID, because another
 * cluster may have reused any of the rest. Returns `fallbackUrls` unchecked if the ID is unknown, or if none does: the
 * peers may be down, or may have a new ID after a recovery.
 */
export async function choosePeers(
  recorded: RecordedPeers,
  fallbackUrls: readonly string[],
  credentials: Credentials | undefined,
): Promise<readonly string[]> {
  const { clusterId } = recorded;
  if (clusterId === undefined) return fallbackUrls;
  const urls = [...new Set([...fallbackUrls, ...recorded.urls])];
  const identities = await Promise.all(urls.map((url) => fetchNodeIdentity(url, credentials).catch(() => undefined)));
  const confirmedUrls = urls.filter((_, position) => identities[position]?.clusterId === clusterId);
  return confirmedUrls.length > 0 ? confirmedUrls : fallbackUrls;
}
