import { once } from 'node:events';
import { createServer, request } from 'node:http';
import type { AddressInfo } from 'node:net';
import { expect, it, onTestFinished } from 'vitest';
import { createClient, listWithIndex, startNode } from '../../src/index.ts';
import { PATHS } from '../../src/net/http/paths.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';

/** Starts a node with one key, behind a proxy that fails the first `failureCount` requests for the status. */
async function startBehindProxy(failureCount: number) {
  const node = await startNode({ dataDir: temporaryDirectory(), listen: '127.0.0.1:0' });
  onTestFinished(() => node.stop());
  await node.client.put('k', 'v', { timeoutMs: 60_000 });
  let statusCount = 0;
  const proxy = createServer((incoming, response) => {
    const { url = '', method, headers } = incoming;
    if (url.startsWith(PATHS.status) && statusCount++ < failureCount) return void response.writeHead(502).end();
    const outgoing = request(node.url + url, { method, headers }, (answer) =>
      answer.pipe(response.writeHead(answer.statusCode ?? 502, answer.headers)),
    );
    incoming.pipe(outgoing.on('error', () => response.destroy()));
  });
  await once(proxy.listen(0, '127.0.0.1'), 'listening');
  const client = createClient({ servers: `127.0.0.1:${(proxy.address() as AddressInfo).port}` });
  onTestFinished(() => {
    client.close();
    proxy.close().closeAllConnections();
  });
  return { client, lastApplied: (await node.client.status(node.url)).lastApplied };
}

it.each([1, Number.POSITIVE_INFINITY])(
  'gives the exact index although a proxy fails %d requests for the status',
  async (count) => {
    const { client, lastApplied } = await startBehindProxy(count);
    expect(await listWithIndex(client, '', { timeoutMs: 60_000 })).toEqual({
      values: new Map([['k', 'v']]),
      index: lastApplied,
    });
  },
);
