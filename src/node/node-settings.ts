// Derives a node's settings from the flags of `raft node run` or the options of `startNode`, and from the settings
// saved at its last start.

import { existsSync } from 'node:fs';
import { join as joinPath, resolve } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { type HostPort, toHostPort } from '../client/addresses.ts';
import { createUsageError, RaftError } from '../lib/errors.ts';
import { isWildcardUrl } from '../lib/node-url.ts';
import type { NodeId } from '../raft/model/brands.ts';
import type { PeerAddress } from '../raft/model/configuration.ts';
import {
  describeMismatch,
  isBuiltInName,
  MACHINE_NAMES,
  suggestMachine,
  WrongMachineError,
} from '../raft/model/machine-name.ts';
import { DEFAULT_TIMING } from '../raft/model/timing.ts';
import { LOG_DIRECTORY, NODE_FILE, STAGING_DIRECTORY } from '../raft/storage/layout.ts';
import { isLoopback, requireLoopback } from './host-addresses.ts';
import type { NodeOptions } from './open-node.ts';
import { chooseOwnUrl } from './own-address.ts';
import { SAVED_KEYS, type StartupSettings } from './startup-settings.ts';

/** The resolved settings of a node. `advertise`, the URL at which peers reach it, may still be undefined. */
type NodeSettings = StartupSettings & Pick<NodeOptions, 'peers' | 'bootstrapsByToken'>;

/** The flags of `raft node run`. Each has been validated on its own, but not against the others. */
export type NodeFlags = {
  readonly [Key in Exclude<keyof NodeSettings, 'denyFile' | 'avoidsLeading' | 'bootstrapsByToken'>]?:
    | NodeSettings[Key]
    | undefined;
} & {
  /** False unsets the saved file. */
  readonly denyFile?: string | false | undefined;
  readonly avoidsLeading?: boolean | undefined;
  /** Whether an empty directory is reported as lost data, and so founds nothing. */
  readonly isEstablished?: boolean | undefined;
};

/** Formats a setting for a message, as a CLI flag or as a `startNode` option. `name` is the flag without `--`. */
export type SettingFormatter = (name: string, value?: string | number) => string;

const formatFlag: SettingFormatter = (name, value) => (value === undefined ? `--${name}` : `--${name} ${value}`);

/** Fills in missing flags from the node's last start, and validates them. Errors: `usage`, `configuration`. */
export function resolveNodeSettings(
  flags: NodeFlags,
  savedSettings: StartupSettings | undefined,
  dataDir: string,
  format = formatFlag,
): NodeSettings {
  const id = flags.id ?? savedSettings?.id;
  if (id === undefined)
    throw createUsageError('A new node needs an id.', [
      `If this node has run before, check that ${dataDir} is the right directory, and that its disk is mounted.`,
      `Otherwise add ${format('id', 1)}, or another number.`,
    ]);
  const machine = flags.machine ?? getDefaultMachine(savedSettings);
  requireSavedMachine(machine, savedSettings, format);
  if (flags.join !== undefined && flags.peers !== undefined)
    throw createUsageError(
      `Use ${format('peers')} to start a new cluster, or ${format('join')} to join a running one, not both.`,
    );
  // The saved advertise address is no longer valid if the listen address has changed.
  const hasListenChanged = flags.listen !== undefined && !isDeepStrictEqual(flags.listen, savedSettings?.listen);
  const advertise = flags.advertise ?? (hasListenChanged ? undefined : savedSettings?.advertise);
  const selfUrl = findSelfUrlInPeers(flags.peers, id, flags.advertise, format) ?? advertise;
  const listen = flags.listen ?? savedSettings?.listen ?? deriveListenAddress(selfUrl, format);
  const insecure = flags.insecure === true || (flags.tls === undefined && savedSettings?.insecure === true);
  const tls = flags.tls ?? (insecure ? undefined : savedSettings?.tls);
  if (tls === undefined && !insecure) requireLoopback(listen, format('tls', 'FILE'), format('insecure'));
  // Reject `http:` URLs only on the first start. Later the members come from the data directory, and the cluster may
  // have migrated to TLS while a service definition still passes the old URLs.
  const isFirstStart = ![NODE_FILE, joinPath(STAGING_DIRECTORY, NODE_FILE)].some((path) =>
    existsSync(joinPath(dataDir, path)),
  );
  if (isFirstStart && flags.tls?.acceptsPlain === false) rejectPlaintextUrls(flags, format);
  // A setting that has no rule here keeps its saved value until it is given again.
  const resumed: NodeFlags = Object.fromEntries(SAVED_KEYS.map((key) => [key, flags[key] ?? savedSettings?.[key]]));
  const settings = {
    ...resumed,
    id,
    name: resumed.name ?? `node-${id}`,
    machine,
    listen,
    tls,
    insecure,
    denyFile: resolveDenyFile(resumed.denyFile, tls !== undefined, format),
    ...resolveTiming(flags, savedSettings, format),
    avoidsLeading: resumed.avoidsLeading === true || undefined,
  };
  // `join` stays in the saved settings until the node has joined. Until then, it overrides `--peers`.
  const join = flags.join ?? savedSettings?.join;
  const getReachableUrl = () => selfUrl ?? deriveAdvertiseUrl(listen, tls !== undefined, format);
  if (join !== undefined) {
    const ownUrl = chooseOwnUrl({ advertise: getReachableUrl(), listen, tls }, advertise);
    return { ...settings, join, peers: undefined, advertise: ownUrl };
  }
  const isSingleNode = isFirstStart && flags.peers === undefined;
  const mayFound = isFirstStart && flags.isEstablished !== true;
  // A log without `node.json` is damaged data, which has its own message.
  if (mayFound && isSingleNode && !existsSync(joinPath(dataDir, LOG_DIRECTORY)) && !isLoopback(listen.host))
    throw createUnaskedFoundingError({ id, url: getReachableUrl() }, dataDir, format);
  const peers = isSingleNode ? [{ id, url: getReachableUrl() }] : flags.peers;
  return { ...settings, join, peers, advertise: selfUrl, bootstrapsByToken: mayFound && (peers ?? []).length > 1 };
}

