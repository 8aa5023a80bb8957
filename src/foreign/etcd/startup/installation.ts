// Recognizes how etcd was installed, by the paths that each installer uses. Advice depends on it.

import type { ServerFiles } from '../../../inspect/model/log-format.ts';
import { quoteShellArg } from '../../../lib/text/quote.ts';

export type InstallationKind = 'service' | 'kubeadm' | 'k3s' | 'rke2' | 'openshift';

export interface Installation {
  readonly kind: InstallationKind;
  readonly dataDirectory: string;
  /** A file that tells this installation from others with the same data directory. */
  readonly manifest?: string;
  /** The directory that contains the certificates, and the names of those that a client on the same host uses. */
  readonly tls?: { readonly directory: string; readonly client?: ClientCertificates };
}

interface ClientCertificates {
  readonly cacert: string;
  readonly cert: string;
  readonly key: string;
}

function describeRancher(kind: 'k3s' | 'rke2'): Installation {
  const client = { cacert: 'server-ca.crt', cert: 'server-client.crt', key: 'server-client.key' };
  const server = `/var/lib/rancher/${kind}/server`;
  return { kind, dataDirectory: `${server}/db/etcd`, tls: { directory: `${server}/tls/etcd`, client } };
}

/** In the order in which to try them. */
export const INSTALLATIONS: readonly Installation[] = [
  describeRancher('k3s'),
  describeRancher('rke2'),
  {
    kind: 'openshift',
    dataDirectory: '/var/lib/etcd',
    manifest: '/etc/kubernetes/manifests/etcd-pod.yaml',
    // The names of the certificates depend on the node and the version.
    tls: { directory: '/etc/kubernetes/static-pod-resources/etcd-certs' },
  },
  {
    kind: 'kubeadm',
    dataDirectory: '/var/lib/etcd',
    manifest: '/etc/kubernetes/manifests/etcd.yaml',
    tls: {
      directory: '/etc/kubernetes/pki/etcd',
      client: { cacert: 'ca.crt', cert: 'healthcheck-client.crt', key: 'healthcheck-client.key' },
    },
  },
  // The packages of Debian and of Fedora, and the unit in etcd's repository.
  { kind: 'service', dataDirectory: '/var/lib/etcd/default' },
  { kind: 'service', dataDirectory: '/var/lib/etcd/default.etcd' },
  { kind: 'service', dataDirectory: '/var/lib/etcd' },
];

/** Returns the installation that keeps its certificates where `absolutePath` is. */
export function findInstallationByCertificate(absolutePath: string): Installation | undefined {
  return INSTALLATIONS.find(({ tls }) => tls !== undefined && absolutePath.includes(`${tls.directory}/`));
}

/** The kubelet runs a static pod as long as its manifest is in `manifests`. Returns where to keep it to stop the pod. */
export function getParkedPath(manifest: string): string {
  return manifest.replace(/manifests\/(?=[^/]+$)/, '');
}

export interface MountedInstallation extends Installation {
  /** Where the host's `/` is mounted, such as `/host`; empty on the host itself. */
  readonly root: string;
}

/** Returns the installation that a member belongs to. `files` are those of its `member/wal` or `member/snap`. */
export async function findInstallationOfFiles(files: ServerFiles): Promise<MountedInstallation | undefined> {
  for (const installation of INSTALLATIONS) {
    const { dataDirectory, manifest, tls } = installation;
    const root = new RegExp(`^(.*)${dataDirectory}/member/(?:wal|snap)$`).exec(files.absoluteDirectory)?.[1];
    if (root === undefined) continue;
    const toRoot = `../..${dataDirectory.replaceAll(/[^/]+/g, '..')}`;
    const exists = async (path: string) => {
      const [, directory, name = ''] = /^(.*)\/(.*)$/.exec(path) ?? [];
      return (await files.list(`${toRoot}${directory}`).catch((): readonly string[] => [])).includes(name);
    };
    // The certificates count too, because one stops a static pod by moving its manifest away.
    if (manifest === undefined || (await exists(manifest)) || (tls !== undefined && (await exists(tls.directory))))
      return { ...installation, root };
  }
  return undefined;
}

/** Returns the flags that give `etcdctl` the installation's client certificate, each after a space. */
export function formatTlsFlags(installation: MountedInstallation | undefined): string {
  const { root, tls } = installation ?? {};
  const flags = Object.entries(tls?.client ?? {});
  return flags.map(([flag, name]) => ` --${flag}=${quoteShellArg(`${root}${tls?.directory}/${name}`)}`).join('');
}
