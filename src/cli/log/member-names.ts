import { readFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { MemberHistory } from '../../inspect/entry/members.ts';
import { getDataDirectory, type LogLocation } from '../../inspect/source/locate.ts';
import { readLogIdentity } from '../../inspect/source/node-identity.ts';
import { decodeClusterFile } from '../../operate/local/cluster-format.ts';
import { CLUSTER_FILE } from '../../operate/local/names.ts';
import { nodeId } from '../../raft/model/brands.ts';

/** Adds the names of a log's own node and of the local cluster around it. An unreadable file only costs its names. */
export async function loadMemberNames(location: LogLocation, members = new MemberHistory()): Promise<MemberHistory> {
  const identity = await readLogIdentity(location).catch(() => undefined);
  if (identity !== undefined) members.names.set(identity.id, identity.name);
  members.initialVoters = identity?.peers.map(({ id, url }) => ({ id: nodeId(id), url, incarnation: null })) ?? [];
  const dataDir = getDataDirectory(location);
  if (dataDir === undefined) return members;
  const cluster = await readFile(join(dirname(dataDir), CLUSTER_FILE))
    .then((bytes) => decodeClusterFile(bytes, dirname(dataDir)))
    .catch(() => undefined);
  for (const { id, name } of [...(cluster?.removed ?? []), ...(cluster?.nodes ?? [])]) members.names.set(id, name);
  return members;
}
