// Builds the commands that are suggested to the user for starting, joining and rejoining a node.

import { existsSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { toHostPort } from '../../client/addresses.ts';
import { quoteShellArg } from '../../lib/text/quote.ts';
import { isLoopback } from '../../node/node-settings.ts';
import { resolveCaDirectory } from './certificates.ts';

export interface UnstartedNode {
  readonly id: string;
  readonly url: string;
}

export function isHttpsUrl(url: string): boolean {
  return url.startsWith('https:');
}

/** Returns the command that starts a node for the first time. Its certificate path works from any directory. */
export function suggestStartCommand({ id, url, dataDir }: UnstartedNode & { readonly dataDir: string }): string {
  const { host, port } = toHostPort(url);
  const listen = `${host.includes(':') ? `[${host}]` : host}:${port}`;
  const command = `raft node run --id ${id} --data-dir ${quoteShellArg(dataDir)} --listen ${quoteShellArg(listen)}`;
  if (isHttpsUrl(url)) return `${command} --tls ${quoteShellArg(resolve(getNodeCertificatePath(id)))}`;
  // The user deliberately chose a non-loopback address without TLS, which requires `--insecure`.
  return isLoopback(host) ? command : `${command} --insecure`;
}

/** Returns the command with which a node without data joins a cluster. The user fills in the placeholders. */
export function suggestJoinCommand(server = 'URL-OF-A-MEMBER', dataDir = 'DIR'): string {
  const tls = isHttpsUrl(server) ? ' --tls FILE' : '';
  return `raft node run --id ID --data-dir ${quoteShellArg(dataDir)} --listen HOST:PORT${tls} --join ${server}`;
}

/** Returns the command that adds a removed node again, with `--server` if the data directory lists no peers. */
export function suggestRejoinCommand(
  dataDir: string,
  hasKnownPeers: boolean,
  servers: readonly string[] = ['URL-OF-A-MEMBER'],
): string {
  return `raft node rejoin --data-dir ${quoteShellArg(dataDir)}${hasKnownPeers ? '' : ` --server ${servers.join(',')}`}`;
}

/** Returns the commands that create the missing certificates of nodes with https addresses. */
export function suggestCertificateCommands(nodes: readonly UnstartedNode[]): readonly string[] {
  const nodesWithoutCertificate = nodes.filter(
    ({ id, url }) => isHttpsUrl(url) && !existsSync(getNodeCertificatePath(id)),
  );
  if (nodesWithoutCertificate.length === 0) return [];
  const hasAuthority = existsSync(join(resolveCaDirectory(undefined), 'ca.key'));
  return [
    ...(hasAuthority ? [] : ['raft tls init']),
    ...nodesWithoutCertificate.map(({ id, url }) => `raft tls issue --node ${id} --host ${toHostPort(url).host}`),
  ];
}

/** Returns the path that `raft tls issue --node ID` writes to. */
export function getNodeCertificatePath(id: string): string {
  return join(resolveCaDirectory(undefined), `node-${id}.pem`);
}
