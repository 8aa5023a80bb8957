import { RaftError } from '../lib/errors.ts';
import type { Logger } from '../lib/logger.ts';
import { suggest } from '../lib/text/suggestion.ts';
import type { TlsOptions } from '../net/http/tls-acceptor.ts';
import { Credentials, type Identity } from '../net/tls/credentials.ts';
import { DenyList } from '../net/tls/deny-list.ts';
import { requireTlsServerSupport } from '../net/tls/server-support.ts';
import type { NodeId } from '../raft/model/brands.ts';

export interface NodeTlsSettings {
  /** PEM files with the private key and certificate of the node, and the certificate authorities to trust. */
  readonly files: readonly string[];
  /** Whether to also accept plaintext connections, with full access, while a cluster migrates to TLS. */
  readonly acceptsPlain: boolean;
}

/**
 * The files are checked for changes until `signal` aborts. Errors: `no-such-file`, `not-permitted`, `unsupported`, and
 * `configuration` if the certificate is not for this node or the deny file is invalid.
 */
export async function loadNodeTls(
  tls: NodeTlsSettings | undefined,
  { id, logger, denyFile }: { readonly id: NodeId; readonly logger: Logger; readonly denyFile?: string | undefined },
  signal: AbortSignal,
): Promise<TlsOptions | undefined> {
  if (tls === undefined) return undefined;
  // The listener checks this too, but only after the node has opened its data.
  requireTlsServerSupport();
  const { files, acceptsPlain } = tls;
  const checkIdentity = ({ caller }: Identity): void => {
    if (caller?.role === 'peer' && caller.name === id) return;
    const ownerDescription =
      caller === undefined ? 'it names no node' : `it is for ${caller.role === 'peer' ? 'node ' : ''}${caller.name}`;
    throw new RaftError(
      'configuration',
      `${files.join(', ')} has no certificate for node ${id}: ${ownerDescription}.`,
      {
        suggestions: [
          `Use its own file, usually node-${id}.pem.`,
          suggest('tls issue', [{ node: id }], 'if it has none'),
        ],
      },
    );
  };
  const credentials = new Credentials(files, { check: checkIdentity, warn: (message) => logger.warn(message), signal });
  if (acceptsPlain)
    logger.warn(
      'With --accept-plain, anyone can connect without TLS and read or change all data. To require TLS, give all members https:// addresses, and restart without that flag.',
    );
  return { credentials, acceptsPlain, denyList: await DenyList.open(denyFile, logger, signal) };
}
