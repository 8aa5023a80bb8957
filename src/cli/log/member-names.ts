import { readFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import type { MemberHistory } from '../../inspect/entry/members.ts';
import { getDataDirectory, type LogLocation } from '../../inspect/source/locate.ts';
import { readLogIdentity } from '../../inspect/source/node-identity.ts';
import { decodeClusterFile } from '../../operate/local/cluster-format.ts';
import { CLUSTER_FILE } from '../../operate/local/names.ts';

/** Adds the names of a log's own node and of the local cluster around it. An unreadable file only costs its names. */
export async function loadMemberNames(location: LogLocation, { names }: MemberHistory): Promise<void> {
  const identity = await readLogIdentity(location).catch(() => undefined);
  if (identity !== undefined) names.set(identity.id, identity.name);
  const dataDir = getDataDirectory(location);
  if (dataDir === undefined) return;
  const cluster = await readFile(join(dirname(dataDir), CLUSTER_FILE))
    .then((bytes) => decodeClusterFile(bytes, dirname(dataDir)))
    .catch(() => undefined);
  for (const { id, name } of [...(cluster?.removed ?? []), ...(cluster?.nodes ?? [])]) names.set(id, name);
}
