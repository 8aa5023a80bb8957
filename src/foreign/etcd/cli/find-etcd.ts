// Finds the cluster for commands that also work with etcd, honoring the flags and environment variables of `etcdctl`.

import { resolve } from 'node:path';
import * as Flags from '@oclif/core/flags';
import { getServerEnvVar, getTlsFilesFromEnv, type ServerFlags } from '../../../cli/cluster/cluster-flags.ts';
import { findCluster, loadCredentials, parseServerEnvVar } from '../../../cli/cluster/find-cluster.ts';
import { serverFlags } from '../../../cli/flags/flags.ts';
import { printWarning } from '../../../cli/io/paragraph.ts';
import { parseNodeUrls } from '../../../client/addresses.ts';
import { createUsageError, RaftError, toRaftError } from '../../../lib/errors.ts';
import { getDefaultScheme } from '../../../lib/node-url.ts';
import { suggest } from '../../../lib/text/suggestion.ts';
import { readCluster } from '../../../operate/local/cluster-file.ts';
import { DEFAULT_CLUSTER_DIR } from '../../../operate/local/names.ts';
import type { TargetCluster } from '../../../operate/target-cluster.ts';
import type { InstalledServer } from '../../open/installed-servers.ts';
import type { MemberTlsOptions } from '../live/member-client.ts';
import { findInstallationByCertificate, type InstallationKind } from '../startup/installation.ts';

export const etcdFlags = {
  server: {
    ...serverFlags.server,
    aliases: ['endpoints'],
    description: `${serverFlags.server.description} For etcd, the default is $ETCDCTL_ENDPOINTS.`,
  },
  cacert: createPemFlag(
    'CA certificate for etcd, also used to identify Consul, Nomad and Vault. Default: $ETCDCTL_CACERT.',
  ),
  cert: createPemFlag('Client certificate for etcd. Default: $ETCDCTL_CERT.'),
  key: createPemFlag('Client key for etcd. Default: $ETCDCTL_KEY.'),
  user: Flags.string({
    description: 'Log in to etcd. This writes one entry to its log. The password defaults to $ETCDCTL_PASSWORD.',
    helpValue: 'NAME[:PASSWORD]',
  }),
};

function createPemFlag(description: string) {
  return Flags.string({ description, helpValue: 'FILE' });
}

interface EtcdFlags extends ServerFlags {
  readonly cacert?: string | undefined;
  readonly cert?: string | undefined;
  readonly key?: string | undefined;
  readonly user?: string | undefined;
}

/** Finds the cluster for `raft status` and `raft top`: an etcd cluster, or a native one (run by this program). */
export async function findAnyCluster(flags: EtcdFlags, installation?: InstallationKind): Promise<TargetCluster> {
  const { endpoints, isEtcd: isDeclaredEtcd } = await resolveEndpoints(flags);
  if (endpoints === undefined) {
    rejectEtcdFlags(flags);
    return findCluster(flags, 'read');
  }
  const tlsOrError = await loadEtcdTls(flags).catch(toRaftError);
  // Invalid etcd TLS settings must not block access to native nodes, so throw the error only once etcd is detected.
  const tls = tlsOrError instanceof RaftError ? await loadNativeTls(flags) : tlsOrError;
  const { detectEtcd } = await import('../live/detect-etcd.ts');
  // `--cacert` implies etcd, but users of Consul and Vault pass it too, so probe the endpoints and throw if they
  // belong to one of those. Ignore other probe errors, because `EtcdWatcher` explains them better.
  if (flags.cacert !== undefined && !(tlsOrError instanceof RaftError)) {
    const probeResult = await detectEtcd(endpoints, tls).catch(toRaftError);
    if (probeResult instanceof RaftError && probeResult.code === 'unsupported') throw probeResult;
  }
  const etcdUrls = isDeclaredEtcd || installation !== undefined ? endpoints : await detectEtcd(endpoints, tls);
  if (etcdUrls === undefined) return findCluster(flags, 'read');
  if (tlsOrError instanceof RaftError) throw tlsOrError;
  const { EtcdWatcher } = await import('../live/etcd-watcher.ts');
  const login = flags.user === undefined ? undefined : parseLogin(flags.user);
  // Unlike a node of raft, etcd checks a password without TLS too, and may have no other address.
  const plainUrls = etcdUrls.filter((url) => url.startsWith('http:')).join(', ');
  if ((login ?? tls.cert ?? tls.ca) !== undefined && plainUrls !== '')
    printWarning(`Credentials are set, but connections to ${plainUrls} are not encrypted. Use https:// for TLS.`);
  const etcdctlFlags = { cacert: flags.cacert, cert: flags.cert, key: flags.key, user: login?.name };
  const cacert = flags.cacert ?? getEtcdctlEnvVar('cacert');
  const foreignPoller = new EtcdWatcher({
    urls: etcdUrls,
    tls,
    credentials: login,
    installation: installation ?? findInstallationByCertificate(resolve(cacert ?? '.'))?.kind,
    // The watcher needs the user's settings to suggest `etcdctl` commands that work as printed.
    etcdctl: {
      flags: Object.fromEntries(
        Object.entries(etcdctlFlags).flatMap(([name, value]) => (value ? [[name, value]] : [])),
      ),
      flagsFromEnvironment: ['endpoints', ...Object.keys(etcdctlFlags)].filter(
        (name) => getEtcdctlEnvVar(name) !== undefined,
      ),
    },
  });
  return { servers: etcdUrls, localCluster: undefined, credentials: undefined, foreignPoller };
}

