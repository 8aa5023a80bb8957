import { existsSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { quoteShellArg } from '../../lib/text/shell-word.ts';
import { toHostPort } from '../flags/values.ts';
import { authorityDirectory } from './certificates.ts';
import { isLoopback } from './options.ts';

/** A node that has not been started yet. */
export interface NewNode {
  readonly id: string;
  readonly url: string;
}

/** Whether the address of a node says that its connections are encrypted. */
export function isEncrypted(url: string): boolean {
  return url.startsWith('https:');
}

/** The command that starts a node for the first time. Like the data directory, its certificate has a full path. */
export function startCommand({ id, url, dataDir }: NewNode & { readonly dataDir: string }): string {
  const { host, port } = toHostPort(url);
  const listen = `${host.includes(':') ? `[${host}]` : host}:${port}`;
  const start = `raft node run --id ${id} --data-dir ${quoteShellArg(dataDir)} --listen ${quoteShellArg(listen)}`;
  if (isEncrypted(url)) return `${start} --tls ${quoteShellArg(resolve(certificateOfNode(id)))}`;
  // A reachable address without TLS was chosen on purpose.
  return isLoopback(host) ? start : `${start} --insecure`;
}

/** The command for a node without data that joins a cluster. The user fills in the placeholders. */
export function joinCommand(server = 'URL-OF-A-MEMBER', dataDir = 'DIR'): string {
  const tls = isEncrypted(server) ? ' --tls FILE' : '';
  return `raft node run --id ID --data-dir ${quoteShellArg(dataDir)} --listen HOST:PORT${tls} --join ${server}`;
}

/** The command that adds a removed node again. It finds the other nodes by itself if the data directory knows them. */
export function rejoinCommand(
  dataDir: string,
  knowsOthers: boolean,
  servers: readonly string[] = ['URL-OF-A-MEMBER'],
): string {
  return `raft node rejoin --data-dir ${quoteShellArg(dataDir)}${knowsOthers ? '' : ` --server ${servers.join(',')}`}`;
}

/** The commands that create the certificates which nodes with https addresses lack. */
export function certificateCommands(nodes: readonly NewNode[]): readonly string[] {
  const missing = nodes.filter(({ id, url }) => isEncrypted(url) && !existsSync(certificateOfNode(id)));
  if (missing.length === 0) return [];
  const hasAuthority = existsSync(join(authorityDirectory(undefined), 'ca.key'));
  return [
    ...(hasAuthority ? [] : ['raft tls init']),
    ...missing.map(({ id, url }) => `raft tls issue --node ${id} --host ${toHostPort(url).host}`),
  ];
}

/** Where `raft tls issue --node ID` writes. */
export function certificateOfNode(id: string): string {
  return join(authorityDirectory(undefined), `node-${id}.pem`);
}
