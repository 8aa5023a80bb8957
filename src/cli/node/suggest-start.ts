// Builds the commands that are suggested to the user for starting, joining and rejoining a node.

import { existsSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { toHostPort } from '../../client/addresses.ts';
import { type SuggestedFlags, suggest } from '../../lib/text/suggestion.ts';
import { isLoopback } from '../../node/host-addresses.ts';
import { getDefaultHeartbeatMs, type NodeFlags } from '../../node/node-settings.ts';
import type { NodeOptions } from '../../node/open-node.ts';
import type { EverySetting } from '../../node/startup-settings.ts';
import { MACHINE_NAMES } from '../../raft/model/machine-name.ts';
import { DEFAULT_TIMING } from '../../raft/model/timing.ts';
import { resolveCaDirectory } from './certificates.ts';
import type { RunFlags } from './run-plan.ts';

/** For a command that replaces a node whose settings were lost with its directory. */
export const OTHER_FLAGS_REASON = 'add any other flags that it had, such as --deny-file';

/** The flags that a printed join command leaves out on purpose. */
type OmittedFlag =
  // A join replaces these ways to start.
  | ('peers' | 'auto-join' | 'established' | 'cluster-id' | 'moved' | 'accept-replay')
  // The settings already show their effect.
  | ('identity-from-hostname' | 'no-deny-file' | 'forget-deny-list' | 'no-avoid-leading')
  // Only `raft cluster` and tests pass these.
  | ('supervised' | 'output-file' | 'network-file');

type KeyOfAny<Union> = Union extends unknown ? keyof Union : never;

export interface UnstartedNode {
  readonly id: string;
  readonly url: string;
}

export function isHttpsUrl(url: string): boolean {
  return url.startsWith('https:');
}

/** Returns the command that starts a node for the first time. Its certificate path works from any directory. */
export function suggestStartCommand(
  { id, url, dataDir }: UnstartedNode & { readonly dataDir: string },
  machine?: string,
): string {
  const { host, port } = toHostPort(url);
  const listen = formatListenAddress({ host, port });
  const tls = isHttpsUrl(url) ? resolve(getNodeCertificatePath(id)) : undefined;
  // The user deliberately chose a non-loopback address without TLS, which requires `--insecure`.
  const insecure = tls === undefined && !isLoopback(host);
  return suggest('node run', [{ id, 'data-dir': dataDir, listen, tls, insecure, machine }]);
}

function formatListenAddress({ host, port }: NodeOptions['listen']): string {
  return `${host.includes(':') ? `[${host}]` : host}:${port}`;
}

/** Returns the steps for a member with an empty directory. A rejoin would need the settings that were in it. */
export function suggestReplacement(settings: NodeFlags, flags: RunFlags): readonly string[] {
  const { id = 'ID', peers = [] } = settings;
  const others = [
    ...peers.flatMap((peer) => (peer.id === id ? [] : (peer.url ?? []))),
    ...(settings.join?.servers ?? []),
  ];
  const [server, tls] = [others.join(',') || 'URL-OF-A-MEMBER', settings.tls?.files.join(',')];
  return [
    'Check that its disk is mounted. If the data is gone, and the other nodes have a leader, remove this one if it is still a member, and let it join:',
    suggest('config remove', [id, { server, tls }], 'on another node'),
    suggestJoinWithSettings(settings, flags, server, 'in a service, --join replaces --peers and --established'),
    `If they have no leader: ${suggest('status', [{ server, tls }])}`,
  ];
}

/** Returns the command with which a node joins through `server`, and keeps its settings. Defaults are left out. */
export function suggestJoinWithSettings(settings: NodeFlags, flags: RunFlags, server: string, reason: string): string {
  const defaultMs = DEFAULT_TIMING.electionTimeoutMsMin;
  const { id = 'ID', name, listen, tls, allowedHosts, electionTimeoutMs = defaultMs, heartbeatMs } = settings;
  const part = settings.join?.part;
  const flagsBySetting = {
    id: { id },
    listen: { listen: listen === undefined ? 'HOST:PORT' : formatListenAddress(listen) },
    advertise: { advertise: settings.advertise },
    name: { name: name !== `node-${id}` && name },
    tls: { tls: tls?.files.join(','), 'accept-plain': tls?.acceptsPlain },
    insecure: { insecure: settings.insecure },
    // A flag cannot hold an empty list. `localhost` means the same, because it is always allowed.
    allowedHosts: { 'allowed-hosts': allowedHosts && (allowedHosts.join(',') || 'localhost') },
    denyFile: { 'deny-file': settings.denyFile },
    electionTimeoutMs: { 'election-timeout-ms': electionTimeoutMs !== defaultMs && electionTimeoutMs },
    heartbeatMs: { 'heartbeat-ms': heartbeatMs !== getDefaultHeartbeatMs(electionTimeoutMs) && heartbeatMs },
    avoidsLeading: { 'avoid-leading': settings.avoidsLeading },
    // The settings have only the machine's name, but the flag may be its file.
    machine: { machine: flags.machine ?? (settings.machine !== MACHINE_NAMES[0] && settings.machine) },
    join: { join: server, learner: part === 'learner', standby: part === 'none' },
  } satisfies EverySetting<never, SuggestedFlags>;
  type SettingFlag = KeyOfAny<(typeof flagsBySetting)[keyof EverySetting]>;
  // A new flag does not compile until it is repeated above or here, or is listed in `OmittedFlag`.
  const unsavedFlags: Record<
    Exclude<keyof RunFlags, 'data-dir' | SettingFlag | OmittedFlag>,
    SuggestedFlags[string]
  > = {
    'keep-damaged': flags['keep-damaged'],
    'no-quick-http': flags['no-quick-http'],
  };
  const kept: SuggestedFlags = Object.assign({}, ...Object.values(flagsBySetting), unsavedFlags);
  return suggest('node run', [{ id, 'data-dir': resolve(flags['data-dir']), ...kept }], reason);
}

/** Returns the command with which a node without data joins a cluster. The user fills in the placeholders. */
export function suggestJoinCommand(server = 'URL-OF-A-MEMBER', dataDir = 'DIR', machine?: string): string {
  const tls = isHttpsUrl(server) && 'FILE';
  return suggest(
    'node run',
    [{ id: 'ID', 'data-dir': dataDir, listen: 'HOST:PORT', tls, join: server, machine }],
    OTHER_FLAGS_REASON,
  );
}

/** Returns the commands that create the missing certificates of nodes with https addresses. */
export function suggestCertificateCommands(nodes: readonly UnstartedNode[]): readonly string[] {
  const nodesWithoutCertificate = nodes.filter(
    ({ id, url }) => isHttpsUrl(url) && !existsSync(getNodeCertificatePath(id)),
  );
  if (nodesWithoutCertificate.length === 0) return [];
  const hasAuthority = existsSync(join(resolveCaDirectory(undefined), 'ca.key'));
  return [
    ...(hasAuthority ? [] : [suggest('tls init')]),
    ...nodesWithoutCertificate.map(({ id, url }) => suggest('tls issue', [{ node: id, host: toHostPort(url).host }])),
  ];
}

/** Returns the path that `raft tls issue --node ID` writes to. */
export function getNodeCertificatePath(id: string): string {
  return join(resolveCaDirectory(undefined), `node-${id}.pem`);
}
