// Derives the settings of `raft node run` from its flags and from the settings saved at the node's last start.

import { existsSync } from 'node:fs';
import { join as joinPath } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { RaftError } from '../../lib/errors.ts';
import { isWildcardUrl } from '../../lib/node-url.ts';
import type { NodeOptions } from '../../node/start-node.ts';
import type { StartupSettings } from '../../node/startup-settings.ts';
import { MACHINE_NAMES } from '../../raft/create-machine.ts';
import type { NodeId } from '../../raft/model/brands.ts';
import type { PeerAddress } from '../../raft/model/configuration.ts';
import { NODE_FILE } from '../../raft/storage/layout.ts';
import { DEFAULT_TIMING } from '../../raft/timing.ts';
import { createUsageError, type HostPort, rejectPlaintextUrls, toHostPort } from '../flags/parse-values.ts';

/** The resolved settings of a node. `advertise`, the URL at which peers reach it, may still be undefined. */
type NodeSettings = StartupSettings & Pick<NodeOptions, 'peers'>;

/** The flags of `raft node run`. Each has been validated on its own, but not against the others. */
export type NodeFlags = { readonly [Key in keyof NodeSettings]?: NodeSettings[Key] | undefined };

/** Fills in missing flags from the node's last start, and validates them. Errors: `usage`, `configuration`. */
export function resolveNodeSettings(
  flags: NodeFlags,
  savedSettings: StartupSettings | undefined,
  dataDir: string,
): NodeSettings {
  const id = flags.id ?? savedSettings?.id;
  if (id === undefined) throw createUsageError('A new node needs an id.', ['Add --id 1, or another number.']);
  const machine = flags.machine ?? savedSettings?.machine ?? MACHINE_NAMES[0];
  if (savedSettings !== undefined && machine !== savedSettings.machine) {
    throw new RaftError(
      'configuration',
      `The log of this node was written for --machine ${savedSettings.machine}, not ${machine}.`,
      { suggestions: ['Omit --machine, or start a new node with another --data-dir.'] },
    );
  }
  if (flags.join !== undefined && flags.peers !== undefined)
    throw createUsageError('Give --peers to start a new cluster, or --join to join a running one, not both.');
  // The saved advertise address is no longer valid if the listen address has changed.
  const hasListenChanged = flags.listen !== undefined && !isDeepStrictEqual(flags.listen, savedSettings?.listen);
  const advertise = flags.advertise ?? (hasListenChanged ? undefined : savedSettings?.advertise);
  const selfUrl = findSelfUrlInPeers(flags.peers, id, flags.advertise) ?? advertise;
  const listen = flags.listen ?? savedSettings?.listen ?? deriveListenAddress(selfUrl);
  const insecure = flags.insecure === true || (flags.tls === undefined && savedSettings?.insecure === true);
  const tls = flags.tls ?? (insecure ? undefined : savedSettings?.tls);
  if (tls === undefined && !insecure) requireLoopback(listen);
  // Reject `http:` URLs only on the first start. Later the members come from the data directory, and the cluster may
  // have migrated to TLS while a service definition still passes the old URLs.
  const isFirstStart = !existsSync(joinPath(dataDir, NODE_FILE));
  if (isFirstStart && flags.tls?.acceptsPlain === false) rejectPlaintextUrls(listFlagUrls(flags));
  const settings = {
    id,
    name: flags.name ?? savedSettings?.name ?? `node-${id}`,
    machine,
    listen,
    tls,
    insecure,
    ...resolveTiming(flags, savedSettings),
  };
  // A node that has not finished joining keeps trying, even if it was once started with `--peers`.
  const join = flags.join ?? savedSettings?.join;
  if (join !== undefined)
    return { ...settings, join, peers: undefined, advertise: selfUrl ?? deriveAdvertiseUrl(listen, tls !== undefined) };
  const isSingleNode = isFirstStart && flags.peers === undefined;
  const peers = isSingleNode ? [{ id, url: selfUrl ?? deriveAdvertiseUrl(listen, tls !== undefined) }] : flags.peers;
  return { ...settings, join, peers, advertise: selfUrl };
}

