import { hostname } from 'node:os';
import { describe, expect, it, onTestFinished } from 'vitest';
import { parseAllowedHosts } from '../../../src/net/http/host-guard.ts';
import { HttpServer } from '../../../src/net/http/http-server.ts';
import { STREAM_TARGET } from '../../../src/net/http/paths.ts';
import { buildJsonResponse, type FastPathRoute } from '../../../src/net/http/route.ts';
import { fetchStatusForHost } from '../../support/raw-client.ts';

const ROUTE: FastPathRoute = {
  method: 'GET',
  path: '/data',
  role: 'read',
  cost: { kind: 'control' },
  bodyBytesMax: 0,
  isFrequent: true,
  handle: async () => buildJsonResponse(200, {}),
};

const OWN_HOSTS = ['127.0.0.1:1', '10.0.0.1', '[::1]:1', 'LocalHost:1', 'node.example:1', `${hostname()}:1`];
const PRIVATE_HOSTS = [
  'raft:1',
  'my_upstream',
  'a.localhost',
  'host.local.',
  'a.b.internal:1',
  'raft.shop.svc',
  'raft.service.consul:1',
  'raft-1.shop_default:1',
];
const FOREIGN_HOSTS = [
  'other.example:1',
  'localhost.example',
  '127.0.0.1.example',
  'a.proxy.example',
  'a.local.example',
  'a.consul.example',
  'a_b.example',
  'notlocal.glocal',
  'a@localhost',
  'localhost:1@a',
];

describe.each([
  { path: 'the fast path', target: 'GET /data', isFastPathEnabled: true },
  { path: 'node:http', target: 'GET /data', isFastPathEnabled: false },
])('on $path, a server', ({ target, isFastPathEnabled }) => {
  async function start(allowedHosts?: readonly string[]) {
    const warnings: string[] = [];
    const server = new HttpServer({
      logger: { info() {}, warn: (line) => void warnings.push(line) },
      routes: [],
      headers: {},
      isFastPathEnabled,
      allowedHosts,
      listOwnAddresses: () => ['http://Node.example:7600'],
    });
    server.serve([{ ...ROUTE, path: '/livez', role: null }, ROUTE], {}, ({ socket }) => socket.on('error', () => {}));
    onTestFinished(() => server.close(0));
    const { port } = await server.listen({ port: 0 });
    const expectStatus = async (status: number, hosts: readonly string[], request = target) => {
      for (const host of hosts) expect(await fetchStatusForHost(port, host, request), host).toBe(status);
    };
    return { expectStatus, warnings };
  }

  it('refuses names that are neither listed nor its own', async () => {
    const { expectStatus } = await start(parseAllowedHosts('Proxy.example:443, other'));
    await expectStatus(200, [...OWN_HOSTS, ...PRIVATE_HOSTS, 'proxy.example.']);
    await expectStatus(403, FOREIGN_HOSTS);
  });

  it('refuses public names by default, except for health checks and peer streams', async () => {
    const { expectStatus } = await start();
    await expectStatus(200, [...OWN_HOSTS, ...PRIVATE_HOSTS]);
    await expectStatus(403, FOREIGN_HOSTS);
    await expectStatus(200, FOREIGN_HOSTS, 'GET /livez');
    await expectStatus(200, FOREIGN_HOSTS, `CONNECT ${STREAM_TARGET}`);
  });

  it('serves the names below a listed domain', async () => {
    const { expectStatus } = await start(parseAllowedHosts('*.Shop.example:443'));
    await expectStatus(200, ['a.shop.example', 'a.b.shop.example.:1']);
    await expectStatus(403, ['shop.example', 'myshop.example', 'a.shop.example.other']);
  });

  it('logs the first names that it refuses, each once', async () => {
    const { expectStatus, warnings } = await start();
    const names = Array.from({ length: 12 }, (_, i) => `${i}.example`);
    await expectStatus(403, ['0.example:1', ...names]);
    expect(warnings).toEqual(names.slice(0, 10).map((name) => expect.stringContaining(`the host ${name} `)));
  });

  it('serves any name with *', async () => {
    const { expectStatus } = await start(parseAllowedHosts('*'));
    await expectStatus(200, FOREIGN_HOSTS);
  });
});

it.each(['', '*example.com', 'a.*.com', '*.', '.example.com', 'a b'])('"%s" cannot be listed', (text) => {
  expect(() => parseAllowedHosts(text)).toThrow('is not a host name');
});