/** Flags stay in service files. Without this, a node that has lost its disk would found a second cluster. */
function createUnaskedFoundingError({ id, url }: PeerAddress, dataDir: string, format: SettingFormatter): RaftError {
  return createUsageError(
    `${dataDir} has no data, and this node was told neither to join a cluster nor to found one.`,
    [
      `If it has run before, check that its disk is mounted. To join a running cluster, add ${format('join', 'URL-OF-A-MEMBER')}`,
      `To found a cluster, add ${format('peers', `${id}=${url}`)}`,
      `Once other nodes have joined, replace that with ${format('join')} and their addresses.`,
    ],
  );
}

/** Like `resolveNodeSettings`, for `--auto-join`: `--peers` need not include the node, and may come with `--join`. */
export function resolveAutoJoinSettings(
  flags: NodeFlags,
  savedSettings: StartupSettings | undefined,
  dataDir: string,
  format = formatFlag,
): NodeSettings {
  const { peers = [] } = flags;
  const self = peers.find(({ id }) => id === (flags.id ?? savedSettings?.id));
  const advertise = self ? findSelfUrlInPeers(peers, self.id, flags.advertise, format) : flags.advertise;
  // Resolve as for a joining node, which never defaults to a cluster of its own.
  const servers = [...peers.flatMap(({ url }) => url ?? []), ...(flags.join?.servers ?? [])];
  const joinFlags = { ...flags, advertise, peers: undefined, join: { servers, part: 'voter' } } as const;
  const settings = resolveNodeSettings(joinFlags, savedSettings, dataDir, format);
  // An interrupted rejoin has moved the log aside, so only its saved addresses may still lead to the cluster.
  const unfinishedJoinUrls = savedSettings?.join?.servers ?? [];
  return { ...settings, join: { ...joinFlags.join, servers: [...new Set([...servers, ...unfinishedJoinUrls])] } };
}

/** Reuses the saved machine only if it is built in: a data directory must never decide which code is loaded. */
function getDefaultMachine(saved: StartupSettings | undefined): string {
  return saved !== undefined && isBuiltInName(saved.machine) ? saved.machine : MACHINE_NAMES[0];
}

/** Throws `configuration` if the node has run with another machine. */
export function requireSavedMachine(machine: string, saved: StartupSettings | undefined, format = formatFlag): void {
  if (saved === undefined || machine === saved.machine) return;
  // `format` is `formatFlag` for the CLI, which needs different advice than a caller of `startNode`.
  if (format === formatFlag && isBuiltInName(machine) && isBuiltInName(saved.machine))
    throw new RaftError(
      'configuration',
      `The log of this node was written for --machine ${saved.machine}, not ${machine}.`,
      { suggestions: ['Omit --machine, or start a new node with another --data-dir.'] },
    );
  throw new WrongMachineError(
    `The log of this node was written ${describeMismatch(saved.machine, machine, 'for')}.`,
    format === formatFlag ? suggestMachine(saved.machine) : ['Pass that machine, or use another dataDir.'],
  );
}

