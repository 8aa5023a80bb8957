// Finds the servers of etcd, Consul, Nomad and Vault that are installed on this host, by the usual paths.

import { readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { isMap, isSeq, parseDocument } from 'yaml';
import { isPermissionError } from '../../lib/fs-errors.ts';
import {
  getParkedPath,
  INSTALLATIONS,
  type Installation,
  type InstallationKind,
} from '../etcd/startup/installation.ts';

export interface InstalledServer {
  readonly program: 'etcd' | 'Consul' | 'Nomad' | 'Vault';
  readonly dataDirectory: string;
  /** Set for etcd. */
  readonly kind?: InstallationKind;
  /** Set for etcd: the values for the flags of `etcdctl` with these names. */
  readonly client?: ClientSettings;
}

type ClientSettings = { readonly endpoints: string } & { readonly [flag in 'cacert' | 'cert' | 'key']?: string };

/** The data directories of HashiCorp's packages, and the directory in each that only a server has. */
const HASHICORP_SERVERS = [
  { program: 'Consul', dataDirectory: '/opt/consul', raft: 'raft' },
  { program: 'Nomad', dataDirectory: '/opt/nomad/data', raft: 'server/raft' },
  { program: 'Vault', dataDirectory: '/opt/vault/data', raft: 'raft' },
] as const;

/** The files with the variables of an etcd service: of Debian, Fedora and Kubespray. */
const ENVIRONMENT_FILES = ['/etc/default/etcd', '/etc/etcd/etcd.conf', '/etc/etcd.env'];

/** Looks below `root`. `wasDenied` is true if a file could not be read, so that servers may be missing. */
export function findInstalledServers(root = '/') {
  const host = new HostFiles(root);
  const servers: InstalledServer[] = [];
  for (const installation of INSTALLATIONS) {
    const etcd = findEtcd(installation, host);
    if (etcd === undefined) continue;
    servers.push(etcd);
    break;
  }
  for (const { program, dataDirectory, raft } of HASHICORP_SERVERS)
    if (host.has(join(dataDirectory, raft))) servers.push({ program, dataDirectory: host.resolve(dataDirectory) });
  return { servers, wasDenied: host.wasDenied };
}

function findEtcd(installation: Installation, host: HostFiles): InstalledServer | undefined {
  const { kind, tls } = installation;
  const manifest = [installation.manifest, installation.manifest && getParkedPath(installation.manifest)].find(
    (path) => path !== undefined && host.has(path),
  );
  if (installation.manifest !== undefined && manifest === undefined) return undefined;
  const flags = kind === 'kubeadm' ? parsePodFlags(host.read(manifest ?? '')) : readServiceFlags(kind, host);
  const dataDirectory = flags.get('data-dir') ?? installation.dataDirectory;
  if (!host.has(join(dataDirectory, 'member'))) return undefined;
  const urls = (flags.get('listen-client-urls') ?? `${tls ? 'https' : 'http'}://127.0.0.1:2379`).split(',');
  // The certificate of a member is valid for the address that it advertises, but not always for loopback.
  const endpoints = flags.get('advertise-client-urls')?.split(',')[0] ?? urls[0]?.replace('0.0.0.0', '127.0.0.1') ?? '';
  const files = endpoints.startsWith('https:') ? findCertificates(installation, flags, host) : {};
  const certificates = Object.entries(files).flatMap(([flag, path]) => (path ? [[flag, host.resolve(path)]] : []));
  const client = { endpoints, ...Object.fromEntries(certificates) };
  return { program: 'etcd', kind, dataDirectory: host.resolve(dataDirectory), client };
}

function readServiceFlags(kind: InstallationKind, host: HostFiles): Map<string, string> {
  const text = kind === 'service' ? ENVIRONMENT_FILES.map((file) => host.read(file)).join('\n') : '';
  const variables = [...text.matchAll(/^[ \t\uFEFF]*(?:export +)?ETCD_(\w+)[ \t]*=[ \t]*["']?([^"'\r\n]*[^"'\s])/gm)];
  return new Map(variables.map(([, name = '', value = '']) => [name.toLowerCase().replaceAll('_', '-'), value]));
}

/** The manifest may have any shape, as after a wrong edit. */
function parsePodFlags(manifest: string): Map<string, string> {
  const pod = parseDocument(manifest);
  const getList = (...path: readonly (string | number)[]) => {
    const node = pod.getIn(['spec', ...path]);
    return isSeq(node) ? node.items : [];
  };
  const matches = getList('containers', 0, 'command').map((word) => /^--([\w-]+)=(.*)$/.exec(String(word)) ?? []);
  const flags = new Map(matches.map(([, name = '', value = '']) => [name, value]));
  // After a restore, the volume often points to a new directory, while the path in the container stays.
  const volumes = getList('volumes').filter(isMap);
  const hostPath = volumes.find((volume) => volume.get('name') === 'etcd-data')?.getIn(['hostPath', 'path']);
  return typeof hostPath === 'string' ? flags.set('data-dir', hostPath) : flags;
}

function findCertificates({ tls }: Installation, flags: ReadonlyMap<string, string>, host: HostFiles) {
  // A service has no certificate for clients. That of the server is usually valid for both uses.
  if (tls === undefined)
    return { cacert: flags.get('trusted-ca-file'), cert: flags.get('cert-file'), key: flags.get('key-file') };
  if (tls.client !== undefined)
    return Object.fromEntries(Object.entries(tls.client).map(([flag, name]) => [flag, join(tls.directory, name)]));
  // OpenShift's own tools use the certificate of a peer.
  const secrets = join(tls.directory, 'secrets/etcd-all-certs');
  const peer = host.list(secrets).find((name) => /^etcd-peer-.*\.crt$/.test(name));
  const cacert = ['etcd-all-bundles/server-ca-bundle.crt', 'etcd-serving-ca/ca-bundle.crt']
    .map((name) => join(tls.directory, 'configmaps', name))
    .find((path) => host.has(path));
  return { cacert, cert: peer && join(secrets, peer), key: peer && join(secrets, peer.replace(/crt$/, 'key')) };
}

/** Reads files that may not exist, and remembers whether access to one was denied. */
class HostFiles {
  wasDenied = false;
  readonly #root: string;

  constructor(root: string) {
    this.#root = root;
  }

  resolve(path: string): string {
    return join(this.#root, path);
  }

  has(path: string): boolean {
    return this.#try(() => statSync(this.resolve(path))) !== undefined;
  }

  read(path: string): string {
    return this.#try(() => readFileSync(this.resolve(path), 'utf8')) ?? '';
  }

  list(path: string): readonly string[] {
    return this.#try(() => readdirSync(this.resolve(path))) ?? [];
  }

  #try<T>(read: () => T): T | undefined {
    try {
      return read();
    } catch (error) {
      this.wasDenied ||= isPermissionError(error);
      return undefined;
    }
  }
}
