import { resolve } from 'node:path';
import { MemberHistory } from '../../inspect/log/entry/members.ts';
import { getDataDirectory, type LogLocation } from '../../inspect/log/locate.ts';
import { readLogIdentity } from '../../inspect/log/node-identity.ts';
import { RANDOM_ID_MIN } from '../../operate/local/cluster-format.ts';
import { nodeId } from '../../raft/model/brands.ts';
import { findLocalCluster } from './find-log.ts';

/**
 * Adds the names of a log's own node, of the cluster around it, and of the cluster in `clusterDir` (`--dir`), from
 * which the log may have been copied. An unreadable file only costs its names.
 */
export async function loadMemberNames(
  location: LogLocation,
  clusterDir: string | undefined,
  members = new MemberHistory(),
): Promise<MemberHistory> {
  const identity = await readLogIdentity(location).catch(() => undefined);
  if (identity !== undefined) members.names.set(identity.id, identity.name);
  members.initialVoters = identity?.peers.map(({ id, url }) => ({ id: nodeId(id), url, incarnation: null })) ?? [];
  const dataDir = getDataDirectory(location);
  // `before-rejoin-N` is one level deeper than a data directory.
  const outerDirs = dataDir === undefined ? [] : [resolve(dataDir, '../..'), resolve(dataDir, '..')];
  for (const dir of [clusterDir, ...outerDirs]) {
    const cluster = await findLocalCluster(dir).catch(() => undefined);
    if (cluster === undefined) continue;
    // Small ids, such as 1, recur in unrelated clusters.
    for (const { id, name } of [...cluster.removed, ...cluster.nodes])
      if (cluster.clusterId === identity?.clusterId || Number(id) >= RANDOM_ID_MIN) members.names.set(id, name);
  }
  return members;
}

/** Like `loadMemberNames`, but also finds the names in another system's log, which can take a pass over it. */
export async function loadAllNames(location: LogLocation, clusterDir: string | undefined): Promise<MemberHistory> {
  const members = await loadMemberNames(location, clusterDir);
  if (location.segments[0].format !== undefined)
    await (await import('../../inspect/log/names.ts')).loadServerNames(location, members);
  return members;
}
