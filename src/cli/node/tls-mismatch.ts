import { createUsageError } from '../../lib/errors.ts';
import type { NodeOptions } from '../../node/open-node.ts';
import { getNodeCertificatePath, isHttpsUrl, suggestCertificateCommands } from './suggest-start.ts';

interface NodeStartInfo {
  readonly settings: Pick<NodeOptions, 'id' | 'tls' | 'insecure'>;
  /** The address that the node advertises. */
  readonly url: string | undefined;
  /** Whether the data directory contains settings from an earlier start. */
  readonly hasStartedBefore: boolean;
  /** The command that starts the node. */
  readonly command: string;
}

/**
 * Throws `usage` if a node without TLS advertises an https address, which is right only behind a proxy that
 * terminates TLS. If the node has started before, returns a warning instead, because such a proxy may exist.
 */
export function checkTlsMismatch({ settings, url, hasStartedBefore, command }: NodeStartInfo): string | undefined {
  const { id, tls, insecure } = settings;
  if (tls !== undefined || insecure === true || url === undefined || !isHttpsUrl(url)) return undefined;
  const problem = `The address of this node is ${url}, but it has no certificate`;
  if (hasStartedBefore)
    return `${problem}, and is serving without TLS. Restart it with --tls FILE, or with --insecure if it is the only node and a proxy terminates TLS for it.`;
  throw createUsageError(`${problem}.`, [
    ...suggestCertificateCommands([{ id, url }]),
    `${command} --tls ${getNodeCertificatePath(id)}`,
    'Or add --insecure, if this is the only node and a proxy terminates TLS for it.',
  ]);
}
