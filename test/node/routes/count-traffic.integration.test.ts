import { writeFileSync } from 'node:fs';
import { get } from 'node:https';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { expect, it, onTestFinished, vi } from 'vitest';
import { NodeProbe } from '../../../src/client/node-probe.ts';
import { BATCH_CALLS } from '../../../src/client/protocol/call-batch.ts';
import type { NodeReport } from '../../../src/client/protocol/schema.ts';
import { RaftError } from '../../../src/lib/errors.ts';
import { createGetRoute, type Route } from '../../../src/net/http/route.ts';
import { createSender } from '../../../src/net/http/sender.ts';
import { CertificateAuthority } from '../../../src/net/tls/authority.ts';
import { Credentials } from '../../../src/net/tls/credentials.ts';
import { createBatchRoutes } from '../../../src/node/routes/batch-routes.ts';
import { countTraffic } from '../../../src/node/routes/count-traffic.ts';
import { TrafficTable } from '../../../src/node/routes/traffic-table.ts';
import { startNode } from '../../../src/node/start-node.ts';
import type { StartNodeOptions } from '../../../src/node/start-options.ts';
import { fakeService } from '../../raft/transport/nodes.ts';
import { eventually } from '../../support/eventually.ts';
import { reservePorts } from '../../support/reserve-ports.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';

async function start(options: Partial<StartNodeOptions> = {}) {
  const node = await startNode({ dataDir: temporaryDirectory(), listen: '127.0.0.1:0', ...options });
  onTestFinished(() => node.stop());
  await node.client.command('put a 1', { timeoutMs: 60_000 });
  return node;
}

const send = async (url: string, init?: RequestInit) => (await fetch(url, init)).text();
const encodeBatch = (count: number, query: string) =>
  Buffer.from(BATCH_CALLS.encode(Array.from({ length: count }, () => ({ sequence: 0, body: Buffer.from(query) }))));

it('each call counts once in the cluster, also in a batch or a series', async () => {
  const peers = (await reservePorts(2)).map((port) => `127.0.0.1:${port}`);
  const nodes = await Promise.all(peers.map((listen) => start({ listen, peers, electionTimeoutMs: 2_000 })));
  // The table forgets writes within seconds, which a slow host may take.
  const record = vi.spyOn(TrafficTable.prototype, 'record');
  onTestFinished(() => record.mockRestore());
  for (const { url } of nodes) {
    await send(`${url}/kv/a`);
    await send(`${url}/kv/b`, { method: 'PUT', body: '2' });
    await send(`${url}/raft/snapshot`);
    await send(`${url}/raft/stats`);
    await send(`${url}/raft/batch/queries`, { method: 'POST', body: encodeBatch(7, 'get a') });
    await send(`${url}/raft/commands`, { method: 'POST', body: 'put c 3\n\nput d 4\nput e 5' });
  }
  for (const { url } of nodes) expect(await send(`${url}/metrics`)).toContain('\nraft_reads_total 9\n');
  const writes = record.mock.calls.filter(([name, kind]) => name === '127.0.0.1' && kind === 'writes');
  expect(writes.reduce((total, [, , calls]) => total + calls, 0)).toBe(8);
});

it('a node reports its deny list, and its clients by name', async () => {
  const directory = temporaryDirectory();
  const authority = await CertificateAuthority.create(directory);
  const tls = await authority.issueFile('1', { name: '1', role: 'peer', hosts: [], days: 100 });
  const denyFile = join(directory, 'denied');
  writeFileSync(denyFile, 'eve\n');
  const { url } = await start({ tls, denyFile });
  const read = (name: string, path: string) =>
    new Promise<string>((resolve, reject) => {
      const headers = { authorization: `Bearer ${authority.issueToken({ name, role: 'read' }, 1)}` };
      const options = { ...new Credentials([tls]).client, headers, agent: false };
      get(`${url}${path}`, options, (response) => resolve(text(response))).on('error', reject);
    });
  const probe = new NodeProbe(new Credentials([tls]));
  onTestFinished(() => probe.close());
  const report = await eventually('the read is in the table', async () => {
    await read('billing', '/kv/a');
    const result = await probe.fetchReport(url, { timeoutMs: 60_000 });
    const current = result.type === 'report' ? result.report : undefined;
    return current?.traffic?.clients.some(({ name }) => name === 'billing') ? current : undefined;
  });
  expect(report.denyList).toMatchObject({ count: 1 });
  await read('eve', '/kv/a');
  const metrics = await read('ops', '/metrics');
  expect(metrics).toContain('\nraft_denied_total 1\n');
  expect(metrics).not.toContain('billing');
});

it('a node reports reads that only wait', async () => {
  const { url } = await start();
  await send(`${url}/kv/large`, { method: 'PUT', body: 'x'.repeat(1e6) });
  await eventually('there is a backlog', async () => {
    await Promise.all(Array.from({ length: 64 }, () => send(`${url}/kv/`)));
    const { stats }: NodeReport = JSON.parse(await send(`${url}/raft/stats`));
    return (stats.queues.readBacklogMs ?? 0) > 0 || undefined;
  });
});

it('refusals count by call, and a read that runs again counts once', async () => {
  const table = new TrafficTable({ nowMs: () => 0 });
  const run = async (route: Route | undefined, times = 1) => {
    const counted = countTraffic(route as Route, table) as Route;
    const request = {
      headers: {},
      sender: createSender({}),
      query: new URLSearchParams(),
      body: encodeBatch(3, 'get a'),
      signal: new AbortController().signal,
      isHeadRequest: false,
    };
    for (let i = 0; i < times; i++) await counted.handle(request);
  };
  const refuse = () => Promise.reject(new RaftError('too-many', 'Refused.'));
  await run(
    createBatchRoutes(
      () => fakeService({ query: refuse }),
      () => ({}),
    ).at(-1),
  );
  await expect(run(createGetRoute('/kv/', 'read', { kind: 'read' }, refuse))).rejects.toThrow('Refused.');
  expect(table.report()).toMatchObject({ reads: 4, refused: 4, clients: [{ pending: 0 }] });

  const body = new Uint8Array(3e6);
  await run(
    createBatchRoutes(
      () => fakeService({ query: async () => body }),
      () => ({}),
    ).at(-1),
    2,
  );
  expect(table.report().reads).toBe(5);
});