function listFlagUrls({ advertise, peers = [], join }: NodeFlags): readonly string[] {
  return [advertise, ...peers.map(({ url }) => url), ...(join?.servers ?? [])].filter((url) => url !== undefined);
}

function resolveTiming(
  flags: NodeFlags,
  saved: StartupSettings | undefined,
): Pick<NodeSettings, 'electionTimeoutMs' | 'heartbeatMs'> {
  const electionTimeoutMs = flags.electionTimeoutMs ?? saved?.electionTimeoutMs ?? DEFAULT_TIMING.electionTimeoutMsMin;
  // A new election timeout discards the saved heartbeat interval, which may not fit it.
  const savedHeartbeatMs = flags.electionTimeoutMs === undefined ? saved?.heartbeatMs : undefined;
  const heartbeatMs = flags.heartbeatMs ?? savedHeartbeatMs ?? Math.max(1, Math.floor(electionTimeoutMs / 10));
  if (heartbeatMs < electionTimeoutMs) return { electionTimeoutMs, heartbeatMs };
  throw createUsageError(
    `The heartbeat interval (${heartbeatMs} ms) must be shorter than the election timeout (${electionTimeoutMs} ms).`,
    [`Use a tenth of it: --heartbeat-ms ${Math.max(1, Math.floor(electionTimeoutMs / 10))}`],
  );
}

/** Returns this node's address in `--peers`. Throws `usage` if the node is not listed, or `--advertise` differs. */
function findSelfUrlInPeers(
  peers: readonly PeerAddress[] | undefined,
  id: NodeId,
  advertise: string | undefined,
): string | undefined {
  if (peers === undefined) return undefined;
  const self = peers.find((peer) => peer.id === id);
  if (self === undefined)
    throw createUsageError(`--peers does not include this node (${id}).`, [`Add it: ${id}=http://HOST:PORT`]);
  if (advertise !== undefined && advertise !== self.url)
    throw createUsageError(`--advertise is ${advertise}, but --peers has this node at ${self.url}.`);
  return self.url;
}

/** Throws `usage` unless the address is loopback: without TLS, whoever can connect has full access to the data. */
function requireLoopback({ host, port }: HostPort): void {
  if (isLoopback(host)) return;
  throw createUsageError(`Other machines can connect to ${host}:${port}, so the node needs a certificate.`, [
    'Add --tls FILE. To create certificates: raft tls init',
    'Or add --insecure, if you trust everyone on this network.',
  ]);
}

export function isLoopback(host: string): boolean {
  return /^(localhost|127(\.\d{1,3}){3}|::1)$/.test(host);
}

/** Derives the listen address from a loopback URL. Throws `usage` otherwise: remote access requires `--listen`. */
function deriveListenAddress(url: string | undefined): HostPort {
  if (url === undefined) throw createUsageError('A new node needs an address.', ['Add --listen 127.0.0.1:7600']);
  const address = toHostPort(url);
  if (isLoopback(address.host)) return address;
  throw createUsageError(`To accept connections at ${url}, the node needs --listen.`, [
    `Add --listen 0.0.0.0:${address.port}`,
  ]);
}

function deriveAdvertiseUrl({ host, port }: HostPort, usesTls: boolean): string {
  const scheme = usesTls ? 'https' : 'http';
  const url = new URL(`${scheme}://${host.includes(':') ? `[${host}]` : host}:${port}`).origin;
  if (port !== 0 && !isWildcardUrl(url)) return url;
  throw createUsageError(`Other nodes cannot reach this node at ${host}:${port}.`, [
    `Add the address that they should use: --advertise ${scheme}://HOST:PORT`,
  ]);
}
