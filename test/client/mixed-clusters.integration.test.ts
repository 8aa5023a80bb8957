import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { setTimeout as delay } from 'node:timers/promises';
import { expect, it, vi } from 'vitest';
import { createClient } from '../../src/client/client.ts';
import { createLightClient } from '../../src/client/http-client.ts';
import { nodeId } from '../../src/raft/model/brands.ts';
import { closeAfterEach, fakeService, IDLE_STATUS, identity, startNode } from '../raft/transport/nodes.ts';

const closing = closeAfterEach();

async function startLeader(clusterId: string): Promise<string> {
  const service = fakeService({ status: () => ({ ...IDLE_STATUS, role: 'leader', leaderId: nodeId('1') }) });
  const node = await startNode({ identity: identity('1', clusterId), service });
  closing.push(node.stop);
  return node.url;
}

it('a new client refuses servers of different clusters, however often it is retried', async () => {
  const servers = await Promise.all(['cluster-a', 'cluster-b', 'cluster-c'].map(startLeader));
  using client = createClient({ servers, timeoutMs: 60_000, serverTimeoutMs: 60_000 });

  for (let attempt = 0; attempt < 3; attempt++)
    await expect(client.command('put a 1')).rejects.toThrow('belong to different clusters');
});

it('a new client waits for a slower server before it writes to the majority', async () => {
  // The delay only puts this response last. The test passes with any delay, because the client's wait never expires.
  const slow = createServer((_, response) => {
    void delay(200).then(() => response.end(JSON.stringify({ ...IDLE_STATUS, clusterId: 'cluster-b' })));
  }).listen(0, '127.0.0.1');
  await once(slow, 'listening');
  closing.push(() => slow.close());
  const majority = await Promise.all(['cluster-a', 'cluster-a'].map(startLeader));
  const servers = [...majority, `http://127.0.0.1:${(slow.address() as AddressInfo).port}`];
  // `delay` is not affected, because it does not use the global timers.
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  closing.push(() => vi.useRealTimers());
  using client = createClient({ servers, timeoutMs: 60_000, serverTimeoutMs: 60_000 });

  await expect(client.command('put a 1')).rejects.toMatchObject({ code: 'configuration' });
});

it.for([
  ['undici', createClient],
  ['node:http', createLightClient],
] as const)("ignores a response from another cluster at the leader's address (%s)", async ([, create]) => {
  const leader = await startLeader('cluster-a');
  const responders = ['cluster-b', 'cluster-a'];
  const proxy = createServer(async (request, response) => {
    const isQuery = request.method === 'POST';
    const clusterId = isQuery ? responders.shift() : 'cluster-a';
    const body = isQuery ? clusterId : await (await fetch(`${leader}${request.url}`)).text();
    response.writeHead(200, { 'raft-cluster-id': clusterId }).end(body);
  }).listen(0, '127.0.0.1');
  await once(proxy, 'listening');
  closing.push(() => proxy.close());
  const servers = `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`;
  using client = create({ servers, timeoutMs: 60_000, serverTimeoutMs: 60_000 });

  expect(new TextDecoder().decode(await client.query('get a'))).toBe('cluster-a');
});
