import { describe, expect, it, onTestFinished } from 'vitest';
import { parseAllowedHosts } from '../../../src/net/http/host-guard.ts';
import { HttpServer } from '../../../src/net/http/http-server.ts';
import { STREAM_TARGET } from '../../../src/net/http/paths.ts';
import { buildJsonResponse, type FastPathRoute } from '../../../src/net/http/route.ts';
import { fetchStatusForHost } from '../../support/raw-client.ts';

const ROUTE: FastPathRoute = {
  method: 'GET',
  path: '/',
  role: 'read',
  cost: { kind: 'control' },
  bodyBytesMax: 0,
  isFrequent: true,
  handle: async () => buildJsonResponse(200, {}),
};

const OWN_HOSTS = ['127.0.0.1:1', '10.0.0.1', '[::1]:1', 'LocalHost:1', 'node.example:1'];
const FOREIGN_HOSTS = [
  'other.example:1',
  'localhost.example',
  '127.0.0.1.example',
  'a.proxy.example',
  'a@localhost',
  'localhost:1@a',
];

describe.each([
  { path: 'the fast path', target: 'GET /', isFastPathEnabled: true },
  { path: 'node:http', target: 'GET /', isFastPathEnabled: false },
  { path: 'a peer stream', target: `CONNECT ${STREAM_TARGET}`, isFastPathEnabled: true },
])('on $path, a server', ({ target, isFastPathEnabled }) => {
  async function start(allowedHosts?: readonly string[]) {
    const warnings: string[] = [];
    const server = new HttpServer({
      routes: [],
      headers: {},
      isFastPathEnabled,
      allowedHosts,
      listOwnAddresses: () => ['http://Node.example:7600'],
      logger: { info: () => {}, warn: (message) => void warnings.push(message) },
    });
    server.serve([ROUTE], {}, ({ socket }) => socket.on('error', () => {}));
    onTestFinished(() => server.close(0));
    const { port } = await server.listen({ port: 0 });
    const expectStatus = async (status: number, hosts: readonly string[]) => {
      for (const host of hosts) expect(await fetchStatusForHost(port, host, target), host).toBe(status);
    };
    return { warnings, expectStatus };
  }

  it('refuses names that are neither listed nor its own', async () => {
    const { expectStatus } = await start(parseAllowedHosts('Proxy.example:443, raft'));
    await expectStatus(200, [...OWN_HOSTS, 'proxy.example.', 'raft:1']);
    await expectStatus(403, FOREIGN_HOSTS);
  });

  it('serves any name without a list, and warns about the first few', async () => {
    const { warnings, expectStatus } = await start();
    await expectStatus(200, [...OWN_HOSTS, 'other.example:1', 'other.example:2']);
    expect(warnings).toEqual([expect.stringMatching(/other\.example.*--allowed-hosts/)]);
    await expectStatus(200, FOREIGN_HOSTS);
    expect(warnings).toHaveLength(5);
  });

  it('serves any name silently with *', async () => {
    const { warnings, expectStatus } = await start(parseAllowedHosts('*'));
    await expectStatus(200, FOREIGN_HOSTS);
    expect(warnings).toEqual([]);
  });
});

it.each(['', '*.example.com', '.example.com', 'a b'])('"%s" cannot be listed', (text) => {
  expect(() => parseAllowedHosts(text)).toThrow('is not a host name');
});
