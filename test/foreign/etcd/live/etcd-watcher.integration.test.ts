import { createServer } from 'node:http';
import { createServer as createHttp2Server } from 'node:http2';
import type { AddressInfo, Server } from 'node:net';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { detectEtcd } from '../../../../src/foreign/etcd/live/detect-etcd.ts';
import { type EtcdTarget, EtcdWatcher } from '../../../../src/foreign/etcd/live/etcd-watcher.ts';
import { formatEtcdctlCommand } from '../../../../src/foreign/etcd/live/etcdctl.ts';
import { MemberClient } from '../../../../src/foreign/etcd/live/member-client.ts';
import { memberServer } from './member-server.ts';

function watcherOf(target: Pick<EtcdTarget, 'urls' | 'credentials'>): EtcdWatcher {
  const watcher = new EtcdWatcher({ ...target, etcdctl: { flags: {}, flagsFromEnvironment: [] } });
  onTestFinished(() => watcher.close());
  return watcher;
}

/** Measured on an idle etcd: these write nothing. Another one may end a cluster, so add none without measuring it. */
const HARMLESS = [
  'GET /health?serializable=true',
  'GET /metrics',
  'GET /version',
  'POST /v3/cluster/member/list',
  'POST /v3/maintenance/hash',
  'POST /v3/maintenance/status',
];

