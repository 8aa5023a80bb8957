// Builds the commands that are suggested to the user for starting, joining and rejoining a node.

import { existsSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { toHostPort } from '../../client/addresses.ts';
import { suggest } from '../../lib/text/suggestion.ts';
import { isLoopback } from '../../node/host-addresses.ts';
import type { NodeOptions } from '../../node/open-node.ts';
import { resolveCaDirectory } from './certificates.ts';

/** For a command that replaces a node whose settings were lost with its directory. */
export const OTHER_FLAGS_REASON = 'add any other flags that it had, such as --deny-file';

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

export function formatListenAddress({ host, port }: NodeOptions['listen']): string {
  return `${host.includes(':') ? `[${host}]` : host}:${port}`;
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
