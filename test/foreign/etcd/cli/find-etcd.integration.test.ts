import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { afterEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { findAnyCluster } from '../../../../src/foreign/etcd/cli/find-etcd.ts';
import { CertificateAuthority } from '../../../../src/net/tls/authority.ts';
import { temporaryDirectory } from '../../../support/temporary-directory.ts';
import { memberServer } from '../live/member-server.ts';

afterEach(() => vi.unstubAllEnvs());

/** Answers as a node of this program does, which has no version of etcd. */
async function nodeServer(): Promise<string> {
  const server = createServer((_, response) => void response.writeHead(404).end('{}'));
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  onTestFinished(() => void server.close());
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

describe.each([
  ['ETCDCTL_CACERT', 'no-such-file'],
  ['ETCDCTL_CERT', 'usage'],
])('%s that leads nowhere', (variable, code) => {
  it('does not matter to nodes of this program', async () => {
    vi.stubEnv(variable, '/missing/file.crt');
    const url = await nodeServer();
    expect(await findAnyCluster({ server: [url] })).toMatchObject({ servers: [url], localCluster: undefined });
  });

  it('is reported for etcd, unless --tls replaces it', async () => {
    vi.stubEnv(variable, '/missing/file.crt');
    const { url } = await memberServer();
    await expect(findAnyCluster({ server: [url] })).rejects.toMatchObject({ code });
    const authority = await CertificateAuthority.create(join(temporaryDirectory(), 'tls'));
    const file = await authority.issueFile('admin', { name: 'admin', role: 'admin', hosts: [], days: 1 });
    const { foreignPoller } = await findAnyCluster({ server: [url], tls: [file] });
    foreignPoller?.close();
    expect(foreignPoller).toBeDefined();
  });
});

it.each([{ user: 'root:secret' }, { cacert: 'ca.crt' }, { user: 'root:secret', dir: 'raft-data' }])(
  'flags for etcd need its addresses: %o',
  async (flags) => {
    vi.stubEnv('ETCDCTL_ENDPOINTS', '');
    vi.stubEnv('RAFT_SERVER', '');
    await expect(findAnyCluster(flags)).rejects.toMatchObject({ code: 'usage' });
  },
);
