import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { findInstalledServers } from '../../../src/foreign/open/installed-servers.ts';
import { toSlashPath } from '../../../src/lib/sys/platform/files.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';

/** Finds the servers of a machine with these files. Paths in the result are as on that machine. */
function findServers(files: Readonly<Record<string, string>>): unknown {
  const root = temporaryDirectory();
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(join(root, dirname(path)), { recursive: true });
    writeFileSync(join(root, path), text);
  }
  return JSON.parse(JSON.stringify(findInstalledServers(root).servers), (_, value) =>
    typeof value === 'string' ? toSlashPath(value.replaceAll(root, '')) : value,
  );
}

const MANIFEST = `
spec:
  containers:
  - command:
    - etcd
    - --advertise-client-urls=https://10.0.0.1:2379
    - --data-dir=/var/lib/etcd
  volumes:
  - hostPath: { path: /etc/kubernetes/pki/etcd }
    name: etcd-certs
  - hostPath: { path: /var/lib/etcd-restored }
    name: etcd-data
`;

describe('the servers of a machine', () => {
  it('include the etcd of kubeadm, with the directory that its pod mounts', () => {
    const servers = findServers({
      '/etc/kubernetes/manifests/etcd.yaml': MANIFEST,
      '/var/lib/etcd/member/old': '',
      '/var/lib/etcd-restored/member/new': '',
    });
    const client = {
      endpoints: 'https://10.0.0.1:2379',
      cacert: '/etc/kubernetes/pki/etcd/ca.crt',
      cert: '/etc/kubernetes/pki/etcd/healthcheck-client.crt',
      key: '/etc/kubernetes/pki/etcd/healthcheck-client.key',
    };
    expect(servers).toEqual([{ program: 'etcd', kind: 'kubeadm', dataDirectory: '/var/lib/etcd-restored', client }]);
  });

  it.each([
    'spec: [',
    'spec: *alias',
    'spec: { containers: [{ command: etcd }] }',
    'spec: { volumes: [{ name: etcd-data, hostPath: { path: } }] }',
  ])('include an etcd whose manifest is broken: %s', (manifest) => {
    const files = { '/etc/kubernetes/manifests/etcd.yaml': manifest, '/var/lib/etcd/member/x': '' };
    expect(findServers(files)).toMatchObject([{ kind: 'kubeadm', dataDirectory: '/var/lib/etcd' }]);
  });

  it('include an etcd whose static pod was stopped', () => {
    const files = { '/etc/kubernetes/etcd.yaml': MANIFEST, '/var/lib/etcd-restored/member/x': '' };
    expect(findServers(files)).toMatchObject([{ kind: 'kubeadm', client: { endpoints: 'https://10.0.0.1:2379' } }]);
  });

  it.each(['k3s', 'rke2'])('include the etcd of %s', (kind) => {
    const server = `/var/lib/rancher/${kind}/server`;
    expect(findServers({ [`${server}/db/etcd/member/x`]: '' })).toMatchObject([
      { kind, client: { endpoints: 'https://127.0.0.1:2379', cacert: `${server}/tls/etcd/server-ca.crt` } },
    ]);
  });

  it('include the etcd of OpenShift, with the certificate of a peer', () => {
    const certificates = '/etc/kubernetes/static-pod-resources/etcd-certs';
    const cacert = `${certificates}/configmaps/etcd-serving-ca/ca-bundle.crt`;
    const peer = `${certificates}/secrets/etcd-all-certs/etcd-peer-master-0`;
    const files = ['/etc/kubernetes/manifests/etcd-pod.yaml', '/var/lib/etcd/member/x', cacert, `${peer}.crt`];
    expect(findServers(Object.fromEntries(files.map((path) => [path, ''])))).toMatchObject([
      { kind: 'openshift', client: { cacert, cert: `${peer}.crt`, key: `${peer}.key` } },
    ]);
  });

  it('include a service, with the settings in its variables', () => {
    const variables = '#ETCD_DATA_DIR="/old"\nETCD_DATA_DIR="/srv/etcd"\nETCD_LISTEN_CLIENT_URLS=http://0.0.0.0:4001\n';
    expect(findServers({ '/etc/default/etcd': variables, '/srv/etcd/member/x': '' })).toEqual([
      { program: 'etcd', kind: 'service', dataDirectory: '/srv/etcd', client: { endpoints: 'http://127.0.0.1:4001' } },
    ]);
  });

  it.each([
    'ETCD_DATA_DIR=/srv/my etcd\r\nETCD_LISTEN_CLIENT_URLS=\r\n',
    'ETCD_DATA_DIR=/srv/my etcd \t\n',
    '  ETCD_DATA_DIR = "/srv/my etcd" \r\n',
    "\uFEFFexport ETCD_DATA_DIR='/srv/my etcd'",
  ])('include a service whose variables are %j', (variables) => {
    expect(findServers({ '/etc/default/etcd': variables, '/srv/my etcd/member/x': '' })).toMatchObject([
      { dataDirectory: '/srv/my etcd', client: { endpoints: 'http://127.0.0.1:2379' } },
    ]);
  });

  it('include servers of HashiCorp, but not their clients', () => {
    const files = { '/opt/consul/node-id': '', '/opt/nomad/data/server/raft/raft.db': '' };
    expect(findServers(files)).toEqual([{ program: 'Nomad', dataDirectory: '/opt/nomad/data' }]);
  });
});
