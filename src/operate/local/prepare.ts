import { isDeepStrictEqual } from 'node:util';
import { fetchNodeStatuses } from '../../client/fetch-statuses.ts';
import { RaftError } from '../../lib/errors.ts';
import { STATUS_TIMEOUT_MS } from '../../lib/limits.ts';
import { type SuggestedFlags, suggest } from '../../lib/text/suggestion.ts';
import { createCluster, editCluster, readCluster } from './cluster-file.ts';
import type { Cluster, ClusterNode } from './cluster-format.ts';
import { requireSameMachine } from './cluster-machine.ts';
import { type ClusterSettings, pickSettings, toSettingFlags } from './cluster-settings.ts';
import { readLocalClusterStatus } from './cluster-status.ts';
import { isTlsNode } from './cluster-tls.ts';
import { isShadowed } from './copied-cluster.ts';
import { countMembers, listNodesToStart } from './current-members.ts';
import { findFreePorts, isPortFree, PORT_MAX } from './free-ports.ts';
import { listLiveNodes, type ProcessLookup } from './node-process.ts';
import { canResumeRestore } from './unfinished.ts';

/** The flags of `raft cluster up`. `count` and `basePort` are ignored if the cluster already exists. */
export interface ClusterUpOptions extends ClusterSettings {
  readonly dir: string;
  /** Number of nodes, 1 to `MEMBERS_MAX`. */
  readonly count: number | undefined;
  /** The first node's port; the other nodes get the next ones. 0 chooses random free ports. */
  readonly basePort: number | undefined;
  /** The name of the state machine that the nodes run. */
  readonly machine: string | undefined;
  readonly machineFile?: string | undefined;
  readonly tls?: boolean;
  /** A restore needs a new cluster, or one whose restore was interrupted. */
  readonly isRestore?: boolean;
}

export const CLUSTER_DEFAULTS = { count: 5, basePort: 7600, machine: 'kv' } as const;

/**
 * Reads or creates a cluster, and checks that its nodes can start. Throws `already-running`, `address-in-use`, or
 * `configuration` if the directory contains unrelated files or a cluster that contradicts the flags.
 */
export async function prepareCluster(options: ClusterUpOptions, processLookup?: ProcessLookup): Promise<Cluster> {
  const existing = await readCluster(options.dir);
  if (existing === undefined) return await createNewCluster(options);
  if (options.isRestore === true && !canResumeRestore(existing))
    throw new RaftError('configuration', `${existing.dir} already has a cluster.`, {
      suggestions: [
        'Choose a new directory: --dir DIR --base-port 0',
        `Or start it with the data that it has: ${suggest('cluster up')}`,
      ],
    });
  assertFlagsMatchCluster(existing, options);
  await assertNoNodeRunning(existing, options, processLookup);
  const ignored = compareLayout(existing, options).hasOtherPorts ? '--base-port applies only to a new cluster. ' : '';
  const advice = (await isShadowed(existing, STATUS_TIMEOUT_MS))
    ? 'One directory is probably a copy of the other. To start this one, first stop the running cluster.'
    : `Start the other nodes: ${suggest('cluster start')}`;
  // A removed node needs no port. Finding such nodes reads the logs, so do it only if a port is in use.
  if ((await Promise.all(existing.nodes.map(getNodePort).map(isPortFree))).includes(false))
    await assertPortsFree((await listNodesToStart(existing)).map(getNodePort), `${ignored}${advice}`);
  return existing;
}

/** Returns the cluster if any of its nodes runs. Throws `configuration` if a start could not give it these settings. */
export async function findRunningCluster(options: ClusterUpOptions): Promise<Cluster | undefined> {
  const cluster = await readCluster(options.dir);
  if (cluster === undefined) return undefined;
  const isRunning = (await listLiveNodes(cluster)).length > 0;
  const memberCount = compareLayout(cluster, options).hasOtherSize ? await countMembers(cluster) : undefined;
  requireSameSettings(cluster, options, isRunning, memberCount);
  return isRunning ? cluster : undefined;
}

export function requireSameSettings(
  cluster: Cluster,
  options: ClusterUpOptions,
  isRunning: boolean,
  memberCount?: number,
): void {
  assertFlagsMatchCluster(cluster, options);
  const { machineFile = cluster.machineFile } = options;
  const changedFlags = Object.entries(toSettingFlags(options, cluster)).map(([flag, value]) => `--${flag} ${value}`);
  const differing = [
    ...compareLayout(cluster, options, memberCount).differing,
    ...(isRunning ? changedFlags : []),
    ...(isRunning && machineFile !== cluster.machineFile ? [`--machine ${machineFile}`] : []),
  ];
  if (differing.length === 0) return;
  throw new RaftError(
    'configuration',
    `The cluster in ${cluster.dir} does not match ${differing.join(' or ')}. Nothing was changed.`,
    {
      suggestions: [
        suggest('cluster status', [], 'shows its nodes'),
        'Or create another one: add --base-port 0 --dir DIR',
      ],
    },
  );
}

