import type { NodeOptions } from '../../node/start-node.ts';
import { createUsageError } from '../flags/values.ts';
import { certificateCommands, certificateOfNode, isEncrypted } from './start.ts';

interface PlainStart {
  readonly settings: Pick<NodeOptions, 'id' | 'tls' | 'insecure'>;
  /** The address of the node, for others; undefined if it is not known. */
  readonly url: string | undefined;
  /** Whether the node has run with the same settings before. */
  readonly hasRun: boolean;
  /** The command that starts the node. */
  readonly command: string;
}

/**
 * Refuses to start a node without TLS whose address begins with https: it would serve everybody without encryption, and
 * only a proxy in front of it can make the address true. Returns a warning for a node that has run like this before, because
 * that proxy may exist. Errors: `usage`.
 */
export function checkPlainAddress({ settings, url, hasRun, command }: PlainStart): string | undefined {
  const { id, tls, insecure } = settings;
  if (tls !== undefined || insecure === true || url === undefined || !isEncrypted(url)) return undefined;
  const sentence = `The address of this node is ${url}, but it has no certificate`;
  if (hasRun)
    return `${sentence}, and serves without TLS. Restart it with --tls FILE, or with --insecure if a proxy in front of it terminates TLS.`;
  throw createUsageError(`${sentence}.`, [
    ...certificateCommands([{ id, url }]),
    `${command} --tls ${certificateOfNode(id)}`,
    'Or add --insecure, if a proxy in front of the node terminates TLS.',
  ]);
}
