// The types of a local cluster, and their encoding in `cluster.json`.

import { join, relative, resolve } from 'node:path';
import { RaftError } from '../../lib/errors.ts';
import { isObjectOrArray, tryParseJson } from '../../lib/json.ts';
import { MEMBERS_MAX } from '../../lib/limits.ts';
import { describeInvalidJson } from '../../lib/text/error-place.ts';
import { listMisspelledKeys } from '../../lib/text/misspelled-keys.ts';
import { decodeTextFile } from '../../lib/text/text-encoding.ts';
import type { Credentials } from '../../net/tls/credentials.ts';
import { parseNodeId } from '../../raft/model/brands.ts';
import { type ClusterSettings, findInvalidSetting, pickSettings, SETTING_KEYS } from './cluster-settings.ts';
import { CLUSTER_FILE } from './names.ts';

const FORMAT_VERSION = 1;

/** Generated ids are at least this large. A double cannot hold them, so tools that round ids fail visibly. */
export const RANDOM_ID_MIN: bigint = 1n << 63n;

/** A cluster that `raft cluster` runs on this host: the content of `cluster.json`, with absolute paths. */
export interface Cluster extends ClusterSettings {
  readonly dir: string;
  readonly clusterId: string;
  /** The name of the state machine that the nodes run. */
  readonly machine: string;
  /** The absolute path of the state machine's source file. Undefined for a built-in machine. */
  readonly machineFile?: string | undefined;
  /**
   * The members at creation, including any that were removed since. The initial nodes always get this list as
   * `--peers`, because a node refuses to start if the list has changed since its data directory was created.
   */
  readonly initialPeers: readonly ClusterPeer[];
  /** The current nodes: initial ones, and those that joined later. */
  readonly nodes: readonly ClusterNode[];
  /** Nodes that were removed. Their names are retained because their ids still appear in the output of other nodes. */
  readonly removed: readonly Pick<ClusterNode, 'id' | 'name'>[];
  /** The command that is replacing the nodes' files, or was interrupted. */
  readonly unfinished?: { readonly type: 'restore' } | UnfinishedRecovery | undefined;
  /** The admin certificate that CLI commands use. Undefined for a cluster without TLS. Not stored in the file. */
  readonly credentials?: Credentials | undefined;
}

export interface UnfinishedRecovery {
  readonly type: 'recovery';
  readonly survivorId: string;
  /** The id of the new cluster. */
  readonly clusterId: string;
  readonly safeThrough: string;
  /** The data of the other nodes that the recovery gives up: see `readGenerations`. */
  readonly replaces: readonly string[];
}

export interface ClusterPeer {
  /** A uint64 in decimal. */
  readonly id: string;
  /** Base URL, without a trailing slash. */
  readonly url: string;
}

export interface ClusterNode extends ClusterPeer {
  /** `node1`, `node2` and so on. */
  readonly name: string;
  readonly dataDir: string;
  /** Whether the node has ever had data. If so, an empty data directory means that the data was lost. */
  readonly established: boolean;
  /** The role in which the node joined the running cluster. Null for an initial node. */
  readonly joins: 'voter' | 'learner' | null;
  /** The file that receives the node's stdout and stderr. */
  readonly outputPath: string;
}

/** A node as stored in `cluster.json`. Paths are relative, so that the directory can be moved. */
interface StoredNode extends Omit<ClusterNode, 'outputPath' | 'joins'> {
  readonly joins?: ClusterNode['joins'];
}

interface StoredCluster extends Omit<Cluster, 'dir' | 'nodes' | 'removed' | 'credentials'> {
  readonly nodes: readonly StoredNode[];
  readonly removed?: Cluster['removed'];
}

export function encodeClusterFile({ dir, nodes, credentials: _, ...cluster }: Cluster): string {
  const stored: StoredCluster = {
    ...cluster,
    nodes: nodes.map(({ outputPath: _, ...node }) => ({ ...node, dataDir: relative(dir, node.dataDir) })),
  };
  return `${JSON.stringify({ formatVersion: FORMAT_VERSION, ...stored }, null, 2)}\n`;
}