function rejectPlaintextUrls({ advertise, peers = [], join }: NodeFlags, format: SettingFormatter): void {
  const urls = [advertise, ...peers.map(({ url }) => url), ...(join?.servers ?? [])];
  const plaintextUrl = urls.find((url) => url?.startsWith('http:'));
  if (plaintextUrl === undefined) return;
  throw createUsageError(`${plaintextUrl} does not use TLS, but ${format('tls')} is given.`, [
    `Use ${plaintextUrl.replace('http:', 'https:')}, or omit ${format('tls')}.`,
  ]);
}

function resolveDenyFile(file: NodeFlags['denyFile'], usesTls: boolean, format: SettingFormatter): string | undefined {
  if (file === undefined || file === false) return undefined;
  const advice = `To run without a deny file, use ${format === formatFlag ? '--no-deny-file' : 'denyFile: false'}.`;
  if (typeof file !== 'string' || file === '')
    throw createUsageError(`Expected the path of a file for ${format('deny-file')}.`, [advice]);
  if (usesTls) return resolve(file);
  throw createUsageError(`Without TLS, clients have no names, so ${format('deny-file', file)} cannot refuse them.`, [
    `Add ${format('tls', 'FILE')}.`,
    advice,
  ]);
}

export function getDefaultHeartbeatMs(electionTimeoutMs: number): number {
  return Math.max(1, Math.floor(electionTimeoutMs / 10));
}

function resolveTiming(
  flags: NodeFlags,
  saved: StartupSettings | undefined,
  format: SettingFormatter,
): Pick<NodeSettings, 'electionTimeoutMs' | 'heartbeatMs'> {
  const electionTimeoutMs = flags.electionTimeoutMs ?? saved?.electionTimeoutMs ?? DEFAULT_TIMING.electionTimeoutMsMin;
  // A new election timeout discards the saved heartbeat interval, which may not fit it.
  const savedHeartbeatMs = flags.electionTimeoutMs === undefined ? saved?.heartbeatMs : undefined;
  const heartbeatMs = flags.heartbeatMs ?? savedHeartbeatMs ?? getDefaultHeartbeatMs(electionTimeoutMs);
  if (heartbeatMs < electionTimeoutMs) return { electionTimeoutMs, heartbeatMs };
  throw createUsageError(
    `The heartbeat interval (${heartbeatMs} ms) must be shorter than the election timeout (${electionTimeoutMs} ms).`,
    [`Use a tenth of the election timeout: ${format('heartbeat-ms', getDefaultHeartbeatMs(electionTimeoutMs))}`],
  );
}

/** Returns this node's address in `--peers`. Throws `usage` if the node is not listed, or `--advertise` differs. */
function findSelfUrlInPeers(
  peers: readonly PeerAddress[] | undefined,
  id: NodeId,
  advertise: string | undefined,
  format: SettingFormatter,
): string | undefined {
  if (peers === undefined) return undefined;
  const self = peers.find((peer) => peer.id === id);
  if (self === undefined)
    throw createUsageError(`${format('peers')} does not include this node (${id}).`, [
      `To join a running cluster, replace ${format('peers')} with ${format('join', peers.flatMap(({ url }) => url ?? []).join(','))}`,
      `To start a new cluster, add this node to ${format('peers')} on every node: ${id}=http://HOST:PORT`,
    ]);
  if (advertise !== undefined && advertise !== self.url)
    throw createUsageError(
      `${format('advertise')} is ${advertise}, but ${format('peers')} has this node at ${self.url}.`,
      [`If the node has moved, omit ${format('peers')}.`],
    );
  return self.url;
}

/** Derives the listen address from a loopback URL. Throws `usage` otherwise: remote access requires `--listen`. */
function deriveListenAddress(url: string | undefined, format: SettingFormatter): HostPort {
  if (url === undefined)
    throw createUsageError('A new node needs an address.', [`Add ${format('listen', '127.0.0.1:7600')}`]);
  const address = toHostPort(url);
  if (isLoopback(address.host)) return address;
  throw createUsageError(`To accept connections at ${url}, the node needs ${format('listen')}.`, [
    `Add ${format('listen', `0.0.0.0:${address.port}`)}`,
  ]);
}

function deriveAdvertiseUrl({ host, port }: HostPort, usesTls: boolean, format: SettingFormatter): string {
  const scheme = usesTls ? 'https' : 'http';
  const url = new URL(`${scheme}://${host.includes(':') ? `[${host}]` : host}:${port}`).origin;
  if (port !== 0 && !isWildcardUrl(url)) return url;
  throw createUsageError(`Other nodes cannot reach this node at ${host}:${port}.`, [
    `Add the address that they should use: ${format('advertise', `${scheme}://HOST:PORT`)}`,
  ]);
}
