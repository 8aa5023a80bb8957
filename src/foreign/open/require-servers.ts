// Lets `raft status` and `raft log` work without arguments on a host with etcd, Consul, Nomad or Vault.

import type { InstalledLogSearch } from '../../inspect/model/installed-logs.ts';
import { RaftError } from '../../lib/errors.ts';
import { addReason, suggest } from '../../lib/text/suggestion.ts';
import { findInstalledServers, type InstalledServer } from './installed-servers.ts';

export interface DiscoveryOptions extends Pick<InstalledLogSearch, 'isJson' | 'failure'> {
  /** Whether the command can do its work on this server. */
  readonly canUse?: (server: InstalledServer) => boolean;
  /** Returns the command line that names the server. */
  readonly formatCommand: (server: InstalledServer) => string;
}

/**
 * Returns the usable servers of this host, but only to a person at a terminal. A script must not start to act on
 * a server that it never named, so it gets `failure`, with the commands that name each one.
 */
export function requireInstalledServers(options: DiscoveryOptions, root = '/'): readonly InstalledServer[] {
  const { isJson, failure, canUse = () => true, formatCommand } = options;
  const { servers, wasDenied } = findInstalledServers(root);
  const usable = servers.filter(canUse);
  if (usable.length > 0 && process.stdout.isTTY && !isJson) return usable;
  const suggestions = [
    ...servers.map((server) => addReason(formatCommand(server), describeServer(server))),
    ...(wasDenied ? ['Permission denied for some etcd, Consul, Nomad or Vault files on this host. Try sudo.'] : []),
    ...failure.suggestions,
  ];
  throw new RaftError(failure.code, failure.message, { suggestions, cause: failure });
}

/** Like `requireInstalledServers`, but says what it has found, and returns the data directories. */
export function requireInstalledLogs(
  { program, note, ...search }: InstalledLogSearch,
  root: string,
): readonly string[] {
  const canUse = (server: InstalledServer) => program === undefined || server.program === program;
  const formatCommand = (server: InstalledServer) =>
    canUse(server) ? search.formatCommand(server.dataDirectory) : formatVerifyCommand(server);
  const servers = requireInstalledServers({ ...search, canUse, formatCommand }, root);
  for (const server of servers) note(`Found ${describeServer(server)}: ${formatCommand(server)}`);
  return servers.map(({ dataDirectory }) => dataDirectory);
}

export function describeServer({ program, kind = 'service' }: InstalledServer): string {
  const installer = {
    service: '',
    kubeadm: ' of kubeadm',
    k3s: ' of k3s',
    rke2: ' of RKE2',
    openshift: ' of OpenShift',
  };
  return `${program}${installer[kind]} on this host`;
}

export function formatVerifyCommand({ dataDirectory }: InstalledServer): string {
  return suggest('log verify', [dataDirectory]);
}
