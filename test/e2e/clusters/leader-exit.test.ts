import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { createClient } from '../../../src/client/client.ts';
import { requirePresent } from '../../../src/lib/assert.ts';
import { CertificateAuthority } from '../../../src/net/tls/authority.ts';
import { startNode } from '../../../src/node/start-node.ts';
import { eventually } from '../../support/eventually.ts';
import { RealCluster, withElectionTimeout } from '../../support/real-cluster.ts';
import { reservePorts } from '../../support/reserve-ports.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';

it.for([false, true])('callers do not notice that the leader is killed (TLS: %s)', async (isSecure) => {
  const authority = isSecure ? await CertificateAuthority.create(temporaryDirectory()) : undefined;
  const cluster = await RealCluster.start(3, authority, withElectionTimeout(3_000));
  const leader = await cluster.leader();
  const follower = requirePresent(
    cluster.nodes.find((node) => node !== leader),
    'a follower',
  );
  const { term } = await cluster.client.status(leader.url);
  using client = createClient({ servers: cluster.nodes.map(({ url }) => url), credentials: cluster.credentials });
  const lock = await client.lock('job');
  const changes = client.watch({ key: 'n', from: (await client.put('n', '0')).index + 1 })[Symbol.asyncIterator]();
  let isRunning = true;
  let count = 0;
  const repeat = async (call: () => Promise<unknown>) => {
    while (isRunning) await call();
  };
  const calls = Promise.all([
    repeat(async () => expect(await client.increment('n')).toBe(++count)),
    repeat(async () => (isSecure ? client.get('n') : expect((await fetch(`${follower.url}/kv/n`)).status).toBe(200))),
  ]);
  const waitForCalls = (goal: number) =>
    Promise.race([calls, eventually('calls succeed', () => count >= goal || undefined)]);

  await waitForCalls(20);
  await cluster.kill(leader);
  await waitForCalls(count + 20);
  isRunning = false;
  await calls;

  for (let value = 1; value <= count; value++)
    expect((await changes.next()).value).toMatchObject({ value: `${value}` });
  await changes.return?.();
  expect(await lock.release()).toBe(true);
  expect((await cluster.statuses()).map((status) => status.term)).toEqual([term + 1, term + 1]);
  const outputs = cluster.running().map(({ output }) => readFileSync(output, 'utf8'));
  expect(outputs.join('')).toContain("the leader's process seems to have exited");
});

async function startProxy(targetPort: number) {
  const sockets = new Set<Socket>();
  const server = createServer((incoming) => {
    const outgoing = connect(targetPort, '127.0.0.1');
    for (const [from, to] of [
      [incoming, outgoing],
      [outgoing, incoming],
    ] as const) {
      sockets.add(from);
      from.pipe(to);
      from.on('error', () => {}).on('close', () => to.destroy());
    }
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const { port } = server.address() as AddressInfo;
  const reset = () => {
    for (const socket of sockets) socket.destroy();
    sockets.clear();
  };
  const close = () => {
    server.close();
    reset();
  };
  onTestFinished(close);
  const reopen = () => once(server.listen(port, '127.0.0.1'), 'listening');
  return { address: `127.0.0.1:${port}`, reset, close, reopen };
}

it("neither resets of all connections nor a restart of the leader's proxy cause an election", async () => {
  const ports = await reservePorts(3);
  const proxies = await Promise.all(ports.map(startProxy));
  const peers = proxies.map(({ address }) => address);
  const directory = temporaryDirectory();
  const logger = { info() {}, warn() {} };
  await using stack = new AsyncDisposableStack();
  const nodes = await Promise.all(
    ports.map(async (port, i) => {
      const options = {
        listen: `127.0.0.1:${port}`,
        advertise: peers[i] ?? '',
        peers,
        electionTimeoutMs: 3_000,
        logger,
      };
      return stack.use(await startNode({ ...options, dataDir: join(directory, `${i}`) }));
    }),
  );
  const writeThroughAll = () => Promise.all(nodes.map(({ client }) => client.put('a', '1', { timeoutMs: 60_000 })));
  await Promise.all(nodes.map((node) => node.ready({ timeoutMs: 60_000 })));
  await writeThroughAll();
  const terms = nodes.map((node) => node.status().term);
  const leaderPosition = nodes.findIndex((node) => node.status().role === 'leader');

  for (let i = 0; i < 5; i++) {
    for (const proxy of proxies) proxy.reset();
    await writeThroughAll();
  }
  proxies[leaderPosition]?.close();
  const leaderUrl = `http://127.0.0.1:${ports[leaderPosition]}`;
  for (let i = 0; i < 20; i++) expect((await fetch(`${leaderUrl}/kv/a`, { method: 'PUT', body: '1' })).ok).toBe(true);
  await proxies[leaderPosition]?.reopen();
  await writeThroughAll();

  expect(nodes.map((node) => node.status().term)).toEqual(terms);
});
