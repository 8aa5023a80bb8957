// Describes a local cluster from its nodes' own files, for when `cluster.json` is lost or damaged. The result gets
// saved, so it has every node or nothing: a recovery that overlooked one could lose its writes.

import { existsSync } from 'node:fs';
import { readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { hasNoNodeFiles, readStartingIdentity } from '../../node/data-directory.ts';
import { readStartupSettings, type StartupSettings } from '../../node/startup-settings.ts';
import { LOG_DIRECTORY, listOldDataDirectories, NODE_FILE, STAGING_DIRECTORY } from '../../raft/storage/layout.ts';
import { readPredecessorIn } from '../recovery/read-survivor.ts';
import { type Cluster, type ClusterNode, type ClusterPeer, getNodePaths, RANDOM_ID_MIN } from './cluster-format.ts';
import { pickSettings } from './cluster-settings.ts';
import { readLastLines } from './output.ts';

/** What a node prints at each start. Only this identifies one whose directory is gone. */
const LISTENING_LINE = /^\S+ info \S+ \((\d+)\) listens on (\S+), its data is in /;

/** Undefined unless `dir` has the outputs of nodes, each can be identified, and all belong to one cluster. */
export async function rebuildCluster(dir: string): Promise<Cluster | undefined> {
  const entries = await readdir(dir).catch(() => []);
  const withOutput = entries.flatMap((entry) => /^(.+)\.out$/.exec(entry)?.[1] ?? []);
  const withData = entries.filter((entry) =>
    [NODE_FILE, LOG_DIRECTORY].some((name) => existsSync(join(dir, entry, name))),
  );
  const names = [...new Set([...withOutput, ...withData])].sort((a, b) => a.localeCompare(b, 'en', { numeric: true }));
  const all = await Promise.all(names.map((name) => readNodeFiles(dir, name)));
  // A copy under another name, such as the files of a removed node whose name was reused, is no node.
  const found = all.filter(({ name, ownName = name }) =>
    withOutput.includes(name) ? !/-removed-\d+$/.test(name) : ownName === name,
  );
  const identities = found.flatMap(({ identity }) => identity ?? []);
  const givenUpIds = found.map(({ predecessor }) => predecessor?.clusterId);
  const [clusterId, ...otherIds] = new Set(
    identities.map((each) => each.clusterId).filter((id) => !givenUpIds.includes(id)),
  );
  const settings = found.find((each) => each.settings !== undefined)?.settings;
  if (withOutput.length === 0 || clusterId === undefined || otherIds.length > 0 || settings === undefined)
    return undefined;
  if (found.some((each) => each.settings !== undefined && !isFromClusterUp(each.settings))) return undefined;
  const initialPeers = identities.find(({ peers }) => peers.length > 0)?.peers ?? [];
  const nodes: ClusterNode[] = [];
  for (const { name, paths, settings, identity, wasEmptied } of found) {
    const address = settings === undefined ? await findAddressInOutput(paths.outputPath) : toAddress(settings);
    if (address === undefined) return undefined;
    const hasPeers = identity === undefined ? !wasEmptied && settings?.join === undefined : identity.peers.length > 0;
    const isInitial = hasPeers && initialPeers.some(({ id }) => id === address.id);
    const part = settings?.hasJoinedAsLearner === true || settings?.join?.part === 'learner' ? 'learner' : 'voter';
    const established = hasPeers || identity !== undefined || !(await hasNoNodeFiles(paths.dataDir));
    nodes.push({ ...address, name, ...paths, established, joins: isInitial ? null : part });
  }
  return { dir, clusterId, machine: settings.machine, ...pickSettings(settings), initialPeers, nodes, removed: [] };
}

async function readNodeFiles(dir: string, name: string) {
  const paths = getNodePaths(dir, name);
  const { dataDir } = paths;
  const settings = await readStartupSettings(dataDir).catch(() => undefined);
  const identity = await readStartingIdentity(dataDir);
  return {
    name,
    ownName: identity?.name ?? settings?.name,
    paths,
    settings: settings?.name === name ? settings : undefined,
    identity,
    predecessor: (await readPredecessorIn(dataDir)) ?? (await readPredecessorIn(join(dataDir, STAGING_DIRECTORY))),
    /** By a rejoin or a recovery, after which the node joins. */
    wasEmptied: listOldDataDirectories(await readdir(dataDir).catch(() => [])).length > 0,
  };
}

/** Nodes that were started by hand can have the same layout, but hardly also these settings. */
function isFromClusterUp({ id, allowedHosts = [] }: StartupSettings): boolean {
  return allowedHosts.includes('localhost') && BigInt(id) >= RANDOM_ID_MIN;
}

function toAddress({ id, listen, tls }: StartupSettings): ClusterPeer {
  return { id, url: `${tls === undefined ? 'http' : 'https'}://${listen.host}:${listen.port}` };
}

async function findAddressInOutput(path: string): Promise<ClusterPeer | undefined> {
  const lines = await readLastLines(path, Number.POSITIVE_INFINITY).catch(() => []);
  const [, id, url] = lines.map((line) => LISTENING_LINE.exec(line)).findLast((match) => match !== null) ?? [];
  return id === undefined || url === undefined ? undefined : { id, url };
}