/** Compares the flags that apply only to a new cluster with an existing one. */
export function compareLayout(
  { nodes, initialPeers }: Cluster,
  { count, basePort }: Pick<ClusterUpOptions, 'count' | 'basePort'>,
  memberCount = nodes.length,
) {
  // Accept the initial size too, so that the command that created the cluster stays valid after a resize.
  const hasOtherSize = count !== undefined && ![memberCount, initialPeers.length].includes(count);
  const firstPort = getNodePort(initialPeers[0] ?? { url: '' });
  // `--base-port 0` asks for any free ports, so it matches every cluster.
  const hasOtherPorts = basePort !== undefined && basePort !== 0 && basePort !== firstPort;
  const differing = [...(hasOtherSize ? [`-n ${count}`] : []), ...(hasOtherPorts ? [`--base-port ${basePort}`] : [])];
  return { hasOtherSize, hasOtherPorts, firstPort, differing };
}

/** Saves the given settings, which each node gets at its next start, and keeps the others. */
export async function saveSettings(cluster: Cluster, settings: ClusterSettings): Promise<void> {
  await editCluster(cluster, async (current) => {
    const updated = { ...current, ...pickSettings(settings) };
    return isDeepStrictEqual(updated, current) ? current : updated;
  });
}

async function createNewCluster(options: ClusterUpOptions): Promise<Cluster> {
  const { dir, machine = CLUSTER_DEFAULTS.machine, machineFile, tls = false, isRestore = false } = options;
  const ports = await choosePorts(
    options.count ?? CLUSTER_DEFAULTS.count,
    options.basePort ?? CLUSTER_DEFAULTS.basePort,
  );
  return createCluster(dir, { machine, machineFile, tls, ports, isRestore });
}

async function choosePorts(count: number, basePort: number): Promise<readonly number[]> {
  if (basePort === 0) return findFreePorts(count);
  if (basePort + count - 1 > PORT_MAX) {
    throw new RaftError('usage', `${count} nodes from port ${basePort} would need ports above ${PORT_MAX}.`, {
      suggestions: ['Choose free ports: --base-port 0'],
    });
  }
  const ports = Array.from({ length: count }, (_, position) => basePort + position);
  await assertPortsFree(ports, 'Choose free ports: --base-port 0');
  return ports;
}

/** Rejects flags that would be misleading to ignore: another state machine, or `--tls` for a plaintext cluster. */
function assertFlagsMatchCluster(cluster: Cluster, { machine, machineFile, tls }: ClusterUpOptions): void {
  if (machine !== undefined) requireSameMachine(cluster, { machine, machineFile });
  if (tls === true && !cluster.nodes.some(isTlsNode))
    throw new RaftError('configuration', `The cluster in ${cluster.dir} does not use TLS.`, {
      suggestions: [`Continue with it: ${suggest('cluster up')}`, 'Or create another one: add --base-port 0 --dir DIR'],
    });
}

async function assertNoNodeRunning(
  cluster: Cluster,
  { machineFile, ...settings }: ClusterUpOptions,
  processLookup: ProcessLookup | undefined,
): Promise<void> {
  const running = await listLiveNodes(cluster, processLookup);
  if (running.length === 0) return;
  const changedFlags = toSettingFlags(settings, cluster);
  const { nodes } = await readLocalClusterStatus(cluster, cluster.nodes);
  const hasStoppedMember = nodes.some(({ state, removed }) => state === 'stopped' && !removed);
  const names = running.map((node) => node.name).join(', ');
  throw new RaftError('already-running', `The cluster in ${cluster.dir} is already running: ${names}.`, {
    suggestions: [
      ...(hasStoppedMember ? [`Start the other nodes: ${suggest('cluster start')}`] : []),
      ...(machineFile === undefined
        ? []
        : [`Upgrade it node by node: ${suggest('cluster restart', [{ machine: machineFile }])}`]),
      Object.keys(changedFlags).length === 0
        ? `Stop it: ${suggest('cluster down')}`
        : `To change its settings: ${suggest('cluster down')} && ${suggest('cluster up', [{ ...changedFlags }])}`,
    ],
  });
}

async function assertPortsFree(ports: readonly number[], suggestion: string): Promise<void> {
  const isFree = await Promise.all(ports.map(isPortFree));
  const takenPort = ports.find((_, position) => isFree[position] === false);
  if (takenPort === undefined) return;
  const error = createPortInUseError(takenPort, 'no node was started', suggestion);
  const server = `127.0.0.1:${takenPort}`;
  const [status] = await fetchNodeStatuses([`http://${server}`], {});
  if (status === undefined) throw error;
  throw new RaftError(error.code, `${error.message} A raft node answers there, perhaps started in another directory.`, {
    suggestions: [`Use its cluster: ${suggest('top', [{ server }])}`, ...error.suggestions],
  });
}

/** `consequence` is a clause such as `no node was started`. */
export function createPortInUseError(port: number, consequence: string, ...suggestions: readonly string[]): RaftError {
  return new RaftError('address-in-use', `Port ${port} on 127.0.0.1 is in use: ${consequence}.`, {
    suggestions: [`ss -ltnp 'sport = :${port}'   # shows the process that uses it`, ...suggestions],
  });
}

export function getNodePort(node: Pick<ClusterNode, 'url'>): number {
  return Number(new URL(node.url).port);
}

/** Returns the `raft cluster up` flags that give a new cluster the same settings and state machine as this one. */
export function getInheritedFlags({ nodes, machine, machineFile, ...settings }: Cluster): SuggestedFlags {
  return {
    tls: nodes.some(isTlsNode),
    machine: machine !== CLUSTER_DEFAULTS.machine && (machineFile ?? machine),
    // `raft cluster up` has no flag for the allowed hosts.
    ...toSettingFlags({ ...settings, allowedHosts: undefined }, {}),
  };
}