/** Decodes and validates the `cluster.json` of `dir`, which users may have edited by hand. Throws `configuration`. */
export function decodeClusterFile(bytes: Uint8Array, dir: string): Cluster {
  const json = tryParseJson(decodeTextFile(bytes));
  const reason = json === undefined ? `it is not JSON: ${describeInvalidJson(bytes)}` : describeInvalidContent(json);
  if (reason !== undefined) {
    throw new RaftError('configuration', `Could not use ${join(dir, CLUSTER_FILE)}: ${reason}.`, {
      suggestions: ['Correct the file, restore it from a copy, or choose another directory: --dir DIR'],
    });
  }
  const stored = json as unknown as StoredCluster;
  const { clusterId, machine, machineFile, initialPeers, removed = [] } = stored;
  const nodes = stored.nodes.map(({ joins = null, ...node }) => ({
    ...node,
    joins,
    ...getNodePaths(dir, node.name, node.dataDir),
  }));
  const settings = { machine, machineFile, ...pickSettings(stored) };
  return { dir, clusterId, ...settings, initialPeers, nodes, removed, unfinished: stored.unfinished };
}

/** Returns a warning for each key of a valid file that decoding ignores, but that resembles a known one. */
export function describeMisspelledKeys(bytes: Uint8Array, path: string): readonly string[] {
  const known = [...Object.keys(CLUSTER_CHECKS), ...SETTING_KEYS];
  return listMisspelledKeys(tryParseJson(decodeTextFile(bytes)) ?? {}, known, `In ${path}, raft`);
}

/** Whether a file that cannot be decoded may be the intact file of a later release. */
export function hasOtherFormat(bytes: Uint8Array): boolean {
  const stored = tryParseJson(decodeTextFile(bytes));
  return isObjectOrArray(stored) && Number(stored.formatVersion) > FORMAT_VERSION;
}

/** Returns an id or an address that several nodes have. */
export function findRepeat(nodes: readonly ClusterPeer[]): string | undefined {
  return nodes.flatMap(({ id, url }) => [id, url]).find((value, position, all) => all.indexOf(value) < position);
}

export function getNodePaths(
  dir: string,
  name: string,
  dataDir: string = name,
): Pick<ClusterNode, 'dataDir' | 'outputPath'> {
  return { dataDir: resolve(dir, dataDir), outputPath: join(dir, `${name}.out`) };
}

/** Node names are also used as file names. */
export function isNodeName(text: string): boolean {
  return /^[\w.-]+$/.test(text);
}

type Checks<Key extends string = string> = Readonly<Record<Key, (value: unknown) => boolean>>;

const isString = (value: unknown) => typeof value === 'string';

const CLUSTER_CHECKS: Checks<'formatVersion' | Exclude<keyof StoredCluster, keyof ClusterSettings>> = {
  formatVersion: (version) => version === FORMAT_VERSION,
  clusterId: isString,
  machine: isString,
  machineFile: (path = '') => isString(path),
  initialPeers: Array.isArray,
  nodes: (nodes) => Array.isArray(nodes) && nodes.length > 0 && nodes.length <= MEMBERS_MAX,
  removed: (nodes = []) => Array.isArray(nodes),
  unfinished: () => true,
};

const PEER_CHECKS: Checks<keyof ClusterPeer> = {
  id: (id) => isString(id) && parseNodeId(id) !== undefined,
  url: (url) => isString(url) && URL.canParse(url),
};

const NODE_CHECKS: Checks<keyof StoredNode> = {
  ...PEER_CHECKS,
  name: (name) => isString(name) && isNodeName(name),
  dataDir: isString,
  established: (value) => typeof value === 'boolean',
  joins: (part = null) => part === null || part === 'voter' || part === 'learner',
};

/** Returns a clause that names the first wrong key. Undefined if the value is a `StoredCluster`. */
function describeInvalidContent(json: unknown): string | undefined {
  if (!isObjectOrArray(json)) return 'it is not a JSON object';
  if (Number(json.formatVersion) > FORMAT_VERSION) return 'its formatVersion is from a later version of raft';
  const listInvalidItems = (key: string, checks: Checks) =>
    (Array.isArray(json[key]) ? json[key] : []).flatMap((item, position) =>
      listInvalidKeys(item, checks).map((itemKey) => `${key}[${position}].${itemKey}`),
    );
  const [key] = [
    ...listInvalidKeys(json, CLUSTER_CHECKS),
    ...listInvalidItems('initialPeers', PEER_CHECKS),
    ...listInvalidItems('nodes', NODE_CHECKS),
    ...listInvalidItems('removed', { id: isString, name: isString }),
    findInvalidSetting(json),
  ];
  return key && `it has no valid value for ${key}`;
}

function listInvalidKeys(value: unknown, checks: Checks): readonly string[] {
  return Object.entries(checks).flatMap(([key, isValid]) => (isObjectOrArray(value) && isValid(value[key]) ? [] : key));
}
