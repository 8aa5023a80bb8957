// Describes a local cluster from its nodes' own files, for when `cluster.json` is lost or damaged. The result gets
// saved, so it has every node or nothing: a recovery that overlooked one could lose its writes.

import { existsSync } from 'node:fs';
import { readdir, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { hasNoNodeFiles, readStartingIdentity } from '../../node/data-directory.ts';
import { readStartupSettings, type StartupSettings } from '../../node/startup-settings.ts';
import {
  LOG_DIRECTORY,
  listOldDataDirectories,
  NODE_FILE,
  STAGING_DIRECTORY,
  STARTUP_FILE,
} from '../../raft/storage/layout.ts';
import { listKnownMembers, readPredecessorIn, readSurvivor } from '../recovery/read-survivor.ts';
import {
  type Cluster,
  type ClusterNode,
  type ClusterPeer,
  findRepeat,
  getNodePaths,
  RANDOM_ID_MIN,
} from './cluster-format.ts';
import { pickSettings } from './cluster-settings.ts';
import { readLastLines } from './output.ts';
import { hasExitedAfterRemoval } from './stop-record.ts';

/** What a node prints at each start. Only this dates the start, and identifies a node whose directory is gone. */
const LISTENING_LINE = /^(\S+) info (\S+) \((\d+)\) listens on (\S+), its data is in /;

type NamedAddress = Pick<ClusterNode, 'id' | 'name' | 'url'>;
type NodeFiles = Awaited<ReturnType<typeof readNodeFiles>>;
type FoundNode = NodeFiles & { readonly address: NamedAddress };

/** Undefined unless `dir` has the outputs of nodes, each has its own id and address, and all belong to one cluster. */
export async function rebuildCluster(dir: string): Promise<Cluster | undefined> {
  const all = await listNodeFiles(dir);
  const found = all.filter((each): each is FoundNode => each.address?.name === each.name);
  const others = all.filter((each) => each.address?.name !== each.name);
  const identities = found.flatMap(({ identity }) => identity ?? []);
  const givenUpIds = found.map(({ predecessor }) => predecessor?.clusterId);
  const [clusterId, ...otherIds] = new Set(
    identities.map((each) => each.clusterId).filter((id) => !givenUpIds.includes(id)),
  );
  if (clusterId === undefined || otherIds.length > 0) return undefined;
  if (found.some((each) => each.settings !== undefined && !isFromClusterUp(each.settings))) return undefined;

  const isFound = (id: string | undefined) => found.some(({ address }) => address.id === id);
  // Files that repeat a node's id under another name are a copy. Any others could be all that is left of a member.
  const unknown = others.filter(({ identity, address }) => !isFound(identity?.id ?? address?.id));
  if (unknown.some(({ hasData }) => hasData)) return undefined;
  const sharing = found.filter((node) => listAtAddress(found, node).length > 1);
  // Every command rebuilds the cluster until the file is replaced, so the logs are read only to settle a doubt.
  const memberIds = unknown.length + sharing.length > 0 ? await readMemberIds(found, clusterId) : undefined;
  if (unknown.length > 0 && memberIds?.every(isFound) !== true) return undefined;
  const dropped = sharing.filter((node) => hasGivenUpAddress(node, found, memberIds));
  const kept = found.filter((node) => !dropped.includes(node));

  const initialPeers = identities.find(({ peers }) => peers.length > 0)?.peers ?? [];
  const nodes = kept.map((node) => toClusterNode(node, initialPeers));
  // A node that was removed or stayed down has missed later changes to the settings.
  const [settings] = kept.toSorted((a, b) => b.startedAtMs - a.startedAtMs).flatMap((node) => node.settings ?? []);
  if (settings === undefined || findRepeat(nodes) !== undefined) return undefined;
  const removed = dropped.map(({ address: { id }, name }) => ({ id, name }));
  return { dir, clusterId, machine: settings.machine, ...pickSettings(settings), initialPeers, nodes, removed };
}

function listAtAddress(found: readonly FoundNode[], node: FoundNode): readonly FoundNode[] {
  return found.filter(({ address }) => address.url === node.address.url);
}

/** A new node can get the port of a removed one. The port belongs to the member, or else to a node that is joining. */
function hasGivenUpAddress(
  node: FoundNode,
  found: readonly FoundNode[],
  memberIds: readonly string[] | undefined,
): boolean {
  if (memberIds === undefined) return node.hasLeft;
  const members = listAtAddress(found, node).filter(({ address }) => memberIds.includes(address.id));
  const isJoining = node.settings?.join !== undefined || (node.wasEmptied && !node.hasData);
  return members.length > 0 ? !members.includes(node) : !isJoining;
}

/** Returns the members in the newest log. Undefined if the voters without an intact log could have changed them. */
async function readMemberIds(found: readonly FoundNode[], clusterId: string): Promise<readonly string[] | undefined> {
  const read = await Promise.all(found.map(({ name, paths }) => readSurvivor(name, paths.dataDir).catch(() => [])));
  const logs = read.flat().filter(({ identity, damage }) => identity.clusterId === clusterId && damage === undefined);
  const [newest] = logs.toSorted((a, b) => Number(b.lastTerm - a.lastTerm || b.lastIndex - a.lastIndex));
  if (newest === undefined) return undefined;
  const voters = newest.configuration?.voters ?? newest.identity.peers;
  const unread = voters.filter(({ id }) => !logs.some(({ identity }) => identity.id === id));
  return unread.length > voters.length / 2 ? undefined : listKnownMembers(newest).map(({ id }) => id);
}

function toClusterNode(node: FoundNode, initialPeers: readonly ClusterPeer[]): ClusterNode {
  const { address, paths, settings, identity, wasEmptied, hasData } = node;
  const hasPeers = identity === undefined ? !wasEmptied && settings?.join === undefined : identity.peers.length > 0;
  const isInitial = hasPeers && initialPeers.some(({ id }) => id === address.id);
  const part = settings?.hasJoinedAsLearner === true || settings?.join?.part === 'learner' ? 'learner' : 'voter';
  return { ...address, ...paths, established: hasPeers || hasData, joins: isInitial ? null : part };
}

async function listNodeFiles(dir: string): Promise<readonly NodeFiles[]> {
  const entries = await readdir(dir).catch(() => []);
  const withOutput = entries.flatMap((entry) => /^(.+)\.out$/.exec(entry)?.[1] ?? []);
  if (withOutput.length === 0) return [];
  const withData = entries.filter((entry) =>
    [NODE_FILE, LOG_DIRECTORY].some((name) => existsSync(join(dir, entry, name))),
  );
  const names = [...new Set([...withOutput, ...withData])].sort((a, b) => a.localeCompare(b, 'en', { numeric: true }));
  const all = await Promise.all(names.map((name) => readNodeFiles(dir, name)));
  // A copy under another name, such as the files of a removed node whose name was reused, is no node.
  return all.filter(({ name, ownName = name }) =>
    withOutput.includes(name) ? !/-removed-\d+$/.test(name) : ownName === name,
  );
}

async function readNodeFiles(dir: string, name: string) {
  const paths = getNodePaths(dir, name);
  const { dataDir } = paths;
  const settings = await readStartupSettings(dataDir).catch(() => undefined);
  const identity = await readStartingIdentity(dataDir);
  const lastStart = await findLastStart(paths.outputPath);
  const savedAtMs = (await stat(join(dataDir, STARTUP_FILE)).catch(() => undefined))?.mtimeMs ?? 0;
  return {
    name,
    ownName: identity?.name ?? settings?.name,
    paths,
    settings: settings?.name === name ? settings : undefined,
    /** A start saves only changed settings, and the output may have lost its line. */
    startedAtMs: Math.max(savedAtMs, lastStart?.atMs ?? 0),
    address: settings?.name === name ? toAddress(settings) : lastStart?.address,
    identity,
    hasData: identity !== undefined || !(await hasNoNodeFiles(dataDir)),
    hasLeft: await hasExitedAfterRemoval({ name, ...paths }),
    predecessor: (await readPredecessorIn(dataDir)) ?? (await readPredecessorIn(join(dataDir, STAGING_DIRECTORY))),
    /** By a rejoin or a recovery, after which the node joins. */
    wasEmptied: listOldDataDirectories(await readdir(dataDir).catch(() => [])).length > 0,
  };
}

/** Nodes that were started by hand can have the same layout, but hardly also these settings. */
function isFromClusterUp({ id, allowedHosts = [] }: StartupSettings): boolean {
  return allowedHosts.includes('localhost') && BigInt(id) >= RANDOM_ID_MIN;
}

function toAddress({ id, name, listen, tls }: StartupSettings): NamedAddress {
  return { id, name, url: `${tls === undefined ? 'http' : 'https'}://${listen.host}:${listen.port}` };
}

async function findLastStart(path: string): Promise<{ address: NamedAddress; atMs: number } | undefined> {
  const lines = await readLastLines(path, Number.POSITIVE_INFINITY).catch(() => []);
  const [, time = '', name = '', id, url] =
    lines.map((line) => LISTENING_LINE.exec(line)).findLast((match) => match !== null) ?? [];
  return id === undefined || url === undefined
    ? undefined
    : { address: { id, name, url }, atMs: Date.parse(time) || 0 };
}
