import * as Flags from '@oclif/core/flags';
import { RaftError, toRaftError } from '../../lib/errors.ts';
import { getDefaultScheme } from '../../lib/node-url.ts';
import type { MemberTls } from '../../operate/etcd/member-client.ts';
import type { FoundCluster } from '../../operate/found-cluster.ts';
import { readCluster } from '../../operate/local/cluster-file.ts';
import { DEFAULT_CLUSTER_DIR } from '../../operate/local/names.ts';
import { serverFlags } from '../flags/flags.ts';
import { parseNodeUrls, usage } from '../flags/values.ts';
import { type ServerFlags, serverVariable, tlsVariable } from './cluster-flags.ts';
import { credentialsIn, findCluster, urlsOfVariable } from './find-cluster.ts';

/** The flags of `etcdctl`, for commands that also work with etcd. */
export const etcdFlags = {
  server: {
    ...serverFlags.server,
    aliases: ['endpoints'],
    description: `${serverFlags.server.description} Also those of etcd: by default $ETCDCTL_ENDPOINTS.`,
  },
  cacert: pemFlag('Certificate authority of an etcd cluster. Default: $ETCDCTL_CACERT.'),
  cert: pemFlag('Client certificate for etcd. Default: $ETCDCTL_CERT.'),
  key: pemFlag('Key of this certificate. Default: $ETCDCTL_KEY.'),
  user: Flags.string({
    description:
      'Log in to etcd. This writes one entry to its log. The password can also be in $ETCDCTL_PASSWORD.',
    helpValue: 'NAME[:PASSWORD]',
  }),
};

function pemFlag(description: string) {
  return Flags.string({ description, helpValue: 'FILE' });
}

interface EtcdFlags extends ServerFlags {
  readonly cacert?: string | undefined;
  readonly cert?: string | undefined;
  readonly key?: string | undefined;
  readonly user?: string | undefined;
}

/** Finds a cluster of any system that `raft status` and `raft top` can show. */
export async function findAnyCluster(flags: EtcdFlags): Promise<FoundCluster> {
  const { endpoints, isEtcd } = await endpointsIn(flags);
  if (endpoints === undefined) {
    refuseEtcdFlags(flags);
    return findCluster(flags);
  }
  const files = { cacert: flags.cacert, cert: flags.cert, key: flags.key };
  const found = await tlsIn(flags, files).catch(toRaftError);
  // Variables for etcd may be wrong, and do not matter to nodes of this program.
  const tls = found instanceof RaftError ? await tlsOfNodes(flags) : found;
  const { detectEtcd } = await import('../../operate/etcd/recognise.ts');
  // --cacert is also what users of Consul and Vault give. All other failures, the watcher explains better.
  if (flags.cacert !== undefined && !(found instanceof RaftError)) {
    const answer = await detectEtcd(endpoints, tls).catch(toRaftError);
    if (answer instanceof RaftError && answer.code === 'unsupported') throw answer;
  }
  const urls = isEtcd ? endpoints : await detectEtcd(endpoints, tls);
  if (urls === undefined) return findCluster(flags);
  if (found instanceof RaftError) throw found;
  const { EtcdWatcher } = await import('../../operate/etcd/etcd-watcher.ts');
  const login = flags.user === undefined ? undefined : loginIn(flags.user);
  const given = { ...files, user: login?.name };
  const watcher = new EtcdWatcher({
    urls,
    tls,
    login,
    etcdctl: {
      flags: Object.fromEntries(
        Object.entries(given).flatMap(([name, value]) => (value ? [[name, value]] : [])),
      ),
      variables: ['endpoints', ...Object.keys(given)].filter((name) => etcdVariable(name) !== undefined),
    },
  });
  return { servers: urls, cluster: undefined, credentials: undefined, watcher };
}

const ETCD_FLAGS = ['cacert', 'cert', 'key', 'user'] as const;

/** Without an address, these flags would have no effect on the local cluster that is shown. */
function refuseEtcdFlags(flags: EtcdFlags): void {
  const name = ETCD_FLAGS.find((each) => flags[each] !== undefined);
  if (name === undefined) return;
  throw usage(`--${name} is only for etcd, and needs the addresses of its members.`, [
    'Give them: --endpoints http://HOST:2379',
  ]);
}

/** The addresses to ask, and whether the user has said that they are those of etcd. */
async function endpointsIn(
  flags: EtcdFlags,
): Promise<{ readonly endpoints: readonly string[] | undefined; readonly isEtcd: boolean }> {
  const isEtcd = ETCD_FLAGS.some((name) => flags[name] !== undefined);
  const variable = serverVariable(flags);
  if (flags.server !== undefined) return { endpoints: flags.server, isEtcd };
  const hasTls = (flags.cacert ?? etcdVariable('cacert')) !== undefined;
  if (variable !== undefined) {
    const scheme = isEtcd && hasTls ? 'https' : getDefaultScheme(flags.tls ?? tlsVariable());
    return { endpoints: urlsOfVariable(variable, scheme), isEtcd };
  }
  const endpoints = etcdVariable('endpoints');
  if (flags.dir !== undefined || endpoints === undefined) return { endpoints: undefined, isEtcd };
  // A cluster in this directory is closer than a variable that is always set.
  if (!isEtcd && (await readCluster(DEFAULT_CLUSTER_DIR)) !== undefined)
    return { endpoints: undefined, isEtcd };
  return { endpoints: parseNodeUrls(endpoints, hasTls ? 'https' : 'http'), isEtcd: true };
}

/** The certificates in the flags for etcd, else those that `--tls` gives, else those in the variables of etcd. */
async function tlsIn(
  flags: EtcdFlags,
  files: Readonly<Record<'cacert' | 'cert' | 'key', string | undefined>>,
): Promise<MemberTls> {
  if (flags.tls !== undefined && Object.values(files).every((file) => file === undefined))
    return tlsOfNodes(flags);
  const cacert = files.cacert ?? etcdVariable('cacert');
  const cert = files.cert ?? etcdVariable('cert');
  const key = files.key ?? etcdVariable('key');
  if ((cert === undefined) !== (key === undefined))
    throw usage('A client certificate for etcd needs both --cert and --key.');
  if (cacert === undefined && cert === undefined) return tlsOfNodes(flags);
  const { readPem } = await import('../../net/tls/pem.ts');
  const textOf = (file: string | undefined) => (file === undefined ? undefined : readPem(file).text);
  return { ca: textOf(cacert), cert: textOf(cert), key: textOf(key) };
}

/** The certificates in `--tls` or RAFT_TLS. */
async function tlsOfNodes(flags: EtcdFlags): Promise<MemberTls> {
  const credentials = await credentialsIn(flags.tls ?? tlsVariable());
  const { ca, cert, key } = credentials?.identity.pem ?? {};
  return { ca, cert, key };
}

/** `NAME:PASSWORD`, as `etcdctl` reads it. */
function loginIn(text: string): { readonly name: string; readonly password: string } {
  const [, name = text, password] = /^([^:]*):(.*)$/s.exec(text) ?? [];
  const found = password ?? etcdVariable('password');
  if (found !== undefined) return { name, password: found };
  throw new RaftError('usage', `The password of ${name} is missing.`, {
    suggestions: [`Set ETCDCTL_PASSWORD, or give it here: --user ${name}:PASSWORD`],
  });
}

/** A variable of `etcdctl`, unless it is empty. */
function etcdVariable(name: string): string | undefined {
  return process.env[`ETCDCTL_${name.toUpperCase()}`] || undefined;
}