/** Finds the etcd of this host, unless the user chose a cluster. `failure` is the error of `findAnyCluster`. */
export async function findInstalledEtcd(
  flags: EtcdFlags,
  failure: RaftError,
  isJson: boolean,
  note: (text: string) => void,
): Promise<TargetCluster> {
  if ((flags.dir ?? flags.tls ?? (await resolveEndpoints(flags)).endpoints) !== undefined) throw failure;
  const { describeServer, formatVerifyCommand, requireInstalledServers } = await import(
    '../../open/require-servers.ts'
  );
  const formatCommand = (server: InstalledServer) => {
    const client = { ...server.client };
    // Of Consul, Nomad and Vault, only the files can be diagnosed.
    return Object.keys(client).length === 0 ? formatVerifyCommand(server) : suggest('status', [client]);
  };
  const canUse = ({ client }: InstalledServer) => client !== undefined;
  const [etcd] = requireInstalledServers({ isJson, failure, canUse, formatCommand });
  if (etcd?.client === undefined) throw failure;
  note(`Found ${describeServer(etcd)}, with its data in ${etcd.dataDirectory}: ${formatCommand(etcd)}`);
  const { endpoints, ...certificates } = etcd.client;
  return findAnyCluster({ ...certificates, server: parseNodeUrls(endpoints, 'http') }, etcd.kind);
}

const ETCD_ONLY_FLAGS = ['cacert', 'cert', 'key', 'user'] as const;

/** Throws `usage` if an etcd-only flag is set. Call this if there are no endpoints: such a flag then has no effect. */
function rejectEtcdFlags(flags: EtcdFlags): void {
  const name = ETCD_ONLY_FLAGS.find((each) => flags[each] !== undefined);
  if (name === undefined) return;
  throw createUsageError(`--${name} is only for etcd, and needs the addresses of its members.`, [
    'Give them: --endpoints http://HOST:2379',
  ]);
}

/** Returns the addresses to query (undefined for the local cluster), and whether the user's settings imply etcd. */
async function resolveEndpoints(
  flags: EtcdFlags,
): Promise<{ readonly endpoints: readonly string[] | undefined; readonly isEtcd: boolean }> {
  const isEtcd = ETCD_ONLY_FLAGS.some((name) => flags[name] !== undefined);
  const serverVariable = getServerEnvVar(flags);
  if (flags.server !== undefined) return { endpoints: flags.server, isEtcd };
  const hasTls = (flags.cacert ?? getEtcdctlEnvVar('cacert')) !== undefined;
  if (serverVariable !== undefined) {
    const scheme = isEtcd && hasTls ? 'https' : getDefaultScheme(flags.tls ?? getTlsFilesFromEnv());
    return { endpoints: parseServerEnvVar(serverVariable, scheme), isEtcd };
  }
  const endpoints = getEtcdctlEnvVar('endpoints');
  if (flags.dir !== undefined || endpoints === undefined) return { endpoints: undefined, isEtcd };
  // Prefer a cluster in the default directory to `ETCDCTL_ENDPOINTS`, which may be set permanently.
  if (!isEtcd && (await readCluster(DEFAULT_CLUSTER_DIR)) !== undefined) return { endpoints: undefined, isEtcd };
  return { endpoints: parseNodeUrls(endpoints, hasTls ? 'https' : 'http'), isEtcd: true };
}

/** Loads the certificates from the etcd flags, `--tls` or the `ETCDCTL_*` variables, in this order. */
async function loadEtcdTls(flags: EtcdFlags): Promise<MemberTlsOptions> {
  if (flags.tls !== undefined && (flags.cacert ?? flags.cert ?? flags.key) === undefined) return loadNativeTls(flags);
  const cacert = flags.cacert ?? getEtcdctlEnvVar('cacert');
  const cert = flags.cert ?? getEtcdctlEnvVar('cert');
  const key = flags.key ?? getEtcdctlEnvVar('key');
  if ((cert === undefined) !== (key === undefined))
    throw createUsageError('A client certificate for etcd needs both --cert and --key.');
  if (cacert === undefined && cert === undefined) return loadNativeTls(flags);
  const { readPem } = await import('../../../net/tls/pem.ts');
  const readPemText = (file: string | undefined) => (file === undefined ? undefined : readPem(file).text);
  return { ca: readPemText(cacert), cert: readPemText(cert), key: readPemText(key) };
}

/** Loads the certificates from `--tls` or `RAFT_TLS`. */
async function loadNativeTls(flags: EtcdFlags): Promise<MemberTlsOptions> {
  const credentials = await loadCredentials(flags.tls ?? getTlsFilesFromEnv());
  const { ca, cert, key, allowPartialTrustChain }: MemberTlsOptions = credentials?.identity.pem ?? {};
  return { ca, cert, key, allowPartialTrustChain };
}

/** Parses `NAME[:PASSWORD]` as `etcdctl` does. The password defaults to `ETCDCTL_PASSWORD`. */
function parseLogin(text: string): { readonly name: string; readonly password: string } {
  const [, name = text, password] = /^([^:]*):(.*)$/s.exec(text) ?? [];
  const resolvedPassword = password ?? getEtcdctlEnvVar('password');
  if (resolvedPassword !== undefined) return { name, password: resolvedPassword };
  throw createUsageError(`The password of ${name} is missing.`, [
    `Set ETCDCTL_PASSWORD, or give it here: --user ${name}:PASSWORD`,
  ]);
}

function getEtcdctlEnvVar(name: string): string | undefined {
  return process.env[`ETCDCTL_${name.toUpperCase()}`] || undefined;
}
