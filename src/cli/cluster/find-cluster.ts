import { resolve } from 'node:path';
import { parseNodeUrls } from '../../client/addresses.ts';
import type { RaftClient } from '../../client/client-types.ts';
import { ClusterChoice } from '../../client/cluster-choice.ts';
import { createLightClient } from '../../client/http-client.ts';
import { createUsageError, toRaftError } from '../../lib/errors.ts';
import { CLIENT_TIMEOUT_MS, STATUS_TIMEOUT_MS } from '../../lib/limits.ts';
import { getDefaultScheme, requireHttps, type Scheme } from '../../lib/node-url.ts';
import type { Credentials } from '../../net/tls/credentials.ts';
import { requireClusterFiles } from '../../operate/local/cluster-file.ts';
import { describeShadowed, isShadowed, rejectShadowed } from '../../operate/local/copied-cluster.ts';
import { warnOfClusterFile } from '../../operate/local/file-warnings.ts';
import { type TargetCluster, toTargetCluster } from '../../operate/target-cluster.ts';
import { printWarning } from '../io/paragraph.ts';
import { getServerEnvVar, getTlsFilesFromEnv, type ServerFlags } from './cluster-flags.ts';
import { readDefaultCluster, rejectTwoClusters } from './two-clusters.ts';

type RequestFlags = ServerFlags & {
  readonly timeout?: number | undefined;
  /** The stop hook has a node's certificate, and may have its `http:` address from before a move to TLS. */
  readonly mayBeStopHook?: boolean;
};

/** What a command sends to the cluster. A dry run is a `read`. */
type Access = 'read' | 'change';

/**
 * Finds the cluster by `--server`, `--dir`, `RAFT_SERVER` or the default directory. In a copy of a running cluster's
 * directory, it warns of a `read`, and refuses a `change`. Errors: `no-such-file`, `configuration`, and `usage` for a
 * `change` that could mean two clusters.
 */
export async function findCluster(flags: RequestFlags, access: Access = 'change'): Promise<TargetCluster> {
  const cluster = await resolveCluster(flags);
  if (access === 'change' && getServerEnvVar(flags) !== undefined)
    await rejectTwoClusters(cluster.servers, await readDefaultCluster());
  const local = cluster.localCluster && { ...cluster.localCluster, credentials: cluster.credentials };
  if (local && access === 'change') await rejectShadowed(local, { timeoutMs: flags.timeout });
  else if (local && (await isShadowed(local, STATUS_TIMEOUT_MS)))
    printWarning(`${describeShadowed(local)} This command reads from the running nodes, as with --server.`);
  return {
    ...cluster,
    allowsRelay: cluster.localCluster === undefined,
    choice: new ClusterChoice(cluster, printWarning),
  };
}

async function resolveCluster(flags: RequestFlags): Promise<TargetCluster> {
  const serverVariable = getServerEnvVar(flags);
  const tls = flags.tls ?? getTlsFilesFromEnv();
  const servers =
    flags.server ??
    (serverVariable === undefined ? undefined : parseServerEnvVar(serverVariable, getDefaultScheme(tls)));
  if (servers !== undefined) {
    const credentials = await loadCredentials(tls);
    if (credentials !== undefined && !(flags.mayBeStopHook && credentials.identity.caller?.role === 'peer'))
      requireHttps(servers, flags.tls === undefined ? 'unset RAFT_TLS' : 'omit --tls');
    return { servers, localCluster: undefined, credentials };
  }
  const cluster = await requireClusterFiles(
    flags.dir,
    'Or choose another one: --dir DIR, or --server URL if it has no cluster directory.',
  );
  const targetCluster = toTargetCluster(cluster);
  return flags.tls === undefined ? targetCluster : { ...targetCluster, credentials: await loadCredentials(flags.tls) };
}

/** Loads a client certificate from PEM files. Errors: `no-such-file`, `not-permitted`, `configuration`. */
export async function loadCredentials(files: readonly string[] | undefined): Promise<Credentials | undefined> {
  if (files === undefined) return undefined;
  // Imported lazily, because most runs do not use TLS.
  const { Credentials } = await import('../../net/tls/credentials.ts');
  return new Credentials(files, { warn: warnOfClusterFile });
}

/** Parses the addresses in `RAFT_SERVER`. Errors: `usage`. */
export function parseServerEnvVar(text: string, scheme: Scheme): readonly string[] {
  try {
    return parseNodeUrls(text, scheme);
  } catch (error) {
    throw createUsageError(`RAFT_SERVER: ${toRaftError(error).message}`, ['unset RAFT_SERVER']);
  }
}

/** Returns the environment variables that point a child process at the cluster in `flags`, if they name one. */
export async function buildClusterEnvironment(flags: ServerFlags): Promise<NodeJS.ProcessEnv> {
  if ((flags.dir ?? flags.server ?? flags.tls) === undefined) return {};
  const { servers, credentials } = await findCluster(flags, flags.dir === undefined ? 'read' : 'change');
  return { RAFT_SERVER: servers.join(','), RAFT_TLS: credentials?.files.map((file) => resolve(file)).join(',') };
}

export async function withClient<T>(
  flags: RequestFlags,
  use: (client: RaftClient, credentials: Credentials | undefined, servers: readonly string[]) => Promise<T>,
  access: Access = 'change',
): Promise<T> {
  const { servers, credentials, clusterId, choice } = await findCluster(flags, access);
  const timeoutMs = flags.timeout ?? CLIENT_TIMEOUT_MS;
  using client = createLightClient({ servers, credentials, clusterId, timeoutMs }, choice);
  return await use(client, credentials, servers).finally(() => choice?.close());
}

/** Like `withClient`, for a command that changes nothing. */
export function withReader<T>(flags: RequestFlags, use: (client: RaftClient) => Promise<T>): Promise<T> {
  return withClient(flags, use, 'read');
}