async function serverWith(server: Server): Promise<string> {
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  onTestFinished(() => void server.close());
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

describe('an address of etcd', () => {
  it('may have only metrics', async () => {
    const url = await serverWith(
      createServer((request, response) => {
        response.statusCode = request.url === '/metrics' ? 200 : 404;
        response.end(request.url === '/metrics' ? 'etcd_server_has_leader 1\n' : '404 page not found\n');
      }),
    );
    expect(await detectEtcd([url], {})).toEqual([url]);
  });

  it('is assumed by its port if nothing answers', async () => {
    const send = vi
      .spyOn(MemberClient.prototype, 'send')
      .mockResolvedValue({ type: 'failed', sent: false, cause: 'connection', reason: 'refused' });
    onTestFinished(() => send.mockRestore());
    expect(await detectEtcd(['http://m1:2379'], {})).toEqual(['http://m1:2379']);
    expect(await detectEtcd(['http://m1:2400'], {})).toBeUndefined();
  });

  it('may be a peer URL, which no credentials would help', async () => {
    const url = await serverWith(createServer((_, response) => response.writeHead(404).end()));
    await expect(watcherOf({ urls: [url] }).poll(3_000)).rejects.toMatchObject({
      suggestions: [expect.stringContaining('use the client URL')],
    });
  });

  it('may have https although etcd does not use TLS', async () => {
    const server = createServer((_, response) => response.end('{"etcdserver":"3.5.30"}'));
    // Like etcd, and unlike Node.js, send no HTTP error in response to a TLS handshake.
    const url = await serverWith(server.on('clientError', (_, socket) => socket.destroy()));
    const httpsUrl = url.replace('http:', 'https:');
    await expect(detectEtcd([httpsUrl], {})).rejects.toMatchObject({ suggestions: [`raft status --server ${url}`] });
    const { problems } = await watcherOf({ urls: [httpsUrl] }).poll(3_000);
    expect(problems[0]?.message).toContain('it may need http://');
  });

  it('may have only gRPC', async () => {
    const url = await serverWith(createHttp2Server());
    await expect(detectEtcd([url], {})).rejects.toMatchObject({
      code: 'unreachable',
      message: `${url} answers only gRPC, as etcd does with --listen-client-http-urls.`,
    });
  });
});

describe('watching etcd', () => {
  it('sends only requests that write nothing', async () => {
    const { url, requests } = await memberServer();
    expect(await detectEtcd([url], {})).toEqual([url]);
    const watcher = watcherOf({ urls: [url] });
    for (let looks = 0; looks < 3; looks++)
      expect(await watcher.poll(3_000)).toMatchObject({ writes: 'accepted', problems: [] });
    expect(requests.length).toBeGreaterThan(5);
    expect(requests.filter((request) => !HARMLESS.includes(request))).toEqual([]);
  });

  it('logs in once, if it is told to, and says so', async () => {
    const { url, requests } = await memberServer({ hasLogin: true });
    const watcher = watcherOf({ urls: [url], credentials: { name: 'root', password: 'secret' } });
    await watcher.poll(3_000);
    const overview = await watcher.poll(3_000);
    expect(overview.system?.title).toContain('Logging in wrote 1 entry to its log.');
    expect(requests.filter((request) => request.includes('/auth/'))).toEqual(['POST /v3/auth/authenticate']);
    expect(JSON.stringify(overview)).not.toMatch(/secret|token-1/);
  });

  it('does not log in if no member asks for it', async () => {
    const { url, requests } = await memberServer();
    await watcherOf({ urls: [url], credentials: { name: 'root', password: 'secret' } }).poll(3_000);
    expect(requests.filter((request) => request.includes('/auth/'))).toEqual([]);
  });

  it('says what is missing if a member tells nothing', async () => {
    const { url } = await memberServer({ hasLogin: true });
    await expect(watcherOf({ urls: [url] }).poll(3_000)).rejects.toMatchObject({
      code: 'not-permitted',
      message: `The state of this etcd is unknown. ${url}: it reports its status only after a login (--user NAME).`,
    });
  });
});

it('a command replaces variables that are set, because etcdctl refuses a flag beside its variable', () => {
  const options = { flags: { cacert: '/etc/my ca.crt', user: 'root' }, flagsFromEnvironment: ['endpoints'] };
  expect(formatEtcdctlCommand(options, [], 'alarm disarm')).toBe(
    "etcdctl --cacert='/etc/my ca.crt' --user=root alarm disarm",
  );
  const member = { url: 'http://a:1', clientUrls: [] } as unknown as Parameters<typeof formatEtcdctlCommand>[1][0];
  expect(formatEtcdctlCommand({ flags: {}, flagsFromEnvironment: ['endpoints'] }, [member], 'defrag')).toBe(
    'ETCDCTL_ENDPOINTS=http://a:1 etcdctl defrag',
  );
});

it.each([
  [[], ' --user=root alarm disarm'],
  [['user'], ' alarm disarm'],
])('a command logs in if the members ask for it, with the variables %j', async (variables, end) => {
  const url = await serverWith(
    createServer(({ url: path = '' }, response) => {
      if (path === '/metrics') response.end('etcd_server_has_leader 1\netcd_server_id{server_id="a"} 1\n');
      else if (path.startsWith('/health')) response.writeHead(503).end('{"reason":"ALARM NOSPACE"}');
      else response.writeHead(400).end('{"message":"etcdserver: user name is empty"}');
    }),
  );
  const watcher = new EtcdWatcher({ urls: [url], etcdctl: { flags: {}, flagsFromEnvironment: variables } });
  onTestFinished(() => watcher.close());
  const { problems, system } = await watcher.poll(3_000);
  expect(system?.title).toBe('etcd, from its metrics: it reports its status only after a login (--user NAME)');
  expect(problems[0]?.suggestions).toContain(`etcdctl --endpoints=${url}${end}`);
});

describe('an address of another program', () => {
  const serving = (bodies: Readonly<Record<string, unknown>>) =>
    serverWith(
      createServer(({ url = '' }, response) => {
        response.writeHead(url in bodies ? 200 : 404).end(JSON.stringify(bodies[url]));
      }),
    );
  const consul = (leader: string) => ({ '/v1/catalog/datacenters': ['dc1'], '/v1/status/leader': leader });
  const vault = (seal: object) => ({
    '/v1/sys/seal-status': {
      type: 'shamir',
      initialized: true,
      sealed: false,
      storage_type: 'raft',
      ...seal,
    },
    '/v1/sys/leader': { leader_address: 'http://v1:8200' },
  });

  it.each([
    [/^Consul at \S+ names c1:8300 /, 'consul operator raft list-peers -stale', consul('c1:8300')],
    [/^Consul at \S+ has no leader/, 'consul members', consul('')],
    [/^Nomad at \S+ names n3:4647 /, 'nomad operator raft list-peers -stale', { '/v1/status/leader?stale': 'n3:4647' }],
    [/^Nomad at \S+ has no leader/, 'nomad operator raft list-peers -stale', { '/v1/status/leader?stale': '' }],
    [/^Vault at \S+ names http:..v1:8200 /, 'vault operator raft list-peers', vault({})],
    [/is sealed/, 'vault operator unseal', vault({ sealed: true })],
    [/is sealed/, 'vault status', vault({ sealed: true, type: 'awskms' })],
    [/is not initialized/, 'vault status', vault({ sealed: true, initialized: false })],
    [/does not report Raft/, 'vault status', vault({ storage_type: 'file' })],
  ])('gives %s and %s', async (message, command, bodies) => {
    await expect(detectEtcd([await serving(bodies)], {})).rejects.toMatchObject({
      code: 'unsupported',
      message: expect.stringMatching(message),
      suggestions: [expect.stringContaining(command)],
    });
  });

  it('does not hide a node at another address', async () => {
    expect(await detectEtcd([await serving(vault({})), await serving({ '/version': {} })], {})).toBeUndefined();
  });
});

it('the members behind a load balancer are shown at their own addresses', async () => {
  const serve = (pickId: (path?: string) => number): Promise<string> =>
    serverWith(
      createServer(({ url: path }, response) => {
        const id = pickId(path);
        const members = urls.map((url, i) => ({
          ID: `${i + 1}`,
          name: `m${i + 1}`,
          peerURLs: [url],
          clientURLs: [url],
        }));
        const header = { cluster_id: '7', member_id: `${id}` };
        const json = JSON.stringify({ header, members, version: '3.5.30', leader: '1', raftIndex: '9', raftTerm: '2' });
        response.end(path === '/metrics' ? `etcd_server_has_leader 1\netcd_server_id{server_id="${id}"} 1\n` : json);
      }),
    );
  const urls = [await serve(() => 1), await serve(() => 2)];
  let polls = 0;
  const balancer = await serve((path) => 1 + ((path?.endsWith('/status') ? ++polls : polls) % 2));
  const { nodes, problems } = await watcherOf({ urls: [balancer] }).poll(3_000);
  expect(problems).toEqual([]);
  expect(nodes.map(({ url }) => url)).toEqual(urls);
});
